#include "worker/replica/parts.h"

#include <stdlib.h>

#include "worker/replica/agreement.h"
#include "worker/replica/apply.h"
#include "worker/replica/base/answer_streams.h"
#include "worker/replica/base/entry_times.h"
#include "worker/replica/base/nodes.h"
#include "worker/replica/base/peer_meter.h"
#include "worker/replica/base/space.h"
#include "worker/replica/gauges.h"
#include "worker/replica/log/compaction.h"
#include "worker/replica/log/readers.h"
#include "worker/replica/log/segments.h"
#include "worker/replica/members/addresses.h"
#include "worker/replica/members/change_queue.h"
#include "worker/replica/members/etcd_formation.h"
#include "worker/replica/members/formation.h"
#include "worker/replica/members/join.h"
#include "worker/replica/members/late_call.h"
#include "worker/replica/members/level_raise.h"
#include "worker/replica/members/login_key.h"
#include "worker/replica/members/membership.h"
#include "worker/replica/members/old_peers.h"
#include "worker/replica/members/other_clusters.h"
#include "worker/replica/members/outage.h"
#include "worker/replica/members/priority.h"
#include "worker/replica/members/removal.h"
#include "worker/replica/members/spare.h"
#include "worker/replica/members/visit.h"
#include "worker/replica/persist.h"
#include "worker/replica/replica.h"
#include "worker/replica/requests/admin/backup_memory.h"
#include "worker/replica/requests/admin/hash_secret.h"
#include "worker/replica/requests/admin/health.h"
#include "worker/replica/requests/admin/purges.h"
#include "worker/replica/requests/admin/quota_keeper.h"
#include "worker/replica/requests/admin/transfer.h"
#include "worker/replica/requests/answer.h"
#include "worker/replica/requests/gate.h"
#include "worker/replica/requests/token_clock.h"
#include "worker/replica/requests/leases/reaper.h"
#include "worker/replica/requests/leases/renewals.h"
#include "worker/replica/requests/leases/waiters.h"
#include "worker/replica/requests/passing/interest.h"
#include "worker/replica/requests/passing/lag.h"
#include "worker/replica/requests/passing/remote.h"
#include "worker/replica/requests/past/backfiller.h"
#include "worker/replica/requests/past/past_resume.h"
#include "worker/replica/requests/reads/read_asks.h"
#include "worker/replica/requests/reads/read_queues.h"
#include "worker/replica/requests/reads/reads.h"
#include "worker/replica/requests/request.h"
#include "worker/replica/requests/watches/watch.h"
#include "worker/replica/requests/writes/room.h"
#include "worker/replica/requests/writes/throttle.h"
#include "worker/replica/requests/writes/write_turns.h"
#include "worker/replica/snapshot/backup.h"
#include "worker/replica/snapshot/backup_rota.h"
#include "worker/replica/snapshot/base_debt.h"
#include "worker/replica/snapshot/image_receive.h"
#include "worker/replica/snapshot/image_send.h"
#include "worker/replica/snapshot/log_stream.h"
#include "worker/replica/snapshot/present.h"
#include "worker/replica/snapshot/shipping.h"
#include "worker/replica/state/state.h"

struct part {
	void (*init)(struct replica *r);
	void (*fini)(struct replica *r);
	struct instant (*deadline)(const struct replica *r);
	void (*tick)(struct replica *r);
	void (*read_done)(struct replica *r, const struct raft_read_done *done);
	void (*leader_changed)(struct replica *r);
	void (*cancel)(struct replica *r, uint32_t client, uint64_t id);
	void (*forget)(struct replica *r, uint32_t client);
	bool (*is_busy)(const struct replica *r);
	bool (*wakes_all)(const struct replica *r);
	bool needs_raft;
	uint8_t wakes_on;
};

static struct instant next_raft_tick(const struct replica *r)
{
	return raft_deadline(r->raft);
}

static void tick_raft(struct replica *r)
{
	if (instant_passed(raft_deadline(r->raft), r->now))
		raft_tick(r->raft, r->now);
}

static bool is_unsettled(const struct replica *r)
{
	return !takes_part(r) || r->seen.leader == 0 || r->quarantined != NULL || r->disputed != 0;
}

static bool has_watches(const struct replica *r)
{
	return watches_count_streams(r) > 0;
}

/* The loops that run for every request are unrolled, which leaves direct calls and nothing of the empty cells. */
static const struct part parts[] = {
#define PART(field, ...) { __VA_ARGS__ },
#define CALLS(name, ...) { __VA_ARGS__ },
#include "worker/replica/parts.def"
#undef PART
#undef CALLS
};
void parts_init(struct replica *r)
{
	r->schedule = xcalloc(1, sizeof(*r->schedule));
	for (size_t i = 0; i < ROWS; i++)
		r->schedule->wakes_on[i] = parts[i].wakes_on | WAKE_OTHER | WAKE_AUDIT;
	for (size_t i = 0; i < ROWS; i++)
		if (parts[i].init != NULL)
			parts[i].init(r);
}

void parts_fini(struct replica *r)
{
	for (size_t i = 0; i < ROWS; i++)
		if (parts[i].fini != NULL)
			parts[i].fini(r);
#define PART(field, ...) free(r->field);
#define CALLS(name, ...)
#include "worker/replica/parts.def"
#undef PART
#undef CALLS
	free(r->schedule);
}

