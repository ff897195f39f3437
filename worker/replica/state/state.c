#include "worker/replica/state/state.h"

#include <stdlib.h>

#include "worker/kv/access/principals.h"
#include "worker/replica/state/collector_driver.h"
#include "worker/replica/state/maintenance.h"
#include "worker/replica/state/queue.h"
#include "worker/replica/state/rebuild.h"
#include "worker/replica/state/retention.h"
#include "worker/replica/state/scrubber.h"
#include "worker/replica/state/write_behind.h"

void state_init(struct replica *r)
{
	r->lane_clock = xcalloc(1, sizeof(*r->lane_clock));
	maintenance_init(r);
	retention_init(r);
	write_behind_init(r);
	rebuild_init(r);
	scrubber_init(r);
	collector_driver_init(r);
	purger_init(r);
	scan_init(r);
	applier_init(r);
}

enum err state_open(struct replica *r)
{
	enum err e = tables_open(r->env.tables, &r->table);

	if (e == ERR_OK && (e = kv_open(&r->kv, r->table)) == ERR_OK)
		r->meta = *kv_meta(r->kv);
	return e;
}

struct principals *state_copy_principals(const struct replica *r)
{
	return principals_copy(kv_principals(r->kv));
}

enum err state_read_members(const struct replica *r, uint64_t *index, struct buf *members)
{
	return kv_members(r->kv, index, members);
}

enum err state_open_window(struct replica *r)
{
	return retention_open(r);
}

static enum err finish_state_turn(struct replica *r)
{
	enum err e = applier_finish(r);

	leader_clock_end_turn(r);
	return e;
}

void state_start(struct replica *r)
{
	static const struct work_finish finish = { finish_state_turn, PART_STATE, "the state" };

	write_behind_restart(r);
	rebuild_start(r);
	state_queue_start(r, &finish);
}

void state_stop(struct replica *r)
{
	/* If the commit fails, the next start applies the entries again. */
	if (state_queue_end(r) && !r->failed && lanes_error(r) == ERR_OK)
		(void)write_behind_commit(r);
}

void state_drop_work(struct replica *r)
{
	state_queue_free(r);
}

void state_fini(struct replica *r)
{
	maintenance_fini(r);
	retention_fini(r);
	write_behind_fini(r);
	rebuild_fini(r);
	scrubber_fini(r);
	collector_driver_fini(r);
	purger_fini(r);
	scan_fini(r);
	applier_fini(r);
	free(r->lane_clock);
	kv_close(r->kv);
	tables_close(r->env.tables, r->table);
}

void state_take_over(struct replica *r)
{
	state_queue_take_over(r);
}

void state_begin_turn(struct replica *r, bool receives)
{
	maintenance_turn(r);
	/* A purge may demand a rebuild. */
	purger_turn(r, receives);
	rebuild_turn(r, receives);
}

void state_end_turn(struct replica *r)
{
	retention_turn(r);
	scan_turn(r);
	scrubber_turn(r);
	collector_driver_turn(r);
	if (write_behind_turn(r) && r->raft != NULL)
		maintenance_committed(r);
	state_queue_turn(r);
}

struct instant state_deadline(const struct replica *r)
{
	struct instant (*const deadlines[])(const struct replica *) = { maintenance_deadline,
		retention_deadline, rebuild_deadline, write_behind_deadline, scrubber_deadline,
		collector_driver_deadline, purger_deadline, state_queue_deadline };
	struct instant at = INSTANT_NEVER;

	for (size_t i = 0; i < countof(deadlines); i++)
		at = instant_least(at, deadlines[i](r));
	return at;
}

void state_want_checkpoint(struct replica *r)
{
	maintenance_want_checkpoint(r);
}

size_t state_work_count(const struct replica *r)
{
	size_t count = 0;

	for (enum state_class c = 0; c < STATE_CLASSES; c++)
		count += state_queue_count(r, c);
	return count;
}

bool state_awaits_rebuild(const struct replica *r)
{
	return rebuild_is_pending(r);
}

bool state_is_switching(const struct replica *r)
{
	return rebuild_is_switching(r);
}
