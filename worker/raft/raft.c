#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "worker/raft/append.h"
#include "worker/raft/apply.h"
#include "worker/raft/change.h"
#include "worker/raft/configs.h"
#include "worker/raft/election.h"
#include "worker/raft/image.h"
#include "worker/raft/invariants.h"
#include "worker/raft/outbox.h"
#include "worker/raft/pace.h"
#include "worker/raft/progress.h"
#include "worker/raft/read.h"
#include "worker/raft/replication.h"
#include "worker/raft/space.h"
#include "worker/raft/rounds.h"
#include "worker/raft/standstill.h"
#include "worker/raft/thrift.h"
#include "worker/raft/transfer.h"

/* The public functions of the core: creation, inputs and raft_ready(). Most of the algorithm is in election.c,
 * replication.c and read.c. */

static bool push_configs(struct raft *r, const struct raft_start *s)
{
	const struct entries *known = s->configs;

	/* None of the known configurations is certain to be committed, and later ones may still be truncated. An
	 * empty one comes first, so that there is always one left. */
	if (s->quarantined && (known->count == 0 || known->data[0].pos.index > s->applied))
		add_config(r, &(struct raft_config){ .data = blob_new((struct bytes){ 0 }) });
	for (size_t i = 0; i < known->count; i++)
		if (!push_config(r, known->data[i].pos.index, known->data[i].data))
			return false;
	return r->config_count > 0;
}

enum err raft_new(
    struct raft **out, const struct raft_options *o, const struct raft_start *s, struct instant now)
{
	struct raft *r = xcalloc(1, sizeof(*r));

	assert(o->self != 0 && (!s->quarantined || (s->applied == s->base.index && s->tail->count == 0)));
	r->o = *o;
	r->random.state = o->seed;
	r->hard = s->hard;
	r->quarantined = s->quarantined;
	r->state_at = s->applied;
	raft_log_init(&r->log, s);
	if (!push_configs(r, s)) {
		raft_free(r);
		return ERR_DAMAGED;
	}
	r->heartbeat_at = r->quorum_check_at = INSTANT_NEVER;
	reset_election(r, now);
	/* A single voter need not wait for another leader. */
	if (is_alone(r))
		r->election_at = now;
	check(r);
	*out = r;
	return ERR_OK;
}

void raft_free(struct raft *r)
{
	if (r == NULL)
		return;
	outbox_free(r);
	entries_free(&r->fetched);
	for (size_t i = 0; i < r->config_count; i++)
		raft_config_free(&r->configs[i]);
	free(r->configs);
	raft_log_fini(&r->log);
	free(r->peers);
	free(r->reads);
	free(r->tickets);
	free(r);
}

static void tick_leader(struct raft *r, struct instant now)
{
	const struct progress *successor;

	if (instant_passed(r->quorum_check_at, now)) {
		r->quorum_check_at = instant_add(now, r->o.election);
		/* A leader without a majority steps down, so that its clients can find the new one (§6.2, E7). */
		if (!quorum_is_heard(r, &config_now(r)->quorum, now)) {
			become_follower(r, r->hard.term, 0, now);
			return;
		}
	}
	if (!tick_transfer(r, now))
		return;
	tick_space(r, now);
	if (!raft_is_handing_over(r) && (successor = standstill_seek_successor(r, now)) != NULL) {
		begin_transfer(r, successor, now);
		r->transfer_is_offer = true;
	}
	thrift_tick(r, now);
	if (instant_passed(instant_least(r->heartbeat_at, round_deadline(r)), now)) {
		r->heartbeat_at = instant_add(now, r->o.heartbeat);
		send_heartbeats(r);
		confirm_reads(r); /* a single voter gets no answer that would do it */
	}
}

void raft_tick(struct raft *r, struct instant now)
{
	r->now = now;
	if (r->role == RAFT_LEADER)
		tick_leader(r, now);
	else if (instant_passed(r->election_at, now))
		stand(r, now);
	drive_change(r, now);
	check(r);
}

struct instant raft_deadline(const struct raft *r)
{
	if (r->role == RAFT_LEADER)
		return instant_least(instant_least(r->heartbeat_at, r->quorum_check_at),
		    instant_least(round_deadline(r), thrift_deadline(r)));
	return r->election_at;
}

/* Takes the message's term, or a step towards it; then the message counts as lost, and the result is false. So a liar
 * can't use up the terms. Refusing a distant term would shut out for good a node that a liar has pushed ahead. */
