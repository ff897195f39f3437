#include "worker/replica/members/login_key.h"
#include "worker/replica/replica.h"

#include <stdlib.h>
#include <sys/param.h>

#include "worker/replica/base/space.h"
#include "worker/replica/base/work.h"
#include "worker/replica/datadir/new_cluster.h"
#include "worker/replica/log/compaction.h"
#include "worker/replica/log/log_files.h"
#include "worker/replica/members/formation.h"
#include "worker/replica/members/hello.h"
#include "worker/replica/snapshot/image_receive.h"
#include "worker/replica/state/state.h"
#include "worker/replica/parts.h"
#include "worker/replica/persist.h"
#include "worker/replica/start.h"
#include "worker/replica/status.h"

/* Opens and closes a replica. */

#define RESULT_BYTES (64 * 1024 * 1024)

static void copy_options(struct replica *r, const struct replica_options *o)
{
	r->o = *o;
	if (r->o.uncommitted_bytes_max == 0)
		r->o.uncommitted_bytes_max = UNCOMMITTED_BYTES_DEFAULT;
	if (r->o.result_bytes == 0)
		r->o.result_bytes = RESULT_BYTES;
	/* The caller's texts are borrowed only for replica_open(). */
	r->o.id = xstrdup(o->id);
	r->o.peer = xstrdup(o->peer);
	r->o.http = xstrdup(o->http);
	r->o.build = xstrdup(o->build);
	r->o.members = xstrdup(o->members);
	r->o.zone = xstrdup(o->zone != NULL ? o->zone : "");
	r->o.first_admins = xstrdup(o->first_admins != NULL ? o->first_admins : "");
	r->o.peer_urls = xstrdup(o->peer_urls != NULL ? o->peer_urls : "");
	r->o.client_urls = xstrdup(o->client_urls != NULL ? o->client_urls : "");
}

static void free_options(struct replica *r)
{
	free((char *)r->o.id);
	free((char *)r->o.peer);
	free((char *)r->o.http);
	free((char *)r->o.build);
	free((char *)r->o.members);
	free((char *)r->o.zone);
	free((char *)r->o.first_admins);
	free((char *)r->o.peer_urls);
	free((char *)r->o.client_urls);
}

uint64_t replica_ballast_bytes(uint64_t segment_bytes)
{
	return space_marks(segment_bytes).ballast;
}

uint64_t replica_free_mark_bytes(uint64_t segment_bytes)
{
	return space_marks(segment_bytes).full;
}

uint64_t replica_state_log_bytes(uint64_t segment_bytes)
{
	return space_checkpoint_bytes(segment_bytes);
}

uint32_t replica_value_file_bytes(uint64_t segment_bytes)
{
	return (uint32_t)MIN(segment_bytes, space_checkpoint_bytes(segment_bytes)) / 4;
}

uint64_t replica_space_for_writes(struct disk *d, uint64_t segment_bytes, uint64_t log_budget)
{
	const struct space_marks m = space_marks(segment_bytes);

	return m.ballast - MIN(m.ballast, ballast_held(d)) + m.again + space_checkpoint_bytes(segment_bytes) +
	       compaction_budget_of(segment_bytes, log_budget);
}

static void start_lanes(struct replica *r)
{
	static const struct work_finish log_finish = { persist_finish, PART_LOG, "the log" };

	r->log_lane = work_lane_new(r, "log", &log_finish);
	state_start(r);
	r->maintenance_lane = work_lane_new(r, "maintenance", NULL);
	image_receive_start(r);
	r->fetch_lane = work_lane_new(r, "fetch", NULL);
	space_start(r);
	r->prefetch_lane = work_lane_new(r, "prefetch", NULL);
	r->load_lane_count = MIN(MAX(r->o.load_lanes, 1), LOAD_LANES_MAX);
	for (size_t i = 0; i < r->load_lane_count; i++)
		r->load_lanes[i].lane = work_lane_new(r, "load", NULL);
}

enum err replica_open(
    struct replica **out, const struct replica_options *o, const struct replica_env *env, struct instant now)
{
	struct replica *r = xcalloc(1, sizeof(*r));
	enum err e;

	*out = NULL;
	if (env->damaged != NULL)
		*env->damaged = PART_NONE;
	r->env = *env;
	r->formation_state = FORMATION_OPENING;
	r->put_status = status_put;
	r->describe_wait = status_describe_wait;
	r->opened = r->backfill_since = r->now = now;
	r->hello_due = r->peers_due = true;
	copy_options(r, o);
	parts_init(r);
	/* The ballast is created last: a start that finds damage must not write to the disk. */
	if ((e = new_cluster_check(env->disk)) != ERR_OK ||
	    (e = tables_sweep(env->tables, start_open(r))) != ERR_OK ||
	    (e = state_open_window(r)) != ERR_OK || (e = space_look(r)) != ERR_OK) {
		replica_close(r);
		return e;
	}
	login_key_load(r);
	start_lanes(r);
	founding_listen(r);
	hello_turn(r);
	*out = r;
	return ERR_OK;
}

/* All of them end before the work of any is freed: that may close a table which another lane is still writing. */
static void end_lanes(struct replica *r)
{
	struct work_lane *lanes[] = { r->log_lane, r->image_lane, r->maintenance_lane, r->fetch_lane,
		r->space_lane, r->prefetch_lane };
	size_t count = countof(lanes);

	for (size_t i = 0; i < count; i++)
		work_lane_end(lanes[i]);
	for (size_t i = 0; i < r->load_lane_count; i++)
		work_lane_end(r->load_lanes[i].lane);
	state_stop(r);
	state_drop_work(r);
	for (size_t i = 0; i < count; i++)
		work_lane_free(lanes[i]);
	for (size_t i = 0; i < r->load_lane_count; i++)
		work_lane_free(r->load_lanes[i].lane);
}

void replica_close(struct replica *r)
{
	if (r == NULL)
		return;
	end_lanes(r);
	parts_fini(r);
	raft_free(r->raft);
	log_close(r);
	free(atomic_load(&r->lane_failure));
	free(r->formation_why);
	identity_free(&r->identity);
	free_options(r);
	buf_free(&r->quota_summary.fullest);
	buf_free(&r->frame);
	buf_free(&r->frame_loans);
	free(r);
}
