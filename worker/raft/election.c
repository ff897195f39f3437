#include "worker/raft/election.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "worker/raft/append.h"
#include "worker/raft/configs.h"
#include "worker/raft/invariants.h"
#include "worker/raft/outbox.h"
#include "worker/raft/pace.h"
#include "worker/raft/priority.h"
#include "worker/raft/progress.h"
#include "worker/raft/read.h"
#include "worker/raft/standstill.h"
#include "worker/raft/thrift.h"

/* Elections (§3.4, §3.6.1, §6.2, §9.6). Only the become_* functions in this file change the role. */

#define LOST_LEAST_MS 5
#define LOST_SPREAD_MS 45
/* A slow write of term and vote may have met a disk that hung, so it prolongs an election by this much at most. */
#define PROLONGED_MS_MAX 8000
/* A node that could not stay leader leaves so many elections to the others. */
#define STAND_IN_TIMEOUTS 2

static struct span random_span(struct raft *r, struct span below)
{
	return (struct span){ (int64_t)random_below(&r->random, (uint64_t)below.ns) };
}

/* How much longer a node with a full disk waits before it starts an election, so that one with space usually wins. */
static struct span reluctance(const struct raft *r)
{
	return r->space == RAFT_SPACE_ENOUGH || is_alone(r) ? span_ms(0) : span_times(r->o.election, 2);
}

/* The timeout is random, so that usually only one node starts an election (§3.4). */
void reset_election(struct raft *r, struct instant now)
{
	struct instant least = instant_add(instant_add(now, r->o.election), reluctance(r));

	r->election_at = instant_add(least, random_span(r, r->o.election));
}

static void set_term(struct raft *r, uint64_t term, uint64_t vote)
{
	/* Terms never fall, and a vote is never changed within a term (§3.4). */
	assert(term > r->hard.term || (term == r->hard.term && (r->hard.vote == 0 || r->hard.vote == vote)));
	if (term == r->hard.term && vote == r->hard.vote)
		return;
	r->hard = (struct raft_hard){ term, vote };
	r->hard_dirty = true;
}

static enum quorum_vote find_vote(const struct raft *r, const enum quorum_vote *tally, uint64_t id)
{
	const struct raft_config *c = config_now(r);

	for (size_t i = 0; i < c->count; i++)
		if (c->members[i] == id)
			return tally[i];
	return VOTE_NONE;
}

/* The answer of a member to this candidacy; `arg` is the core. */
static enum quorum_vote vote_of(void *arg, uint64_t id)
{
	return find_vote(arg, ((const struct raft *)arg)->votes, id);
}

static enum quorum_vote prevote_of(void *arg, uint64_t id)
{
	return find_vote(arg, ((const struct raft *)arg)->prevotes, id);
}

static void start_leading(struct raft *r, struct instant now)
{
	follow_config(r);
	/* All members count as heard, because none has had time to answer the new leader yet. */
	for (size_t i = 0; i < r->peer_count; i++) {
		r->peers[i].heard = now;
		/* A vote confirms the leadership from the moment when it was requested (rounds.c). */
		if (vote_of(r, r->peers[i].id) == VOTE_YES)
			r->peers[i].confirmed = r->stood;
	}
	r->led_since = r->yield_at = r->trial.until = now;
	r->quorum_has_space = true; /* until the members report otherwise */
	r->led_from_ms = r->log.last_time_ms;
	r->round = r->round_confirmed = 0;
	r->heartbeat_at = instant_add(now, r->o.heartbeat);
	r->quorum_check_at = r->resign_at = instant_add(now, r->o.election);
	/* Committing an entry of this term tells the leader which older entries are committed (§6.4). */
	add_noop(r, r->log.last_time_ms);
}

static void stop_leading(struct raft *r)
{
	free(r->peers);
	r->peers = NULL;
	r->peer_count = 0;
	r->transfer_to = 0;
	/* Their nodes ask the next leader. */
	drop_reads(r);
}

void become_follower(struct raft *r, uint64_t term, uint64_t leader, struct instant now)
{
	if (r->role == RAFT_LEADER)
		stop_leading(r);
	/* Not for every message: a follower that is already in this term keeps its timeout. */
	if (r->role != RAFT_FOLLOWER || term != r->hard.term)
		reset_election(r, now);
	r->role = RAFT_FOLLOWER;
	r->stands = false;
	if (term > r->hard.term)
		set_term(r, term, 0);
	r->leader = leader;
	if (leader != 0)
		priority_note_leader(r, leader);
	check(r);
}

