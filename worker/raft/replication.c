#include "worker/raft/replication.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

#include "worker/raft/append.h"
#include "worker/raft/apply.h"
#include "worker/raft/configs.h"
#include "worker/raft/election.h"
#include "worker/raft/outbox.h"
#include "worker/raft/pace.h"
#include "worker/raft/progress.h"
#include "worker/raft/read.h"
#include "worker/raft/space.h"
#include "worker/raft/rounds.h"
#include "worker/raft/thrift.h"

/* Replication of the leader's log (§3.5, §3.6.2, §10.2). */

/* Does the log take too much memory? Entries stay in memory until they are applied, so a node whose state lags far
 * behind takes no more. But that helps only if some of them are known to be committed. After a crash, a leader may not know
 * that of any entry which it has to apply again, and learns it only when a majority has taken them all. */
static bool is_crowded(const struct raft *r)
{
	bool will_shrink = r->log.commit > r->state_at && r->log.commit >= r->log.first;

	return will_shrink && r->log.bytes > r->o.cache_bytes + r->o.uncommitted_bytes_max + CROWD_SLACK;
}

static enum err propose_entry(
    struct raft *r, struct entry e, bool has_space, struct instant now, struct raft_pos *pos)
{
	/* During a transfer nothing is added, because the target must catch up (T1). */
	if (r->role != RAFT_LEADER || raft_is_handing_over(r))
		return ERR_NOT_LEADER;
	if (!has_space)
		return ERR_FULL;
	if (r->log.unapplied_bytes + entry_bytes(&e) > r->o.uncommitted_bytes_max || is_crowded(r)) /* C14 */
		return ERR_BUSY;
	r->now = now;
	e.time_ms = raft_time_ms(r, now);
	*pos = e.pos = (struct raft_pos){ r->hard.term, r->log.last.index + 1 };
	add_entry(r, &e);
	return ERR_OK;
}

enum err raft_propose(
    struct raft *r, enum entry_type type, struct blob *data, struct instant now, struct raft_pos *pos)
{
	bool has_space = type != ENTRY_WRITE || (r->role == RAFT_LEADER && takes_writes(r, now));

	return propose_entry(r, (struct entry){ .type = type, .data = data }, has_space, now, pos);
}

enum err raft_propose_from_reserve(
    struct raft *r, struct blob *data, struct instant now, struct raft_pos *pos)
{
	return propose_entry(
	    r, (struct entry){ .type = ENTRY_WRITE, .data = data }, r->space != RAFT_SPACE_NONE, now, pos);
}

struct span raft_backlog(const struct raft *r, struct instant now)
{
	uint64_t oldest = r->state_at + 1, since_ms = 0;

	if (r->role != RAFT_LEADER || oldest > r->log.last.index)
		return span_ms(0);
	/* Log time continues from its value when this node began to lead, measured by its own clock. Entries of
	 * earlier leaders count from that moment. */
	if (oldest >= r->log.first && raft_log_at(&r->log, oldest)->time_ms > r->led_from_ms)
		since_ms = raft_log_at(&r->log, oldest)->time_ms - r->led_from_ms;
	return instant_between(instant_add(r->led_since, span_ms((int64_t)since_ms)), now);
}

static uint64_t match_of(void *arg, uint64_t id)
{
	const struct raft *r = arg;
	const struct progress *p = progress_of(r, id);

	/* The leader's own disk write runs in parallel, and counts when it is done (§10.2.1, C2). */
	if (id == r->o.self)
		return r->log.durable;
	return p == NULL ? 0 : p->match;
}

/* Only entries of the leader's own term are committed by counting (§3.6.2, C1). */
void count_commit(struct raft *r)
{
	uint64_t index = quorum_reached(&config_now(r)->quorum, match_of, r);

	if (index <= r->log.commit || raft_log_term(&r->log, index) != r->hard.term)
		return;
	advance_commit(r, index);
	give_reads_index(r);
}

static void window_add(struct progress *p, uint64_t index, size_t bytes)
{
	p->window[(p->window_head + p->window_count++) % WINDOW_MESSAGES] =
	    (struct in_flight){ index, bytes };
	p->window_bytes += bytes;
}

