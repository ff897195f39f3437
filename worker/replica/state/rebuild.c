#include "worker/replica/state/rebuild.h"

#include <inttypes.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/report/log.h"
#include "worker/kv/image/mirror.h"
#include "worker/kv/image/row_estimate.h"
#include "worker/replica/state/maintenance.h"
#include "worker/replica/base/space.h"
#include "worker/replica/state/write_behind.h"
#include "worker/replica/state/queue.h"

#define SLICE_BYTES ((size_t)256 * 1024)
/* What the new table may hold in memory, and has yet to write to the filesystem. */
#define UNWRITTEN_BYTES ((uint64_t)32 * 1024 * 1024)
/* Under heavy load no batch may ever be small. After this many rounds, batches are as small as they get. */
#define CATCH_UP_ROUNDS_MAX 16
#define PAUSE_LEAST_MS 5000
#define PAUSE_MOST_MS (10 * 60 * 1000)
#define PROGRESS_MS 10000
#define SHORT_LOOK_MS 1000 /* between two looks for free pages, while space is short */

enum rebuild_phase {
	REBUILD_OVER, /* not needed, done, or impossible */
	REBUILD_WAITS,
	REBUILD_LOOKS,
	REBUILD_READS,
	REBUILD_WRITES,
	REBUILD_SWITCHES,
	REBUILD_ENDS, /* the attempt was given up, and its work is on the way back */
};

/* It belongs to the lane that has the step, and to the loop between two steps. */
struct rebuild_attempt {
	struct table_facts source;
	unsigned level; /* of the source */
	enum mirror_values values;
	bool
	    defragments; /* the source has the present layout, and is copied only to get rid of its free pages */
	bool is_demanded; /* when it began */
	uint64_t bytes; /* about the size of the target */
	struct mirror_target target;
	struct buf batch;
	bool more; /* some records have not been read yet */
	unsigned rounds; /* batches written since `more` is false */
	uint64_t unsaved_bytes; /* written since the last checkpoint */
	const char *trouble; /* why it can't go on; NULL: it can */
	bool differs; /* the target does not match the state hash */
	bool switched;
	atomic_bool is_claimed; /* see claim_target() */
	bool is_left; /* some files of the dropped target */
};

struct rebuild {
	enum rebuild_phase phase;
	struct work step, end, drop;
	unsigned out; /* how many of these are on a lane */
	struct rebuild_attempt attempt;
	struct mirror *mirror; /* used on the state lane only */
	struct instant at; /* of the next attempt */
	unsigned level; /* at which the state was last found as it should be */
	bool is_old; /* the state may be of an earlier layout */
	bool is_short; /* of space, when the attempt began */
	uint64_t looked_index; /* that was applied at the last look for free pages */
	int64_t pause_ms; /* after the next failure */
	struct instant began, told;
	bool is_demanded;
	char *failure; /* of the last demand */
	uint64_t done, total; /* bytes of the attempt, for the loop */
};

static size_t rebuild_slice_bytes(const struct replica *r)
{
	return r->o.rebuild_bytes != 0 ? r->o.rebuild_bytes : SLICE_BYTES;
}

/* The loop may give an attempt up while its switch is on the state lane. The first of the two gets the target. */
static bool claim_target(struct rebuild_attempt *a)
{
	return !atomic_exchange(&a->is_claimed, true);
}

/* ---- on the image lane ---- */

/* When all records are there, the table is kept durable. That leaves little to sync for the state lane. */
static enum err save_target(struct replica *r, struct rebuild_attempt *a)
{
	a->unsaved_bytes += a->batch.size;
	if (!a->more && a->rounds++ == 0)
		return tables_prepare(r->env.tables, a->target.table);
	if (!a->more)
		return table_flush(a->target.table);
	if (a->unsaved_bytes < space_checkpoint_bytes(r->o.segment_bytes))
		return ERR_OK;
	a->unsaved_bytes = 0;
	return table_checkpoint(a->target.table);
}

static enum err make_target(struct replica *r, struct rebuild_attempt *a)
{
	enum err e = tables_make(r->env.tables, &a->target.table);

	return e != ERR_OK ? e : mirror_target_open(&a->target, a->values);
}

/* An error of the new table ends only the attempt. */
static enum err run_rebuild_write(struct replica *r, struct work *w)
{
	struct rebuild_attempt *a = &r->rebuild->attempt;
	enum err e = a->target.table == NULL ? make_target(r, a) : ERR_OK;

