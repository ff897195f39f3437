#include "worker/replica/replica.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "worker/replica/base/context.h"
#include "worker/replica/base/answer_streams.h"
#include "worker/replica/base/nodes.h"
#include "worker/kv/access/identify.h"
#include "worker/replica/members/formation.h"
#include "worker/replica/members/login_key.h"
#include "worker/replica/local.h"
#include "worker/replica/requests/answer.h"
#include "worker/replica/requests/gate.h"
#include "worker/replica/requests/token_clock.h"
#include "worker/replica/requests/passing/lag.h"
#include "worker/replica/requests/request.h"
#include "worker/replica/requests/leases/waiters.h"
#include "worker/replica/requests/watches/watch.h"
#include "worker/replica/base/slow_disk.h"
#include "worker/replica/snapshot/backup.h"
#include "worker/replica/state/state.h"

/* Requests of a replica's clients. In the consensus worker these are the HTTP workers. */

static void take_request(struct replica *r, uint32_t client, const struct ipc_request *q)
{
	struct buf limit = { 0 };
	enum limit which;
	enum err e;

	if (local_serves(q->kind) && gate_is_open(r, q) && !formation_holds(r, q->kind)) {
		wake_parts(r, WAKE_ALL);
		local_serve(r, q->kind, q->level, client, q->id, q->credential, request_deadline(r, q).end);
		return;
	}
	if (request_take(r, client, q->id, q, &e) != NULL)
		return;
	which = request_put_limit(r, q, e, &limit);
	/* Not now: env.answer() must not be called from within replica_request(). */
	answer_at_turn_end(
	    r, &(struct prompt){ client, q->id, e, .text = buf_text(&limit), .refused_by = which });
	buf_free(&limit);
}

uint64_t replica_cluster(const struct replica *r)
{
	return r->identity.phase >= IDENTITY_FORMED ? r->identity.cluster : r->visits;
}

/* The only voter elects itself within moments of its start or its first write, so its clients need not look for another node. */
static bool elects_itself(const struct replica *r)
{
	const struct quorum *q = &raft_config(r->raft)->quorum;

	return q->incoming.count == 1 && q->outgoing.count == 0 &&
	       q->incoming.ids[0] == r->identity.incarnation && r->quarantined == NULL;
}

struct ipc_cluster replica_standing(const struct replica *r)
{
	struct raft_view v = r->raft != NULL ? raft_view(r->raft) : (struct raft_view){ 0 };
	bool relays = r->quarantined != NULL || formation_passes_on(r) || lag_now(r) != LAG_NONE;

	return (struct ipc_cluster){ .cluster = replica_cluster(r),
		.listed_cluster = r->raft != NULL ? raft_config(r->raft)->cluster_id : 0,
		.member = replica_member_id(r, r->identity.incarnation),
		.term = v.term,
		.slow_disk_ms = (uint32_t)span_to_ms(slow_disk_extension(r, r->o.request)),
		.level = (uint16_t)r->meta.level,
		.login_key = login_key_list(r),
		.sessions_index = relays || lag_is_stuck(r) ? UINT64_MAX : r->meta.sessions_index,
		.outside = formation_passes_on(r),
		.stuck = lag_is_stuck(r),
		.leaderless = r->raft != NULL ? formation_is_barred(r) || (v.leader == 0 && !elects_itself(r))
					      : formation_needs_others(r) };
}

uint64_t replica_watch_revision(const struct replica *r)
{
	return watches_open_revision(r);
}

/* A node that waits for others may be about to return to the very cluster that the request names. */
static void refuse_for_cluster(struct replica *r, uint32_t client, const struct ipc_request *q)
{
	bool waits = replica_cluster(r) == 0 && formation_needs_others(r);
	char own[64] = "has no cluster yet", why[192];

	if (replica_cluster(r) != 0)
		snprintf(own, sizeof(own), "is of another cluster, %016" PRIx64, replica_cluster(r));
	snprintf(why, sizeof(why), "the request is for the cluster %016" PRIx64 ", but this node %s; %s",
	    q->cluster, own, waits ? "ask another node" : "check the address, or read the keys again");
	answer_at_turn_end(
	    r, &(struct prompt){ client, q->id, waits ? ERR_NO_LEADER : ERR_OTHER_CLUSTER, .text = why });
}

void replica_request(struct replica *r, uint32_t client, const struct ipc_request *q, struct instant now)
{
	r->now = now;
	token_clock_follow(r);
	if (q->cluster != 0 && q->cluster != replica_cluster(r)) {
		refuse_for_cluster(r, client, q);
		return;
	}
	if (q->foreign_host && principals_enforced(r->principals) == 0) {
		answer_at_turn_end(
		    r, &(struct prompt){ .client = client, .id = q->id, .error = ERR_FOREIGN_HOST });
		return;
	}
	switch ((enum request_kind)q->kind) {
	case REQUEST_WRITE:
	case REQUEST_READ:
	case REQUEST_TRANSFER:
	case REQUEST_CHANGE:
	case REQUEST_STATUS:
	case REQUEST_PROBE:
	case REQUEST_INSPECT:
	case REQUEST_BACKUP:
	case REQUEST_HOT:
	case REQUEST_PURGE:
	case REQUEST_DEFRAGMENT:
		take_request(r, client, q);
		return;
	case REQUEST_WATCH:
		wake_parts(r, WAKE_STREAM);
		if (watches_ask(r, client, q) != ERR_OK)
			break;
		return;
	case REQUEST_LOCK:
		wake_parts(r, WAKE_STREAM);
		if (waiters_ask(r, client, q) != ERR_OK)
			break;
		return;
	}
	answer_at_turn_end(r, &(struct prompt){ client, q->id, .error = ERR_BAD_REQUEST });
}

enum err replica_check_admin(struct replica *r, struct bytes credential)
{
	return gate_judge_admin(r, credential);
}

const struct kv_principal *replica_identify(const struct replica *r, struct bytes credential)
{
	const struct principal *p = NULL;
	struct kv_caller caller;

	if (principals_identify(r->principals, credential, &caller) ||
	    principals_enforced(r->principals) == 0)
		p = principal_by_number(r->principals, caller.principal);
	return p == NULL ? NULL : &p->is;
}

const struct principals *replica_principals(const struct replica *r, uint64_t *version)
{
	*version = r->principals_version;
	return r->principals;
}

void replica_credit(struct replica *r, uint32_t client, uint64_t id, uint32_t bytes)
{
	wake_parts(r, WAKE_STREAM);
	answer_streams_credit(r, client, id, bytes);
}

void replica_hold_backup(struct replica *r, uint32_t client, uint64_t id)
{
	backup_hold(r, client, id);
}

void replica_repeat_backup(struct replica *r, uint32_t client, uint64_t id, struct buf keys)
{
	backup_repeat(r, client, id, keys);
}

void replica_mark(struct replica *r, uint32_t client, uint64_t id)
{
	watches_mark(r, client, id);
}

void replica_suspend_watches(struct replica *r)
{
	watches_suspend(r);
}

void replica_spare(struct replica *r, uint64_t revision)
{
	wake_parts(r, WAKE_STATE);
	state_spare(r, revision);
}
