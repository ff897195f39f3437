#include "worker/raft/read.h"

#include <assert.h>

#include "worker/raft/configs.h"
#include "worker/raft/outbox.h"
#include "worker/raft/progress.h"
#include "worker/raft/rounds.h"
#include "worker/raft/thrift.h"

/*
 * Linearizable reads without log entries (§6.4). The leader notes its commit index, and confirms by one round of
 * heartbeats that it still leads. Then the read may use that index. A read joins the next round, never one that is
 * under way (R4).
 */

static void add_read(struct raft *r, struct read_wait wait)
{
	if (r->read_count == r->read_cap) {
		r->read_cap = r->read_cap == 0 ? 16 : r->read_cap * 2;
		r->reads = xreallocarray(r->reads, r->read_cap, sizeof(*r->reads));
	}
	r->reads[r->read_count++] = wait;
}

/* Until a leader has committed an entry of its own term, it does not know the commit index (§6.4 step 1, R1). */
static bool knows_commit(const struct raft *r)
{
	return raft_log_term(&r->log, r->log.commit) == r->hard.term;
}

static void take_read(struct raft *r, uint64_t from, uint64_t start, uint64_t number)
{
	add_read(r, (struct read_wait){ from, start, number, knows_commit(r) ? r->log.commit : 0, 0 });
}

enum err raft_read(struct raft *r, uint64_t number, struct instant now)
{
	struct raft_message *m;

	r->now = now;
	if (r->role == RAFT_LEADER) {
		take_read(r, r->o.self, r->o.start, number);
		return ERR_OK;
	}
	if (r->leader == 0)
		return ERR_NO_LEADER;
	m = send_now(r, RAFT_READ, r->leader);
	m->read.start = r->o.start;
	m->read.number = number;
	return ERR_OK;
}

static enum quorum_vote vote_by_question(void *arg, uint64_t id)
{
	const struct raft_message *m = arg;

	return id == m->from || id == m->to ? VOTE_YES : VOTE_NO;
}

/* The question proves what an answer to a round would: its sender was still in this term after the read had begun. So if it is a
 * majority together with this node, no round is needed (R8). */
static bool is_confirmed_by_question(const struct raft *r, struct raft_message m)
{
	return quorum_decide(&config_now(r)->quorum, vote_by_question, &m) == QUORUM_WON;
}

void on_read(struct raft *r, const struct raft_message *m)
{
	struct progress *p = progress_of(r, m->from);

	if (r->role != RAFT_LEADER || m->term != r->hard.term)
		return;
	if (p != NULL)
		thrift_note_read(r, p);
	if (knows_commit(r) && is_confirmed_by_question(r, *m))
		send_now(r, RAFT_READ_ANSWER, m->from)->read_answer =
		    (struct raft_read_answer){ m->read.start, m->read.number, r->log.commit };
	else if (r->read_count < RAFT_READS_MAX)
		take_read(r, m->from, m->read.start, m->read.number);
}

static void finish_read(struct raft *r, uint64_t number, uint64_t index)
{
	if (r->read_done_count == r->read_done_cap) {
		r->read_done_cap = r->read_done_cap == 0 ? 16 : r->read_done_cap * 2;
		r->reads_done = xreallocarray(r->reads_done, r->read_done_cap, sizeof(*r->reads_done));
	}
	r->reads_done[r->read_done_count++] = (struct raft_read_done){ number, index };
}

/* The start counter tells answers to an earlier run of this node (D11). An answer from an earlier term is still
 * valid: its round was confirmed after the read had arrived. */
void on_read_answer(struct raft *r, const struct raft_message *m)
{
	if (m->read_answer.start == r->o.start)
		finish_read(r, m->read_answer.number, m->read_answer.index);
}

/* The leader has committed an entry of its term, so reads that waited for that get their index. */
void give_reads_index(struct raft *r)
{
	if (!knows_commit(r))
		return;
	for (size_t i = 0; i < r->read_count; i++)
		if (r->reads[i].index == 0)
			r->reads[i].index = r->log.commit;
}

void start_read_round(struct raft *r)
{
	bool any = false;

	/* The reads wait for the next round, even if that is a regular heartbeat. On a slow network, those alone can keep
	 * the limit below exhausted. */
	for (size_t i = 0; i < r->read_count; i++) {
		if (r->reads[i].round == 0 && r->reads[i].index != 0)
			r->reads[i].round = r->round + 1;
		any = any || r->reads[i].round > r->round;
	}
	/* A limit on unanswered rounds: reads that come in the meantime share the next one. */
	if (!any || r->round - r->round_confirmed >= READ_ROUNDS_OUT)
		return;
	send_read_round(r);
	confirm_reads(r);
}

static uint64_t round_of(void *arg, uint64_t id)
{
	const struct raft *r = arg;
	const struct progress *p = progress_of(r, id);

	if (id == r->o.self)
		return r->round;
	return p == NULL ? 0 : p->round;
}

/* An answer to a round also confirms all earlier rounds. */
void confirm_reads(struct raft *r)
{
	size_t kept = 0;

	note_confirmed(r, quorum_reached(&config_now(r)->quorum, round_of, r));
	assert(r->round_confirmed <= r->round);
	for (size_t i = 0; i < r->read_count; i++) {
		struct read_wait *w = &r->reads[i];
		struct raft_message *m;

		if (w->round == 0 || w->round > r->round_confirmed) {
			r->reads[kept++] = *w;
		} else if (w->from == r->o.self) {
			finish_read(r, w->number, w->index);
		} else {
			m = send_now(r, RAFT_READ_ANSWER, w->from);
			m->read_answer = (struct raft_read_answer){ w->start, w->number, w->index };
		}
	}
	r->read_count = kept;
}

void drop_reads(struct raft *r)
{
	r->read_count = 0;
}