	(void)w;
	a->target.durable = !a->more;
	if (e != ERR_OK || (e = mirror_write(&a->target, buf_bytes(&a->batch))) != ERR_OK ||
	    (e = save_target(r, a)) != ERR_OK)
		a->trouble = err_text(e);
	return ERR_OK;
}

/* On this lane, because it never waits for space. All others may be waiting for the space of the target. */
static enum err run_rebuild_drop(struct replica *r, struct work *w)
{
	struct rebuild_attempt *a = &r->rebuild->attempt;

	(void)w;
	mirror_target_fini(&a->target);
	a->is_left = !tables_drop(r->env.tables, a->target.table);
	a->target = (struct mirror_target){ 0 };
	return ERR_OK;
}

/* ---- on the state lane ---- */

static bool has_old_layout(const struct rebuild_attempt *a)
{
	return !a->source.counted || a->values == MIRROR_MOVES_VALUES;
}

static bool is_rebuild_needed(const struct rebuild_attempt *a)
{
	return has_old_layout(a) || a->defragments || a->is_demanded;
}

/* Berkeley DB keeps the pages of deleted keys. If those fill the disk, no delete would ever bring the node back. */
static enum err look_for_free_pages(struct replica *r, struct rebuild_attempt *a)
{
	enum err e = row_estimate(mirror_source(r->kv), &a->bytes);

	a->defragments =
	    r->rebuild->is_short && a->source.bytes > 2 * a->bytes + space_marks(r->o.segment_bytes).full / 4;
	return e;
}

/* Not r->table: an image may have replaced the state, and the loop may not know yet. */
static enum err run_rebuild_look(struct replica *r, struct work *w)
{
	struct rebuild *b = r->rebuild;
	struct rebuild_attempt *a = &b->attempt;
	enum err e;

	(void)w;
	a->source = table_facts(mirror_source(r->kv));
	a->bytes = a->source.bytes;
	a->level = kv_meta(r->kv)->level;
	a->values = mirror_values_of(r->kv);
	if ((b->is_short || a->is_demanded) && !has_old_layout(a) &&
	    (e = look_for_free_pages(r, a)) != ERR_OK)
		return e;
	/* Now, or the state might get value files before the first batch. */
	if (is_rebuild_needed(a))
		b->mirror = mirror_begin(r->kv);
	return ERR_OK;
}

static enum err note_overrun(struct rebuild_attempt *a, enum err e)
{
	if (e != ERR_TOO_LARGE)
		return e;
	a->trouble = "writes come faster than they can be copied";
	return ERR_OK;
}

static enum err run_rebuild_read(struct replica *r, struct work *w)
{
	struct rebuild *b = r->rebuild;
	struct rebuild_attempt *a = &b->attempt;

	(void)w;
	return note_overrun(a, mirror_read(b->mirror, rebuild_slice_bytes(r), &a->batch, &a->more));
}

static enum err run_rebuild_end(struct replica *r, struct work *w)
{
	(void)w;
	mirror_end(r->rebuild->mirror);
	r->rebuild->mirror = NULL;
	return ERR_OK;
}

/* Only a commit writes the index of the last entries. */
static enum err read_last_batch(struct replica *r)
{
	struct rebuild *b = r->rebuild;
	enum err e;

	if ((e = write_behind_commit(r)) != ERR_OK)
		return e;
	return note_overrun(&b->attempt, mirror_read_last(b->mirror, &b->attempt.batch));
}

/* Nothing is applied between the last batch and the adoption. So the new table has everything that was durable in the
 * old one: the entries that the log no longer has, and the marks. */
static enum err run_rebuild_switch(struct replica *r, struct work *w)
{
	struct rebuild *b = r->rebuild;
	struct rebuild_attempt *a = &b->attempt;
	enum err e = read_last_batch(r);

	if (e != ERR_OK || a->trouble != NULL || !claim_target(a))
		return e;
	if ((e = mirror_link_values(b->mirror, &a->target)) != ERR_OK ||
	    (e = mirror_write(&a->target, buf_bytes(&a->batch))) != ERR_OK ||
	    (e = table_flush(a->target.table)) != ERR_OK) {
		a->trouble = err_text(e);
		return ERR_OK;
	}
	a->differs = !mirror_matches(b->mirror, &a->target);
	if (a->differs)
		return run_rebuild_end(r, w);
	/* This error ends the node, because either table may be in force now. */
	if ((e = tables_adopt(r->env.tables, a->target.table)) != ERR_OK)
		return e;
	mirror_switch(b->mirror, &a->target);
	a->switched = true;
	r->table_switches++;
	return run_rebuild_end(r, w);
}