/* --- turns --- */

void parts_begin_turn(struct replica *r)
{
	const struct schedule *s = r->schedule;
	const bool is_due = instant_passed(instant_least(s->deadline, s->all_at), r->now);

	r->wakes = is_due ? WAKE_ALL : r->next_wakes | WAKE_TURN | (s->audit != NULL ? WAKE_AUDIT : 0);
}

void parts_report_skip(struct replica *r, enum row row, part_step *step)
{
	struct skipped_part p = { .step = step, .remembered = r->schedule->deadlines[row] };

	switch (row) {
#define PART(field, ...)                                                                                     \
	case ROW_##field:                                                                                    \
		p.name = #field;                                                                             \
		p.data = r->field;                                                                           \
		break;
#define CALLS(row_name, ...)                                                                                 \
	case ROW_##row_name:                                                                                 \
		p.name = #row_name;                                                                          \
		break;
#include "worker/replica/parts.def"
#undef PART
#undef CALLS
	case ROWS:
		return;
	}
	if (takes_part(r) || !parts[row].needs_raft)
		p.deadline = parts[row].deadline;
	r->schedule->audit(r, &p);
}

static bool may_sleep(const struct part *p)
{
	return (p->wakes_on & WAKE_TURN) == 0 &&
	       (p->deadline != NULL || p->is_busy != NULL || p->wakes_all != NULL);
}

/* Returns what the part's wakes_all says. */
static inline __attribute__((always_inline)) bool review_part(struct replica *r, size_t row, bool has_raft)
{
	const struct part *p = &parts[row];
	const bool is_asked = has_raft || !p->needs_raft;
	struct schedule *s = r->schedule;

	if (p->deadline != NULL)
		s->deadlines[row] = is_asked ? p->deadline(r) : INSTANT_NEVER;
	if (p->is_busy != NULL) {
		const bool is_busy = is_asked && p->is_busy(r);

		s->wakes_on[row] = p->wakes_on | WAKE_OTHER | WAKE_AUDIT | (is_busy ? WAKE_TURN : 0);
		s->has_busy |= is_busy;
	}
	return p->wakes_all != NULL && is_asked && p->wakes_all(r);
}

void parts_end_turn(struct replica *r)
{
	struct schedule *s = r->schedule;
	struct instant at = INSTANT_NEVER;
	bool has_raft, wakes_all = false;

	if (r->wakes == WAKE_TURN && !s->has_busy)
		return;
	has_raft = takes_part(r);
	s->has_busy = false;
#pragma GCC unroll 128
	for (size_t i = 0; i < ROWS; i++) {
		if (!may_sleep(&parts[i]))
			continue;
		if (parts_is_awake(r, (enum row)i, NULL))
			wakes_all |= review_part(r, i, has_raft);
		if (parts[i].deadline != NULL)
			at = instant_least(at, s->deadlines[i]);
	}
	s->deadline = at;
	if (r->wakes == WAKE_ALL)
		s->all_at = instant_add(r->now, r->o.heartbeat);
	/* Rare work that has ended in this turn may have left something to a part that comes before it. */
	if (wakes_all || s->had_wakes_all)
		wake_parts(r, WAKE_ALL);
	s->had_wakes_all = wakes_all;
}

static inline __attribute__((always_inline)) struct instant ask_deadlines(
    const struct replica *r, bool asks_all)
{
	struct instant at = asks_all ? INSTANT_NEVER : r->schedule->deadline;
	bool has_raft = takes_part(r);

#pragma GCC unroll 128
	for (size_t i = 0; i < ROWS; i++)
		if (parts[i].deadline != NULL && (asks_all || !may_sleep(&parts[i])) &&
		    (has_raft || !parts[i].needs_raft))
			at = instant_least(at, parts[i].deadline(r));
	return at;
}

/* A call since the last turn may have outdated the remembered deadlines. */
struct instant replica_deadline(const struct replica *r)
{
	return r->next_wakes == WAKE_ALL ? ask_deadlines(r, true) : ask_deadlines(r, false);
}

void replica_tick(struct replica *r, struct instant now)
{
	parts_begin_call(r, now, WAKE_ALL);
	for (size_t i = 0; i < ROWS; i++)
		if (parts[i].tick != NULL && (!parts[i].needs_raft || takes_part(r)))
			parts[i].tick(r);
}

/* --- events --- */

void parts_read_done(struct replica *r, const struct raft_read_done *done)
{
#pragma GCC unroll 128
	for (size_t i = 0; i < ROWS; i++)
		if (parts[i].read_done != NULL)
			parts[i].read_done(r, done);
}

void parts_leader_changed(struct replica *r)
{
	wake_parts(r, WAKE_ALL);
	for (size_t i = 0; i < ROWS; i++)
		if (parts[i].leader_changed != NULL)
			parts[i].leader_changed(r);
}

void replica_cancel(struct replica *r, uint32_t client, uint64_t id)
{
	wake_parts(r, WAKE_STREAM);
	for (size_t i = 0; i < ROWS; i++)
		if (parts[i].cancel != NULL)
			parts[i].cancel(r, client, id);
}

void replica_forget(struct replica *r, uint32_t client)
{
	wake_parts(r, WAKE_ALL);
	for (size_t i = 0; i < ROWS; i++)
		if (parts[i].forget != NULL)
			parts[i].forget(r, client);
}