static void become_leader(struct raft *r, struct instant now)
{
	assert(r->stands);
	r->role = RAFT_LEADER;
	r->stands = false;
	r->leader = r->o.self;
	priority_note_leader(r, r->o.self);
	r->timeouts = 0;
	thrift_begin(r, now);
	start_leading(r, now);
	check(r);
}

static void note_vote(const struct raft *r, enum quorum_vote *tally, uint64_t id, bool granted)
{
	const struct raft_config *c = config_now(r);

	for (size_t i = 0; i < c->count; i++)
		if (c->members[i] == id && tally[i] == VOTE_NONE)
			tally[i] = granted ? VOTE_YES : VOTE_NO;
}

/* Asks for pre-votes, and repeats that soon, because a pre-vote changes nothing on any node. A node that refused
 * because it had heard the leader too recently may agree a moment later. */
static void become_pre_candidate(struct raft *r, struct instant now)
{
	const struct raft_config *c = config_now(r);

	r->role = RAFT_PRE_CANDIDATE;
	r->leader = 0;
	memset(r->prevotes, 0, sizeof(r->prevotes));
	note_vote(r, r->prevotes, r->o.self, true);
	r->election_at = instant_add(
	    instant_add(now, (struct span){ r->o.heartbeat.ns / 2 }), random_span(r, r->o.heartbeat));
	for (size_t i = 0; i < c->count; i++) {
		struct raft_message *m;

		if (c->members[i] == r->o.self || !quorum_has(&c->quorum, c->members[i]))
			continue;
		m = send_now(r, RAFT_PREVOTE, c->members[i]);
		m->term = r->hard.term + 1;
		m->prevote.last_term = r->log.last.term;
		m->prevote.last_index = r->log.last.index;
	}
	check(r);
}

/* A vote request names this node's log and new term, so it leaves only when both are durable. The node's own vote
 * counts only from then on, too (D2). */
static void become_candidate(struct raft *r, bool transfer, struct instant now)
{
	const struct raft_config *c = config_now(r);

	r->role = RAFT_CANDIDATE;
	r->leader = 0;
	set_term(r, r->hard.term + 1, r->o.self);
	memset(r->votes, 0, sizeof(r->votes));
	r->stands = true;
	/* The ticket of the next raft_ready(), which persists the new term. */
	r->vote_ticket = r->ticket_given + 1;
	r->stood = now;
	reset_election(r, now);
	for (size_t i = 0; i < c->count; i++) {
		struct raft_message *m;

		if (c->members[i] == r->o.self || !quorum_has(&c->quorum, c->members[i]))
			continue;
		m = promise(r, RAFT_VOTE, c->members[i]);
		m->vote.last_term = r->log.last.term;
		m->vote.last_index = r->log.last.index;
		m->vote.transfer = transfer;
	}
	check(r);
}

/* If a majority has refused, waiting for the timeout is pointless (E4). */
static void count_prevotes(struct raft *r, struct instant now)
{
	const enum quorum_verdict verdict = quorum_decide(&config_now(r)->quorum, prevote_of, r);

	if (verdict == QUORUM_WON)
		become_candidate(r, false, now);
	else if (verdict == QUORUM_LOST)
		become_follower(r, r->hard.term, 0, now);
}

static void count_votes(struct raft *r, struct instant now)
{
	const enum quorum_verdict verdict = quorum_decide(&config_now(r)->quorum, vote_of, r);

	if (verdict == QUORUM_WON)
		become_leader(r, now);
	else if (verdict == QUORUM_LOST && r->role == RAFT_CANDIDATE)
		become_follower(r, r->hard.term, 0, now);
}

/* A leader or voter that the newest configuration removes may have to win one more election: until that configuration
 * is committed, maybe no other node has it (§4.2.2). The node's own vote doesn't count then. */
static bool may_be_needed(const struct raft *r)
{
	return is_voter(r) || quorum_has(&raft_config_committed(r)->quorum, r->o.self);
}

static bool is_wanted(const struct raft *r)
{
	struct raft_member self;

	return raft_config_find(config_now(r), r->o.self, &self) && (self.roles & RAFT_WANTED) != 0;
}