static bool approach_term(struct raft *r, const struct raft_message *m, uint64_t leader, struct instant now)
{
	if (instant_passed(r->term_limit_until, now)) {
		r->term_limit = r->hard.term + RAFT_TERM_STEP;
		r->term_limit_until = instant_add(now, r->o.election);
	}
	if (m->term <= r->term_limit || (r->hard.term <= 1 && m->term <= RAFT_FIRST_TERM_MAX))
		become_follower(r, m->term, leader, now);
	else if (r->term_limit > r->hard.term)
		become_follower(r, r->term_limit, 0, now);
	return r->hard.term == m->term;
}

/* Handles a message with a higher term than this node's (§3.3). False if the message is to be ignored. */
static bool take_term(struct raft *r, const struct raft_message *m, struct instant now)
{
	switch (m->type) {
	case RAFT_PREVOTE:
		return true;
	case RAFT_PREVOTE_ANSWER: /* a grant repeats the requested term; only a refusal carries a real one (E3) */
		return m->prevote_answer.granted || approach_term(r, m, 0, now);
	case RAFT_VOTE: /* a node that hears a leader ignores candidates (§4.2.3), unless the leader itself wants the election */
		if (leader_is_heard(r, now) && !m->vote.transfer)
			return false;
		return approach_term(r, m, 0, now);
	case RAFT_APPEND:
	case RAFT_HEARTBEAT:
		return approach_term(r, m, m->from, now);
	case RAFT_VOTE_ANSWER:
	case RAFT_APPEND_ANSWER:
	case RAFT_HEARTBEAT_ANSWER:
	case RAFT_READ:
	case RAFT_READ_ANSWER:
	case RAFT_TIMEOUT_NOW:
		return approach_term(r, m, 0, now);
	}
	return false;
}

/* The sender of a message with a lower term may be stuck in it, so it must learn the current term (E3, E6). Only the answer
 * to a read is still useful: a confirmed read index is valid in any term. */
static void answer_old_term(struct raft *r, const struct raft_message *m, struct instant now)
{
	switch (m->type) {
	case RAFT_APPEND:
	case RAFT_HEARTBEAT:
		send_now(r, RAFT_APPEND_ANSWER, m->from)->append_answer.accepted = 0;
		break;
	case RAFT_PREVOTE:
		on_prevote(r, m, now);
		break;
	case RAFT_VOTE:
		on_vote(r, m, now);
		break;
	case RAFT_READ_ANSWER:
		on_read_answer(r, m);
		break;
	case RAFT_PREVOTE_ANSWER:
	case RAFT_VOTE_ANSWER:
	case RAFT_APPEND_ANSWER:
	case RAFT_HEARTBEAT_ANSWER:
	case RAFT_READ:
	case RAFT_TIMEOUT_NOW:
		break;
	}
}

void raft_receive(struct raft *r, const struct raft_message *m, struct instant now)
{
	if (m->to != r->o.self || m->from == r->o.self || m->from == 0)
		return;
	r->now = now;
	if (m->term > r->hard.term && !take_term(r, m, now))
		return;
	if (m->term < r->hard.term) {
		answer_old_term(r, m, now);
		check(r);
		return;
	}
	switch (m->type) {
	case RAFT_PREVOTE:
		on_prevote(r, m, now);
		break;
	case RAFT_PREVOTE_ANSWER:
		on_prevote_answer(r, m, now);
		break;
	case RAFT_VOTE:
		on_vote(r, m, now);
		break;
	case RAFT_VOTE_ANSWER:
		on_vote_answer(r, m, now);
		break;
	case RAFT_APPEND:
		on_append(r, m, now);
		break;
	case RAFT_APPEND_ANSWER:
		on_append_answer(r, m, now);
		break;
	case RAFT_HEARTBEAT:
		on_heartbeat(r, m, now);
		break;
	case RAFT_HEARTBEAT_ANSWER:
		on_heartbeat_answer(r, m, now);
		break;
	case RAFT_READ:
		on_read(r, m);
		break;
	case RAFT_READ_ANSWER:
		on_read_answer(r, m);
		break;
	case RAFT_TIMEOUT_NOW:
		on_timeout_now(r, m, now);
		break;
	}
	/* Any input may complete a step of a change of members. */
	drive_change(r, now);
	check(r);
}