/* ---- on the loop ---- */

/* Ends the attempt, and returns the table that is not in use; NULL if there is none. */
static struct table *clear_attempt(struct replica *r)
{
	struct rebuild_attempt *a = &r->rebuild->attempt;
	struct table *unused = a->target.table;

	if (a->switched) {
		unused = r->table;
		r->table = a->target.table;
	}
	mirror_target_fini(&a->target);
	buf_free(&a->batch);
	*a = (struct rebuild_attempt){ 0 };
	return unused;
}

static void leave_attempt(struct replica *r, enum rebuild_phase next)
{
	if (next == REBUILD_OVER) {
		r->rebuild->level = r->rebuild->attempt.level;
		r->rebuild->is_old = false;
		r->rebuild->pause_ms = PAUSE_LEAST_MS;
	}
	if (r->rebuild->attempt.is_left)
		maintenance_note_leftovers(r);
	maintenance_drop(r, clear_attempt(r));
	r->rebuild->done = r->rebuild->total = 0;
	r->rebuild->phase = next;
}

static void take_rebuild_work(struct replica *r, struct work *w)
{
	(void)w;
	r->rebuild->out--;
}

/* r->table changes here and not in rebuild_turn(). Entries that are taken over next are in the new table only, and a
 * checkpoint of the old one must not count for them. */
static void take_rebuild_switch(struct replica *r, struct work *w)
{
	struct rebuild *b = r->rebuild;

	take_rebuild_work(r, w);
	if (!b->attempt.switched)
		return;
	log_info("the state is rebuilt records=%" PRIu64 " took=%" PRId64 "ms switch=%" PRId64 "ms",
	    b->attempt.target.records, span_to_ms(instant_between(b->began, r->now)),
	    span_to_ms(instant_between(w->since, r->now)));
	metric_set(r->metrics->rebuild_pending, 0);
	b->is_demanded = false;
	leave_attempt(r, REBUILD_OVER);
	/* The log is not compacted until the new table has had a checkpoint. */
	maintenance_want(r, MAINTENANCE_CHECKPOINT, span_ms(0));
}

#define OF_REBUILD NULL, PART_STATE, "the rebuild of the state"
static const struct work_kind kinds[] = {
	[REBUILD_LOOKS] = { run_rebuild_look, take_rebuild_work, OF_REBUILD },
	[REBUILD_READS] = { run_rebuild_read, take_rebuild_work, OF_REBUILD },
	[REBUILD_WRITES] = { run_rebuild_write, take_rebuild_work, OF_REBUILD },
	[REBUILD_SWITCHES] = { run_rebuild_switch, take_rebuild_switch, OF_REBUILD },
	[REBUILD_ENDS] = { run_rebuild_end, take_rebuild_work, OF_REBUILD },
};
static const struct work_kind target_drop_kind = { run_rebuild_drop, take_rebuild_work, OF_REBUILD };

static void submit_rebuild(struct replica *r, enum rebuild_phase phase)
{
	struct rebuild *b = r->rebuild;

	b->phase = phase;
	b->out++;
	if (phase == REBUILD_WRITES)
		work_submit(r->image_lane, &kinds[phase], &b->step);
	else
		state_queue_submit(
		    r, STATE_BACKGROUND, &kinds[phase], phase == REBUILD_ENDS ? &b->end : &b->step);
}

static void fail_demand(struct rebuild *b, const char *why)
{
	if (b->is_demanded)
		b->failure = xstrdup(why);
	b->is_demanded = false;
}

static void postpone_rebuild(struct replica *r, const char *why)
{
	struct rebuild *b = r->rebuild;

	fail_demand(b, why);
	/* An attempt that was only demanded is not repeated, and delays no other. */
	if (b->is_old || b->is_short) {
		log_warnx(
		    "the rebuild of the state is postponed, so the state keeps its %s: %s retry=%" PRId64 "s",
		    b->is_old ? "slower layout" : "free pages", why, b->pause_ms / 1000);
		b->at = instant_add(r->now, span_ms(b->pause_ms));
		b->pause_ms = 2 * b->pause_ms < PAUSE_MOST_MS ? 2 * b->pause_ms : PAUSE_MOST_MS;
	}
	submit_rebuild(r, REBUILD_ENDS);
	b->out++;
	work_submit(r->image_lane, &target_drop_kind, &b->drop);
}