/* A quarantined voter, or a learner that is a voter in another node's log, may have the newest log of a majority. It then refuses
 * all candidates. So in the end it stands itself, only to pass that log on (E18). A guess at the members is no basis for that.
 * A tie-breaker waits as long (E20). */
static bool may_stand(const struct raft *r)
{
	if (may_be_needed(r) && !r->quarantined)
		return r->timeouts >= STAND_IN_TIMEOUTS || !priority_defers(r);
	return r->timeouts >= STAND_IN_TIMEOUTS && config_now(r)->index != 0 && !is_alone(r) &&
	       (may_be_needed(r) || is_wanted(r));
}

/* While a term or vote is being written, an election is under way, and a new one would only discard it (E17). */
static bool waits_for_disk(const struct raft *r, struct instant now)
{
	return r->ticket_durable < r->hard_ticket || pace_is_stalled(r, now);
}

/* The other nodes probably need as long for their votes, and may have to finish another sync first (E17). */
void prolong_election(struct raft *r, struct instant now)
{
	struct span took = instant_between(r->hard_since, now);

	if (r->leader != 0 || took.ns <= r->o.heartbeat.ns)
		return;
	reset_election(r, now);
	r->election_at =
	    instant_add(r->election_at, (struct span){ MIN(2 * took.ns, span_ms(PROLONGED_MS_MAX).ns) });
}

void stand(struct raft *r, struct instant now)
{
	/* These nodes do not become leader, but they go on voting (E12). */
	if (!may_stand(r) || waits_for_disk(r, now)) {
		r->leader = 0;
		r->timeouts++;
		reset_election(r, now);
		return;
	}
	become_pre_candidate(r, now);
	count_prevotes(r, now);
}

bool leader_is_heard(const struct raft *r, struct instant now)
{
	if (r->role == RAFT_LEADER)
		return true;
	if (r->leader == 0 || r->heard.ns == 0)
		return false;
	return !instant_passed(instant_add(r->heard, r->o.election), now);
}

/* Is the candidate's log at least as up to date as this one? The term is compared before the index (§3.6.1, E11). */
static bool log_is_enough(const struct raft *r, uint64_t term, uint64_t index)
{
	return raft_pos_compare((struct raft_pos){ term, index }, r->log.last) >= 0;
}

/* Two nodes that ask at the same time would grant each other's pre-votes, split the vote, and wait for a whole election
 * timeout. So the one with the shorter log, or else the higher id, gives way. It asks again soon, in case the other fails. */
static void give_way(struct raft *r, const struct raft_message *m, struct instant now)
{
	struct raft_pos rival = { m->prevote.last_term, m->prevote.last_index };
	struct instant again = r->election_at;

	if (r->role != RAFT_PRE_CANDIDATE ||
	    (raft_pos_compare(rival, r->log.last) == 0 && m->from > r->o.self))
		return;
	become_follower(r, r->hard.term, 0, now);
	r->election_at = again;
}

/* A tie-breaker that refuses a candidate for its log may be the only voter that can win. The better voters that have not asked yet
 * get one more timeout. If there are none, it stands at once (E20). */
static void stop_deferring(struct raft *r, uint64_t refused, struct instant now)
{
	if (r->role != RAFT_FOLLOWER || !priority_defers(r) || r->quarantined || !is_voter(r))
		return;
	if (r->timeouts < STAND_IN_TIMEOUTS) {
		r->timeouts = STAND_IN_TIMEOUTS;
		reset_election(r, now);
	}
	priority_note_refused(r, refused);
	if (!priority_defers(r) && r->space == RAFT_SPACE_ENOUGH)
		r->election_at = now;
}

/* Answers without changing the term or the vote (E2). While this node hears a leader, it doesn't answer at all: the sender is
 * cut off from the leader or impatient (§4.2.3). Nor does it agree while it writes its vote, which a faster node would discard (E17). */
void on_prevote(struct raft *r, const struct raft_message *m, struct instant now)
{
	struct raft_message *answer;
	bool grant;

	if (leader_is_heard(r, now))
		return;
	grant = m->term > r->hard.term && log_is_enough(r, m->prevote.last_term, m->prevote.last_index);
	if (grant && r->hard.vote != 0 && r->ticket_durable < r->hard_ticket)
		return;
	answer = send_now(r, RAFT_PREVOTE_ANSWER, m->from);
	answer->prevote_answer.granted = grant;
	if (!log_is_enough(r, m->prevote.last_term, m->prevote.last_index))
		stop_deferring(r, m->from, now);
	/* A refusal carries this node's own term, from which the sender may learn that it is behind. */
	if (!grant)
		return;
	answer->term = m->term;
	give_way(r, m, now);
}