static void window_free_to(struct progress *p, uint64_t index)
{
	while (p->window_count > 0 && p->window[p->window_head].index <= index) {
		p->window_bytes -= p->window[p->window_head].bytes;
		p->window_head = (p->window_head + 1) % WINDOW_MESSAGES;
		p->window_count--;
	}
}

static struct raft_append *new_append(struct raft *r, struct progress *p)
{
	struct raft_append *a = &send_now(r, RAFT_APPEND, p->id)->append;

	a->prev_index = p->next - 1;
	a->prev_term = raft_log_term(&r->log, p->next - 1);
	a->commit = p->commit_sent = r->log.commit;
	thrift_note_append(r, p);
	return a;
}

static void sent(struct progress *p, const struct raft_append *a, size_t bytes)
{
	p->nudge = false;
	/* A probe waits for the answer to its one append; a stream continues after the entries that were just sent. */
	if (p->state == PROGRESS_PROBE) {
		p->paused = true;
	} else if (a->entries.count > 0) {
		p->next += a->entries.count;
		window_add(p, p->next - 1, bytes);
	}
}

/* Sends one append with entries from memory, up to the size of a message. The next append continues after the entries
 * that were really packed (C8). */
static void send_append(struct raft *r, struct progress *p, uint64_t limit)
{
	struct raft_append *a = new_append(r, p);
	size_t bytes = 0;

	for (uint64_t i = p->next; i <= limit; i++) {
		const struct entry *e = raft_log_at(&r->log, i);

		if (bytes > 0 && bytes + entry_bytes(e) > r->o.message_bytes_max)
			break;
		entries_add(&a->entries, e);
		bytes += entry_bytes(e);
	}
	sent(p, a, bytes);
}

static void send_to(struct raft *r, struct progress *p)
{
	if (p->state == PROGRESS_IMAGE)
		return;
	if (p->nudge && p->state == PROGRESS_STREAM)
		sent(p, new_append(r, p), 0);
	while (!(p->state == PROGRESS_PROBE ? p->paused : window_full(r, p))) {
		uint64_t limit = send_limit(r, p);
		bool behind = p->next <= limit;

		/* Nothing to send, and the member knows the commit index of everything that it has. */
		if (!behind && p->state == PROGRESS_STREAM &&
		    (p->commit_sent >= r->log.commit || p->commit_sent >= limit))
			break;
		if (behind && p->next < r->log.first) {
			if (!p->fetching)
				ask_fetch(r, p->id, p->next);
			p->fetching = true;
			break;
		}
		send_append(r, p, limit);
	}
}

/* Called once per raft_ready(), so that all proposals of a turn share their messages. */
void send_appends(struct raft *r)
{
	for (size_t i = 0; i < r->peer_count; i++)
		if (!r->peers[i].down && !thrift_holds(r, &r->peers[i]))
			send_to(r, &r->peers[i]);
	for (struct progress *p; (p = thrift_find_needed(r)) != NULL;)
		send_to(r, p);
	thrift_watch_majority(r);
}

void raft_fetched(struct raft *r, uint64_t peer, const struct entries *entries)
{
	struct progress *p = r->role == RAFT_LEADER ? progress_of(r, peer) : NULL;
	struct raft_append *a;
	size_t bytes = 0;

	if (peer == r->o.self)
		take_fetched(r, entries);
	if (p == NULL || !p->fetching)
		return;
	p->fetching = false;
	/* The request is outdated: a lost message or an image has moved `next` in the meantime. */
	if (entries->count == 0 || entries->data[0].pos.index != p->next || p->down ||
	    p->state == PROGRESS_IMAGE)
		return;
	if (p->state == PROGRESS_PROBE ? p->paused : window_full(r, p))
		return;
	a = new_append(r, p);
	for (size_t i = 0; i < entries->count; i++) {
		/* Read before this node's log was truncated in an earlier term. The entry is no longer in the log. */
		if (raft_log_term(&r->log, entries->data[i].pos.index) != entries->data[i].pos.term)
			break;
		entries_add(&a->entries, &entries->data[i]);
		bytes += entry_bytes(&entries->data[i]);
	}
	sent(p, a, bytes);
}