static void complete_tickets(struct raft *r, uint64_t number)
{
	size_t done = 0;

	for (; done < r->ticket_count && r->tickets[done].number <= number; done++)
		if (r->tickets[done].index > r->log.durable)
			r->log.durable = r->tickets[done].index;
	r->ticket_count -= done;
	for (size_t i = 0; i < r->ticket_count; i++)
		r->tickets[i] = r->tickets[i + done];
}

void raft_persisted(struct raft *r, uint64_t ticket, struct instant now)
{
	assert(ticket <= r->ticket_given);
	if (ticket <= r->ticket_durable)
		return;
	r->now = now;
	if (r->ticket_durable < r->hard_ticket && ticket >= r->hard_ticket)
		prolong_election(r, now);
	r->ticket_durable = ticket;
	pace_end_write(r, now);
	complete_tickets(r, ticket);
	count_own_vote(r, now);
	/* The leader's own copy counts from now on. */
	if (r->role == RAFT_LEADER)
		count_commit(r);
	drive_change(r, now);
	check(r);
}

static void gather_persist(struct raft *r, struct raft_ready *rd)
{
	rd->hard_changed = r->hard_dirty;
	rd->hard = r->hard;
	for (uint64_t i = r->log.handed + 1; i <= r->log.last.index; i++)
		entries_add(&r->to_persist, raft_log_at(&r->log, i));
	rd->entries = r->to_persist.data;
	rd->entry_count = r->to_persist.count;
	gather_install(r, rd);
	rd->persist = rd->hard_changed || rd->entry_count > 0 || rd->install;
	if (!rd->persist)
		return;
	pace_begin_write(r);
	if (rd->hard_changed) {
		r->hard_ticket = r->ticket_given + 1;
		r->hard_since = r->now;
	}
	if (rd->hard_changed || rd->install)
		r->apply_ticket = r->ticket_given + 1;
	r->hard_dirty = false;
	r->log.handed = r->log.last.index;
	if (r->ticket_count == r->ticket_cap) {
		r->ticket_cap = r->ticket_cap == 0 ? TICKETS_MAX_OUT : r->ticket_cap * 2;
		r->tickets = xreallocarray(r->tickets, r->ticket_cap, sizeof(*r->tickets));
	}
	r->tickets[r->ticket_count++] = (struct ticket){ ++r->ticket_given, r->log.last.index };
}

bool raft_ready(struct raft *r, struct raft_ready *rd)
{
	*rd = (struct raft_ready){ 0 };
	if (r->role == RAFT_LEADER) {
		ask_images(r);
		/* Before gather_persist(): the entries leave while they are still being written here (§10.2.1). */
		send_appends(r);
		drive_transfer(r);
		start_read_round(r);
	}
	gather_persist(r, rd);
	gather_committed(r, rd);
	standstill_watch(r);
	rd->ticket = r->ticket_given;
	rd->messages = r->messages.data;
	rd->message_count = r->messages.count;
	rd->promises = r->promises.data;
	rd->promise_count = r->promises.count;
	rd->reads = r->reads_done;
	rd->read_count = r->read_done_count;
	rd->fetches = r->fetches;
	rd->fetch_count = r->fetch_count;
	rd->images = r->images;
	rd->image_count = r->image_count;
	return rd->persist || rd->message_count + rd->promise_count + rd->committed_count + rd->read_count +
				      rd->fetch_count + rd->image_count >
				  0;
}

void raft_advance(struct raft *r)
{
	outbox_clear(r);
	check(r);
}

struct raft_view raft_view(const struct raft *r)
{
	return (struct raft_view){
		.role = r->role,
		.term = r->hard.term,
		.vote = r->hard.vote,
		.leader = r->leader,
		.last = r->log.last,
		.first = r->log.base.index + 1,
		.commit = r->log.commit,
		.applied = r->log.applied,
		.durable = r->log.durable,
		.heard = r->heard,
	};
}

const char *raft_role_name(enum raft_role role)
{
	static const char *const names[] = {
		[RAFT_FOLLOWER] = "follower",
		[RAFT_PRE_CANDIDATE] = "pre-candidate",
		[RAFT_CANDIDATE] = "candidate",
		[RAFT_LEADER] = "leader",
	};

	return names[role];
}

uint64_t raft_term_at(const struct raft *r, uint64_t index)
{
	return raft_log_term(&r->log, index);
}