void on_prevote_answer(struct raft *r, const struct raft_message *m, struct instant now)
{
	bool granted = m->prevote_answer.granted;

	if (granted && m->from == r->leader && m->term == r->hard.term)
		r->standstill.is_offered = true;
	/* A grant carries the term that was asked for, which is one higher than the sender's. */
	if (r->role != RAFT_PRE_CANDIDATE || m->term != r->hard.term + (granted ? 1 : 0))
		return;
	note_vote(r, r->prevotes, m->from, granted);
	count_prevotes(r, now);
}

/* The message's term is this node's own or a lower one; raft_receive() has handled a higher one. A node votes even if
 * it believes that it is no voter: its configuration may be outdated (E12). */
void on_vote(struct raft *r, const struct raft_message *m, struct instant now)
{
	bool free_to = r->hard.vote == m->from || (r->hard.vote == 0 && r->leader == 0);

	if (m->term == r->hard.term && free_to && log_is_enough(r, m->vote.last_term, m->vote.last_index)) {
		/* A pre-candidate returns to being a follower. */
		become_follower(r, r->hard.term, r->leader, now);
		set_term(r, r->hard.term, m->from);
		reset_election(r, now);
		/* The vote must be durable before it leaves: after a restart this node could vote for another
		 * candidate in the same term. */
		promise(r, RAFT_VOTE_ANSWER, m->from)->vote_answer.granted = true;
	} else {
		send_now(r, RAFT_VOTE_ANSWER, m->from)->vote_answer.granted = false;
	}
}

/* The vote of a slow disk may come when this node asks for pre-votes again. That has changed neither its term nor its log (E17). */
void on_vote_answer(struct raft *r, const struct raft_message *m, struct instant now)
{
	if (!r->stands || m->term != r->hard.term)
		return;
	note_vote(r, r->votes, m->from, m->vote_answer.granted);
	count_votes(r, now);
}

/* The leader asks this node to take over (§3.10). There is no pre-vote: the others still hear the leader and would
 * refuse it. */
void on_timeout_now(struct raft *r, const struct raft_message *m, struct instant now)
{
	bool is_offer = r->standstill.is_offered;

	r->standstill.is_offered = false;
	if (r->role != RAFT_FOLLOWER || m->term != r->hard.term || m->from != r->leader || !is_voter(r) ||
	    pace_is_stalled(r, now) || r->quarantined)
		return;
	if (is_offer && standstill_is_shared(r, now))
		return;
	become_candidate(r, true, now);
}

/* Counts the node's own vote when it is durable, if this is still the same candidacy (E9). */
void count_own_vote(struct raft *r, struct instant now)
{
	if (r->role != RAFT_CANDIDATE || r->ticket_durable < r->vote_ticket)
		return;
	note_vote(r, r->votes, r->o.self, true);
	count_votes(r, now);
}

void raft_withdraw(struct raft *r, struct instant now)
{
	become_follower(r, r->hard.term, 0, now);
}

/* A leader that lives sends to this node as soon as they are connected, and its followers ignore pre-votes. */
void raft_started(struct raft *r, struct instant now)
{
	struct instant soon = instant_add(instant_add(now, r->o.heartbeat), random_span(r, r->o.heartbeat));

	if (r->space == RAFT_SPACE_ENOUGH)
		r->election_at = instant_least(r->election_at, soon);
}

/* A new connection may follow within milliseconds. If none does, the leader's process is gone. */
void raft_lost(struct raft *r, uint64_t peer, struct instant now)
{
	struct span wait = span_ms(LOST_LEAST_MS + (int64_t)random_below(&r->random, LOST_SPREAD_MS + 1));

	if (r->role != RAFT_FOLLOWER || peer != r->leader || r->lost)
		return;
	r->lost = true;
	r->answered = (struct raft_pos){ 0 }; /* the leader probes, and waits for the answer */
	if (r->space != RAFT_SPACE_ENOUGH) /* nodes with space start their elections first */
		return;
	r->election_at = instant_least(r->election_at, instant_add(now, wait));
}