/* A node stays well above "full" after these bytes and a file of the new table's log. One that is short of space only keeps its
 * mark, and one that is full has nothing to lose but its ballast. */
static uint64_t space_for_rebuild(const struct replica *r, uint64_t bytes)
{
	const struct rebuild_attempt *a = &r->rebuild->attempt;
	const struct space_view *s = space_of(r);
	const uint64_t checkpoint = space_checkpoint_bytes(r->o.segment_bytes);

	if (a->defragments && r->rebuild->is_short)
		return bytes + MIN(a->bytes / 4, UNWRITTEN_BYTES) +
		       (s->left == RAFT_SPACE_ENOUGH ? s->marks.full : 0);
	return bytes + MIN(a->bytes + checkpoint, UNWRITTEN_BYTES) + checkpoint + s->marks.again;
}

/* Postpones the rebuild unless there is space for this many bytes. */
static bool check_rebuild_space(struct replica *r, uint64_t bytes)
{
	const struct space_view *s = space_of(r);
	uint64_t needed = space_for_rebuild(r, bytes);
	char *why;

	if (s->left <= (r->rebuild->attempt.defragments ? RAFT_SPACE_SHORT : RAFT_SPACE_ENOUGH) &&
	    s->seen.free >= needed)
		return true;
	why = xasprintf(
	    "the filesystem has too little space free=%" PRIu64 " needed=%" PRIu64, s->seen.free, needed);
	postpone_rebuild(r, why);
	free(why);
	return false;
}

static const char *describe_rebuild(const struct rebuild_attempt *a)
{
	if (a->defragments)
		return "to free the pages of deleted keys";
	if (!has_old_layout(a))
		return "for a purge";
	return a->source.counted ? "to move its values into files" : "to count keys without a scan";
}

static void begin_rebuild(struct replica *r)
{
	struct rebuild *b = r->rebuild;

	b->is_old = has_old_layout(&b->attempt);
	metric_set(r->metrics->rebuild_pending, b->is_old);
	if (!is_rebuild_needed(&b->attempt)) {
		leave_attempt(r, REBUILD_OVER);
	} else if (check_rebuild_space(r, b->attempt.bytes)) {
		log_info("this node now rebuilds the state, %s bytes=%" PRIu64, describe_rebuild(&b->attempt),
		    b->attempt.source.bytes);
		b->began = b->told = r->now;
		b->total = b->attempt.bytes;
		submit_rebuild(r, REBUILD_READS);
	}
}

static void note_batch_written(struct replica *r)
{
	struct rebuild *b = r->rebuild;

	metric_add(r->metrics->rebuild_bytes_total, b->attempt.batch.size);
	space_written(r, b->attempt.batch.size);
	b->done += b->attempt.batch.size;
	if (!instant_passed(instant_add(b->told, span_ms(PROGRESS_MS)), r->now))
		return;
	b->told = r->now;
	log_info("still rebuilding the state records=%" PRIu64, b->attempt.target.records);
}

/* A small batch was written quickly, so few changes have come since. The first round is slow whatever its size. */
static bool is_target_close(const struct replica *r, const struct rebuild_attempt *a)
{
	return a->rounds >= CATCH_UP_ROUNDS_MAX || (a->rounds > 1 && a->batch.size <= rebuild_slice_bytes(r));
}

/* The work of this phase is done. */
static void continue_rebuild(struct replica *r)
{
	struct rebuild *b = r->rebuild;
	const struct rebuild_attempt *a = &b->attempt;

	if (b->phase == REBUILD_ENDS) {
		leave_attempt(r, REBUILD_WAITS);
	} else if (a->trouble != NULL) {
		postpone_rebuild(r, a->trouble);
	} else if (a->differs) {
		log_errorx(
		    "cannot rebuild the state: its records do not match its hash; replace this node's data");
		fail_demand(b, "its records do not match its hash");
		b->at = INSTANT_NEVER;
		leave_attempt(r, REBUILD_OVER);
	} else if (b->phase == REBUILD_LOOKS) {
		begin_rebuild(r);
	} else if (b->phase == REBUILD_WRITES) {
		note_batch_written(r);
		submit_rebuild(r, is_target_close(r, a) ? REBUILD_SWITCHES : REBUILD_READS);
	} else if (check_rebuild_space(r, a->batch.size)) {
		submit_rebuild(r, REBUILD_WRITES);
	}
}

