#include "worker/raft/thrift.h"

#include <sys/param.h>

#include "worker/raft/configs.h"
#include "worker/raft/progress.h"

/* The longest pause between two appends, as a multiple of `prompt`. */
#define HOLD_PROMPTS 5
/* A larger append saves little more, and its member would be slow to step in. */
#define HELD_ENTRIES_MAX 64
#define HELD_BYTES_MAX ((size_t)64 * 1024)

/* A new leader does not know yet which members serve reads. */
void thrift_begin(struct raft *r, struct instant now)
{
	r->thrift = (struct thrift){ .begins = instant_add(now, r->o.election) };
}

void thrift_note_read(const struct raft *r, struct progress *p)
{
	p->reads_until = instant_add(r->now, r->o.election);
}

void raft_await(struct raft *r, uint64_t peer, uint64_t index)
{
	struct progress *p = progress_of(r, peer);

	if (p != NULL)
		p->awaited = MAX(p->awaited, index);
}

static struct instant hold_ends(const struct raft *r, const struct progress *p)
{
	return instant_least(instant_add(p->appended, span_times(r->o.prompt, HOLD_PROMPTS)),
	    instant_add(p->appended, r->o.heartbeat));
}

/* After a pause the commit index follows at once, so a single write reaches all states without a delay. */
void thrift_note_append(const struct raft *r, struct progress *p)
{
	if (instant_passed(hold_ends(r, p), r->now))
		p->awaited = r->log.last.index;
	p->appended = r->now;
}

static bool is_in_step(const struct raft *r, const struct progress *p)
{
	const struct raft_config *c = config_now(r);

	return p->state == PROGRESS_STREAM && !p->nudge && !window_full(r, p) && p->next >= r->log.first &&
	       p->space == RAFT_SPACE_ENOUGH && p->commit_sent >= c->index && quorum_has(&c->quorum, p->id);
}

static bool has_waiting_clients(const struct raft *r, const struct progress *p)
{
	return !instant_passed(p->reads_until, r->now) || p->next <= p->awaited ||
	       p->commit_sent < MIN(p->awaited, r->log.commit);
}

static bool lacks_entries(const struct raft *r, const struct progress *p)
{
	return p->next <= r->log.last.index;
}

static bool lacks_much(const struct raft *r, const struct progress *p)
{
	size_t bytes = 0;

	if (p->next + HELD_ENTRIES_MAX <= r->log.last.index)
		return true;
	for (uint64_t i = p->next; i <= r->log.last.index; i++)
		bytes += entry_bytes(raft_log_at(&r->log, i));
	return bytes > HELD_BYTES_MAX;
}

bool thrift_holds(const struct raft *r, const struct progress *p)
{
	return instant_passed(r->thrift.begins, r->now) && r->transfer_to == 0 &&
	       !instant_passed(hold_ends(r, p), r->now) && !has_waiting_clients(r, p) && is_in_step(r, p) &&
	       !lacks_much(r, p);
}

/* A member that was late counts again when it has caught up. */
static bool will_acknowledge(const struct raft *r, const struct progress *p, struct instant now)
{
	(void)now;
	return p->state == PROGRESS_STREAM && !lacks_entries(r, p) && p->match >= r->thrift.late_index;
}

/* Returns the most up-to-date member from which uncommitted entries are held, or NULL. */
static struct progress *find_held(const struct raft *r)
{
	struct progress *best = NULL;

	for (size_t i = 0; r->log.commit < r->log.last.index && i < r->peer_count; i++) {
		struct progress *p = &r->peers[i];

		if (lacks_entries(r, p) && thrift_holds(r, p) && (best == NULL || p->match > best->match))
			best = p;
	}
	return best;
}

struct progress *thrift_find_needed(const struct raft *r)
{
	struct progress *p = find_held(r);

	return p == NULL || quorum_passes(r, &config_now(r)->quorum, r->now, true, will_acknowledge) ? NULL
												     : p;
}

static bool is_majority_awaited(const struct raft *r)
{
	return r->thrift.index > r->log.commit;
}

void thrift_watch_majority(struct raft *r)
{
	if (is_majority_awaited(r) || find_held(r) == NULL)
		return;
	r->thrift.index = r->log.last.index;
	r->thrift.due = instant_add(r->now, r->o.prompt);
}

void thrift_tick(struct raft *r, struct instant now)
{
	if (is_majority_awaited(r) && instant_passed(r->thrift.due, now))
		r->thrift = (struct thrift){ .begins = instant_add(now, r->o.heartbeat),
			.late_index = r->thrift.index };
}

struct instant thrift_deadline(const struct raft *r)
{
	struct instant at = is_majority_awaited(r) ? r->thrift.due : INSTANT_NEVER;

	for (size_t i = 0; i < r->peer_count; i++) {
		const struct progress *p = &r->peers[i];

		if ((lacks_entries(r, p) || p->commit_sent < r->log.commit) && thrift_holds(r, p))
			at = instant_least(at, hold_ends(r, p));
	}
	return at;
}
