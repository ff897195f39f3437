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
#include "worker/replica/members/level_raise.h"
#include "worker/replica/members/login_key.h"
#include "worker/replica/members/membership.h"
#include "worker/replica/members/other_clusters.h"
#include "worker/replica/members/outage.h"
#include "worker/replica/members/removal.h"
#include "worker/replica/members/spare.h"
#include "worker/replica/members/visit.h"
#include "worker/replica/persist.h"
#include "worker/replica/replica.h"
#include "worker/replica/requests/admin/hash_secret.h"
#include "worker/replica/requests/admin/health.h"
#include "worker/replica/requests/admin/purges.h"
#include "worker/replica/requests/admin/quota_keeper.h"
#include "worker/replica/requests/admin/transfer.h"
#include "worker/replica/requests/answer.h"
#include "worker/replica/requests/gate.h"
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
	bool needs_raft;
	void (*read_done)(struct replica *r, const struct raft_read_done *done);
	void (*leader_changed)(struct replica *r);
	void (*cancel)(struct replica *r, uint32_t client, uint64_t id);
	void (*forget)(struct replica *r, uint32_t client);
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

/* The loops that run for every request are unrolled, which leaves direct calls and nothing of the empty cells. */
static const struct part parts[] = {
#define PART(field, ...) { __VA_ARGS__ },
#define CALLS(name, ...) { __VA_ARGS__ },
#include "worker/replica/parts.def"
#undef PART
#undef CALLS
};
#define ROWS (sizeof(parts) / sizeof(parts[0]))

void parts_init(struct replica *r)
{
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
}

struct instant replica_deadline(const struct replica *r)
{
	struct instant at = INSTANT_NEVER;
	bool has_raft = takes_part(r);

#pragma GCC unroll 128
	for (size_t i = 0; i < ROWS; i++)
		if (parts[i].deadline != NULL && (has_raft || !parts[i].needs_raft))
			at = instant_least(at, parts[i].deadline(r));
	return at;
}

void replica_tick(struct replica *r, struct instant now)
{
	r->now = now;
	for (size_t i = 0; i < ROWS; i++)
		if (parts[i].tick != NULL && (!parts[i].needs_raft || takes_part(r)))
			parts[i].tick(r);
}

void parts_read_done(struct replica *r, const struct raft_read_done *done)
{
#pragma GCC unroll 128
	for (size_t i = 0; i < ROWS; i++)
		if (parts[i].read_done != NULL)
			parts[i].read_done(r, done);
}

void parts_leader_changed(struct replica *r)
{
	for (size_t i = 0; i < ROWS; i++)
		if (parts[i].leader_changed != NULL)
			parts[i].leader_changed(r);
}

void replica_cancel(struct replica *r, uint32_t client, uint64_t id)
{
	for (size_t i = 0; i < ROWS; i++)
		if (parts[i].cancel != NULL)
			parts[i].cancel(r, client, id);
}

void replica_forget(struct replica *r, uint32_t client)
{
	for (size_t i = 0; i < ROWS; i++)
		if (parts[i].forget != NULL)
			parts[i].forget(r, client);
}
