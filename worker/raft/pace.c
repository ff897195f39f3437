#include "worker/raft/pace.h"

#include <sys/param.h>

#include "worker/raft/append.h"
#include "worker/raft/configs.h"
#include "worker/raft/progress.h"

/* A disk is better if it is this many times faster. One step of the log has up to three syncs, and equal disks vary. */
#define BETTER_FACTOR 4
/* Without a better voter to compare with, a sync counts as hung after this many election timeouts. */
#define HUNG_ELECTIONS 10
/* An older write says nothing about the disk. */
#define WRITE_KNOWN_MS 60000
/* A single write may have met a disk that hung, so its time is not trusted beyond this. */
#define SHARED_DELAY_MS_MAX 8000

/* ---- timing ---- */

/* Only a new entry is timed. A member may have nearly synced an older one. */
static void time_new_entries(struct raft *r)
{
	for (size_t i = 0; i < r->peer_count && r->log.handed < r->log.last.index; i++) {
		struct progress *p = &r->peers[i];

		if (p->timed.index == 0) {
			p->timed.index = r->log.last.index;
			p->timed.since = r->now;
			p->timed.was_away = false;
		}
	}
}

void pace_begin_write(struct raft *r)
{
	if (r->ticket_durable == r->ticket_given)
		r->pace.write_began = r->now;
	time_new_entries(r);
}

void pace_end_write(struct raft *r, struct instant now)
{
	/* The tickets of one sync are reported one by one. */
	if (now.ns == r->pace.write_began.ns && now.ns == r->pace.write_ended.ns)
		return;
	r->pace.write_took = instant_between(r->pace.write_began, now);
	r->pace.write_began = r->pace.write_ended = now;
}

void pace_note_match(struct progress *p, struct instant now)
{
	p->matched = now;
	if (p->timed.index == 0 || p->match < p->timed.index)
		return;
	p->timed.index = 0;
	p->timed.last_since = p->timed.since;
	p->timed.last_was_away = p->timed.was_away;
	p->timed.last_took = instant_between(p->timed.since, now);
}

struct span raft_write_time(const struct raft *r, struct instant now)
{
	bool is_known = !instant_passed(instant_add(r->pace.write_ended, span_ms(WRITE_KNOWN_MS)), now);

	return is_known ? r->pace.write_took : span_ms(0);
}

struct span pace_answer_time(const struct progress *p, struct instant now)
{
	int64_t waits_ns = p->timed.index != 0 ? instant_between(p->timed.since, now).ns : 0;

	return (struct span){ MAX(p->timed.last_took.ns, waits_ns) };
}

/* An entry finds one sync under way, and then needs its own. */
struct span pace_patience(const struct raft *r, const struct progress *p, struct instant now)
{
	int64_t ns = MIN(raft_write_time(r, now).ns, pace_answer_time(p, now).ns);

	return (struct span){ r->o.election.ns + MIN(2 * ns, span_ms(SHARED_DELAY_MS_MAX).ns) };
}

/* ---- a sync that is overdue ---- */

/* It takes two looks, a heartbeat apart. After SIGSTOP or a suspended machine the last sync looks old, but returns in a moment. */
bool pace_is_stalled(const struct raft *r, struct instant now)
{
	const struct stall *s = &r->pace.stall;

	return s->noticed.ns != 0 && instant_passed(instant_add(s->noticed, r->o.heartbeat), now);
}

static bool is_much_shorter(const struct raft *r, struct span time, struct instant now)
{
	return span_times(time, BETTER_FACTOR).ns < instant_between(r->pace.stall.since, now).ns;
}

static bool has_hung(const struct raft *r, struct instant now)
{
	return instant_passed(
	    instant_add(r->pace.stall.since, span_times(r->o.election, HUNG_ELECTIONS)), now);
}

/* A full disk is better only than one that hangs. */
static bool could_lead(const struct raft *r, const struct progress *p, struct instant now)
{
	return !p->down && is_heard(r, p, now) && !p->quarantined &&
	       voter_set_has(&config_now(r)->quorum.incoming, p->id) &&
	       (p->space == RAFT_SPACE_ENOUGH || r->space != RAFT_SPACE_ENOUGH || has_hung(r, now));
}

static bool is_preferred(const struct raft *r, const struct progress *a, const struct progress *b)
{
	const unsigned of_a = priority_of(r, a->id), of_b = priority_of(r, b->id);

	return of_a != of_b ? of_a > of_b : a->match > b->match;
}

/* Returns the best voter whose disk is better, or NULL. Only entries that were added from `since` on count. */
static const struct progress *find_better(const struct raft *r, struct instant since, struct instant now)
{
	const struct progress *best = NULL;

	for (size_t i = 0; i < r->peer_count; i++) {
		const struct progress *p = &r->peers[i];

		if (could_lead(r, p, now) && p->timed.last_since.ns >= since.ns &&
		    is_much_shorter(r, pace_answer_time(p, now), now) &&
		    (best == NULL || is_preferred(r, p, best)))
			best = p;
	}
	return best;
}

/* The voters' disks may have become slow together with this one, so a no-op tries them. Disks that are known to be slow
 * are not tried, or each no-op would lead to the next. */
static void try_voters(struct raft *r, struct instant now)
{
	if (r->pace.stall.has_tried || is_alone(r) ||
	    (!is_much_shorter(r, raft_write_time(r, now), now) &&
		find_better(r, (struct instant){ 0 }, now) == NULL))
		return;
	r->pace.stall.has_tried = true;
	for (size_t i = 0; i < r->peer_count; i++)
		r->peers[i].timed.index = 0;
	add_noop(r, raft_time_ms(r, now));
}

const struct progress *pace_seek_better(struct raft *r, struct instant now)
{
	if (r->pace.stall.noticed.ns == 0)
		return NULL;
	try_voters(r, now);
	return pace_is_stalled(r, now) ? find_better(r, r->pace.stall.noticed, now) : NULL;
}

void pace_note_sync(struct raft *r, struct instant since, struct instant now)
{
	struct stall *s = &r->pace.stall;

	if (since.ns != s->since.ns)
		*s = (struct stall){ .since = since };
	if (s->noticed.ns == 0 && since.ns != INSTANT_NEVER.ns &&
	    instant_passed(instant_add(since, r->o.election), now))
		s->noticed = now;
}

enum raft_disk raft_disk(const struct raft *r, struct instant now)
{
	const struct stall *s = &r->pace.stall;

	if (!pace_is_stalled(r, now))
		return RAFT_DISK_WORKS;
	if (s->gives_way || (has_hung(r, now) && is_much_shorter(r, raft_write_time(r, now), now)))
		return RAFT_DISK_HANGS;
	return RAFT_DISK_SLOW;
}