static void accept_leader(struct raft *r, const struct raft_message *m, struct instant now)
{
	assert(r->role != RAFT_LEADER); /* at most one leader is elected in a term (§3.2) */
	become_follower(r, m->term, m->from, now);
	r->heard = now;
	r->lost = false;
	r->timeouts = 0;
	reset_election(r, now);
}

/* Returns the first entry that this log does not have. Entries that match are skipped rather than rewritten: a
 * delayed, shorter append must not remove what followed it (C5). */
static size_t find_new(const struct raft *r, const struct entries *list)
{
	size_t i = 0;

	while (i < list->count &&
	       (list->data[i].pos.index <= r->log.base.index || raft_log_matches(&r->log, list->data[i].pos)))
		i++;
	return i;
}

static void answer_append(struct raft *r, uint64_t to, uint64_t index)
{
	r->answered = (struct raft_pos){ r->hard.term, index };
	promise(r, RAFT_APPEND_ANSWER, to)->append_answer =
	    (struct raft_append_answer){ .accepted = 1, .index = index, .space = (uint8_t)r->space };
}

static void refuse_append(struct raft *r, const struct raft_message *m)
{
	struct raft_pos hint = raft_log_back_off(&r->log, m->append.prev_index, m->append.prev_term);

	send_now(r, RAFT_APPEND_ANSWER, m->from)->append_answer =
	    (struct raft_append_answer){ 0, m->append.prev_index, hint.term, hint.index, (uint8_t)r->space };
}

void on_append(struct raft *r, const struct raft_message *m, struct instant now)
{
	const struct raft_append *a = &m->append;
	uint64_t verified = a->prev_index + a->entries.count;
	size_t i, count;
	bool only_commits;

	accept_leader(r, m, now);
	/* A delayed append: everything in it is committed, so it equals the leader's log. */
	if (verified < r->log.commit) {
		answer_append(r, m->from, r->log.commit);
		return;
	}
	/* If prev lies before the commit index, it agrees (§3.6.3). It may even lie before the log's beginning. */
	if (a->prev_index >= r->log.commit &&
	    !raft_log_matches(&r->log, (struct raft_pos){ a->prev_term, a->prev_index })) {
		refuse_append(r, m);
		return;
	}
	i = find_new(r, &a->entries);
	count = count_acceptable(r, &a->entries, i);
	/* Truncate only at a real conflict, and before adding: entries after it belong to a former leader (C5). */
	if (i < count && a->entries.data[i].pos.index <= r->log.last.index)
		truncate_log(r, a->entries.data[i].pos.index);
	for (; i < count && !is_crowded(r); i++)
		add_entry(r, &a->entries.data[i]);
	/* Acknowledge and commit only what this append has checked. Later entries in this log may conflict with the
	 * leader's (C4). */
	verified = a->prev_index + i;
	only_commits = a->entries.count == 0 && MIN(a->commit, verified) > r->log.commit;
	advance_commit(r, MIN(a->commit, verified));
	/* The answer would repeat the last one. If that was lost, the leader asks again after a heartbeat. */
	if (!only_commits || r->answered.term != r->hard.term || r->answered.index != verified)
		answer_append(r, m->from, verified);
}

static void on_append_accepted(struct raft *r, struct progress *p, uint64_t index)
{
	if (index > p->match) {
		p->match = index;
		pace_note_match(p, r->now);
		if (r->quarantined) /* it stays for as long as its log is of use */
			r->resign_at = instant_add(r->now, r->o.election);
		count_commit(r);
	}
	if (p->next <= p->match)
		p->next = p->match + 1;
	window_free_to(p, index);
	/* If the member lacks entries that the log no longer has, a delayed answer must not change that. */
	if (p->state != PROGRESS_STREAM && p->match >= r->log.base.index) {
		p->state = PROGRESS_STREAM;
		p->next = p->match + 1;
		p->fetching = p->paused = false;
	}
}