/* A quarantined state is about to be replaced. */
static bool is_short_of_space(const struct replica *r)
{
	return !space_has_plenty(r) && r->quarantined == NULL;
}

static void await_attempt(struct replica *r, bool receives)
{
	struct rebuild *b = r->rebuild;

	if (!b->is_demanded && !instant_passed(b->at, r->now))
		return;
	b->at = instant_add(r->now, span_ms(receives ? PAUSE_LEAST_MS : SHORT_LOOK_MS));
	if (receives)
		return;
	b->is_short = is_short_of_space(r);
	b->attempt.is_demanded = b->is_demanded;
	b->looked_index = r->meta.applied_index;
	submit_rebuild(r, REBUILD_LOOKS);
}

static bool may_have_free_pages(const struct replica *r)
{
	const struct rebuild *b = r->rebuild;

	return is_short_of_space(r) && (!b->is_short || b->looked_index != r->meta.applied_index) &&
	       instant_passed(b->at, r->now);
}

static bool is_copying_state(const struct rebuild *b)
{
	return b->phase == REBUILD_READS || b->phase == REBUILD_WRITES || b->phase == REBUILD_SWITCHES;
}

/* An image ends the attempt even while a step is out: the state lane must end the mirror before it gets to the image.
 * So does the end of the reserve, because that step may be stuck behind a write that waits for space. */
void rebuild_turn(struct replica *r, bool receives)
{
	struct rebuild *b = r->rebuild;

	if (b->phase == REBUILD_OVER && b->level < FEATURE_LEVEL_VALUE_FILES &&
	    r->meta.level >= FEATURE_LEVEL_VALUE_FILES && table_value_files(r->table) != NULL) {
		b->phase = REBUILD_WAITS;
		b->is_old = true;
		b->at = r->now;
	}
	if (b->phase == REBUILD_OVER && (b->is_demanded || may_have_free_pages(r)))
		b->phase = REBUILD_WAITS;
	if (b->phase == REBUILD_OVER)
		return;
	if (b->phase == REBUILD_WAITS)
		await_attempt(r, receives);
	else if (receives && b->phase != REBUILD_ENDS)
		postpone_rebuild(r, "an image of the state is arriving");
	else if (b->out == 0)
		continue_rebuild(r);
	else if (space_of(r)->left == RAFT_SPACE_NONE && is_copying_state(b) && claim_target(&b->attempt))
		postpone_rebuild(r, "the filesystem has too little space");
}

struct instant rebuild_deadline(const struct replica *r)
{
	return r->rebuild->phase == REBUILD_WAITS ? r->rebuild->at : INSTANT_NEVER;
}

void rebuild_demand(struct replica *r, bool is_demanded)
{
	r->rebuild->is_demanded = is_demanded;
	free(r->rebuild->failure);
	r->rebuild->failure = NULL;
}

struct rebuild_view rebuild_view(const struct replica *r)
{
	const struct rebuild *b = r->rebuild;

	return (struct rebuild_view){ b->done, MAX(b->done, b->total), b->failure };
}

bool rebuild_is_pending(const struct replica *r)
{
	return r->rebuild->is_old;
}

bool rebuild_is_switching(const struct replica *r)
{
	return r->rebuild->phase == REBUILD_SWITCHES;
}

void rebuild_init(struct replica *r)
{
	r->rebuild = xcalloc(1, sizeof(*r->rebuild));
}

void rebuild_start(struct replica *r)
{
	bool pending = !table_facts(r->table).counted || kv_lacks_value_files(r->kv);

	r->rebuild->level = r->meta.level;
	r->rebuild->phase = pending ? REBUILD_WAITS : REBUILD_OVER;
	r->rebuild->is_old = pending;
	r->rebuild->at = r->now;
	r->rebuild->pause_ms = PAUSE_LEAST_MS;
	metric_set(r->metrics->rebuild_pending, pending);
}

void rebuild_fini(struct replica *r)
{
	mirror_end(r->rebuild->mirror);
	/* Not dropped: after a failed adoption it may be in force. If it is not, the next start removes it. */
	tables_close(r->env.tables, clear_attempt(r));
	free(r->rebuild->failure);
	free(r->rebuild);
}