static void on_append_refused(struct raft *r, struct progress *p, const struct raft_append_answer *a)
{
	struct raft_pos agree;

	/* The answer refers to an older append, and newer ones have been answered since (C9). */
	if (a->index <= p->match || (p->state == PROGRESS_PROBE && a->index != p->next - 1))
		return;
	if (p->state == PROGRESS_IMAGE)
		return;
	/* The log no longer has the entries that this member lacks. */
	if (p->match < r->log.base.index &&
	    (a->index <= r->log.base.index || a->hint_index < r->log.base.index)) {
		need_image(p);
		return;
	}
	agree = raft_log_back_off(&r->log, a->hint_index, a->hint_term);
	probe(p, (agree.index > p->match ? agree.index : p->match) + 1);
	p->fetching = false;
}

void on_append_answer(struct raft *r, const struct raft_message *m, struct instant now)
{
	struct progress *p = progress_of(r, m->from);

	if (r->role != RAFT_LEADER || p == NULL || m->term != r->hard.term)
		return;
	p->heard = now;
	note_space(r, p, m->append_answer.space, now);
	if (m->append_answer.accepted)
		on_append_accepted(r, p, m->append_answer.index);
	else
		on_append_refused(r, p, &m->append_answer);
}

void on_heartbeat(struct raft *r, const struct raft_message *m, struct instant now)
{
	accept_leader(r, m, now);
	if (m->heartbeat.commit <= r->log.last.index)
		advance_commit(r, m->heartbeat.commit);
	send_now(r, RAFT_HEARTBEAT_ANSWER, m->from)->heartbeat_answer =
	    (struct raft_heartbeat_answer){ m->heartbeat.round, (uint8_t)r->space, r->quarantined };
}

/* Also detects lost appends and answers: nothing was acknowledged during a whole heartbeat interval. */
void on_heartbeat_answer(struct raft *r, const struct raft_message *m, struct instant now)
{
	struct progress *p = progress_of(r, m->from);

	if (r->role != RAFT_LEADER || p == NULL || m->term != r->hard.term)
		return;
	p->heard = now;
	note_space(r, p, m->heartbeat_answer.space, now);
	note_quarantined(p, m->heartbeat_answer.quarantined != 0, m->heartbeat_answer.round);
	if (m->heartbeat_answer.round > p->round) {
		note_round(r, p, m->heartbeat_answer.round);
		confirm_reads(r);
	}
	/* A probe may have been lost: send another. */
	p->paused = false;
	if (p->window_count > 0 && p->match == p->match_before)
		p->nudge = true;
	p->match_before = p->match;
}

/* Entries before the log's beginning can't be probed. The member itself reports if it lacks them. */
static void start_over(const struct raft *r, struct progress *p)
{
	if (p->state != PROGRESS_IMAGE)
		probe(p, (p->match > r->log.base.index ? p->match : r->log.base.index) + 1);
}

void raft_unreachable(struct raft *r, uint64_t peer)
{
	struct progress *p = progress_of(r, peer);

	if (p == NULL)
		return;
	p->down = true;
	/* Appends on their way may be lost, so the next one is a probe. */
	start_over(r, p);
}

void raft_reachable(struct raft *r, uint64_t peer)
{
	struct progress *p = progress_of(r, peer);

	if (p == NULL)
		return;
	p->down = false;
	p->timed.was_away = true;
	start_over(r, p);
}

void raft_probe_end(struct raft *r, uint64_t peer)
{
	struct progress *p = progress_of(r, peer);

	if (p != NULL && p->state == PROGRESS_PROBE)
		p->next = r->log.last.index + 1;
}

void raft_forgot(struct raft *r, uint64_t peer)
{
	struct progress *p = progress_of(r, peer);

	if (p == NULL)
		return;
	p->match = 0;
	start_over(r, p);
}

bool raft_peer_view(const struct raft *r, uint64_t peer, struct raft_peer_view *out)
{
	const struct progress *p = progress_of(r, peer);

	if (p == NULL)
		return false;
	*out = (struct raft_peer_view){ p->match, p->next, p->space, p->heard, p->answered,
		p->state == PROGRESS_IMAGE || p->quarantined, p->quarantined,
		/* The end of an image clears `quarantined` even if it has failed, until the next answer. */
		p->round > p->image_round ? p->confirmed : (struct instant){ 0 } };
	return true;
}
