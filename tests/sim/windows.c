#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "tests/sim/sim_disk.h"
#include "tests/sim/stub_laws.h"
#include "tests/sim/universe.h"
#include "tests/sim/version_laws.h"
#include "worker/replica/base/context.h"
#include "worker/kv/history/window.h"
#include "worker/kv/state.h"
#include "worker/replica/state/window_saver.h"

/* A window may need twice the bytes of its keys and old values, because its blocks have unused ends. In addition it may need
 * this much for each change, and this much once. */
#define CHANGE_BYTES 192
#define SPARE_BYTES 256
#define SEGMENT_BYTES 1024 /* the memory of a segment, which may have a single revision */
#define PROBE_ENTRIES 200

/* ---- how long it is ---- */

/* Without entries, a node continues the log time by its own clock, which may be fast. */
static bool is_aged(const struct node *n, const struct model_point *dropped, const struct model_point *now)
{
	int64_t idle_ms = span_to_ms(instant_between(n->window.index_since, n->universe->now));

	return (int64_t)(now->time_ms - dropped->time_ms) + idle_ms + idle_ms / 20 + 1 >=
	       span_to_ms(n->universe->plan.window_age[n->number]);
}

static bool is_crowded_out(
    const struct node *n, const struct model_point *dropped, const struct model_point *now)
{
	const struct model_point *before = dropped - 1;

	return 2 * (now->replaced_bytes - before->replaced_bytes) +
		   (now->changes - before->changes) * CHANGE_BYTES + SPARE_BYTES >
	       n->universe->plan.window_memory[n->number];
}

/* The archive gives way a segment at a time, so all that it had counts. */
static bool is_archive_crowded_out(const struct node *n, const struct model_point *now)
{
	const struct model_point *was = model_at_revision(&n->universe->model, n->window.floor);

	return 2 * (now->replaced_bytes - was->replaced_bytes) +
		   (now->changes - was->changes) * CHANGE_BYTES +
		   (n->window.archived - n->window.floor) * SEGMENT_BYTES / 4 + SEGMENT_BYTES >
	       n->universe->plan.window_memory[n->number];
}

static void check_floor(struct node *n, uint64_t floor)
{
	struct universe *u = n->universe;
	const struct model_point *now = model_at_index(&u->model, kv_meta(n->replica->kv)->applied_index);
	const struct model_point *dropped = model_at_revision(&u->model, floor), *in_memory;
	bool was_archived = floor <= n->window.archived;

	if (dropped == NULL || dropped > now || floor < now->counted_from)
		universe_fail(u, "n%d has the impossible floor %" PRIu64, n->number + 1, floor);
	in_memory =
	    model_at_revision(&u->model, MAX(floor, window_extent(n->replica->kv->window).recent_base));
	if ((n->tables.has_files
		    ? now->replaced_row_bytes - in_memory->replaced_row_bytes
		    : now->replaced_bytes - in_memory->replaced_bytes) > u->plan.window_memory[n->number])
		universe_fail(u, "n%d has a window that exceeds its memory", n->number + 1);
	if (floor <= MAX(n->window.floor, n->window.has_fetched ? 0 : n->window.image_revision) ||
	    floor <= MAX(now->compacted, now->counted_from) || kv_quarantined(n->replica->kv) != NULL)
		return;
	if (is_aged(n, dropped, now)) {
		u->deeds.cases[CASE_DROP_AGE]++;
	} else if (was_archived && n->window.archive_bytes > node_layout(n)->window_disk) {
		u->deeds.cases[CASE_DROP_DISK]++;
	} else if (is_crowded_out(n, dropped, now) || (was_archived && is_archive_crowded_out(n, now))) {
		u->deeds.cases[CASE_DROP_MEMORY]++;
	} else if (value_damage_explains_floor(n, floor)) {
		u->deeds.cases[CASE_DROP_DAMAGE]++;
	} else if (was_archived && (n->window.harmed || n->window.was_harmed)) {
		u->deeds.cases[CASE_DROP_ARCHIVE]++;
	} else {
		universe_fail(u, "n%d raises its floor from %" PRIu64 " to %" PRIu64 " without a reason",
		    n->number + 1, n->window.floor, floor);
	}
}

void windows_note_archive(struct node *n)
{
	struct window_extent extent;

	if (n->replica == NULL || n->replica->kv == NULL)
		return;
	extent = window_extent(kv_window(n->replica->kv));
	if (extent.archive_bytes > 0)
		n->window.archived = extent.recent_base;
}

void windows_look(struct node *n)
{
	struct window_watch *w = &n->window;
	uint64_t floor = kv_floor(n->replica->kv), index = kv_meta(n->replica->kv)->applied_index;
	struct window_extent extent = window_extent(kv_window(n->replica->kv));

	if (extent.bytes > n->universe->plan.window_memory[n->number])
		universe_fail(n->universe, "n%d has a window that exceeds its memory", n->number + 1);
	windows_note_archive(n);
	if (extent.base < floor)
		n->universe->watchable_floor = MAX(n->universe->watchable_floor, floor);
	if (floor < w->floor)
		w->lowered = n->universe->now;
	if (floor != w->floor || index != w->index)
		check_floor(n, floor);
	/* After the check: a fetch may have begun before the first look at an image's floor. */
	w->has_fetched |= n->replica->kv != w->outgoing && n->replica->kv->backfill != NULL;
	w->archived = extent.archive_bytes > 0 ? extent.recent_base : 0;
	w->archive_bytes = extent.archive_bytes;
	if (index != w->index)
		w->index_since = n->universe->now;
	w->floor = floor;
	w->index = index;
}

/* ---- what it answers ---- */

static bool is_due_to_damage(const struct node *n, enum err e)
{
	return (e == ERR_DAMAGED || e == ERR_IO) && sim_disk_spot_was_read(n->disk);
}

static void read_stubs_of(struct node *n, uint64_t revision)
{
	struct kv *kv = n->replica->kv;
	struct reader changes = reader_of(window_at(kv->window, revision).changes);
	struct window_change c;

	/* Nobody reads what the revision of the floor has replaced, so that may be gone. */
	while (revision > kv_floor(kv) && changes.left > 0 && window_change_get(&changes, &c)) {
		enum err e;

		if (c.kind == WINDOW_LOCK || !row_is_stub(c.old_record))
			continue;
		n->universe->deeds.cases[CASE_STUB_IN_WINDOW]++;
		if (!stub_laws_is_listed(&kv->values.ledger, c.old_record))
			universe_fail(n->universe,
			    "n%d has dropped a value that revision %" PRIu64 " of its window replaced",
			    n->number + 1, revision);
		if ((e = values_load(&kv->values, c.key, &c.old_record)) != ERR_OK && !is_due_to_damage(n, e))
			universe_fail(n->universe,
			    "n%d cannot read a value that revision %" PRIu64 " replaced: %s", n->number + 1,
			    revision, err_text(e));
	}
}

void windows_read_stubs(struct node *n, uint64_t revisions)
{
	struct window_extent extent = window_extent(kv_window(n->replica->kv));

	if (node_dies(n) || lanes_error(n->replica) != ERR_OK)
		return;
	for (uint64_t i = 0; i < MIN(revisions, extent.newest - extent.base); i++)
		read_stubs_of(n, extent.base + 1 + i);
}

/* Lists the registers and the transactions' keys, and counts the latter. */
static void put_probe(uint64_t revision, struct buf *txn)
{
	struct kv_step s = {
		.kind = STEP_RANGE, .key = bytes_text("r/"), .flags = KV_REVISION, .revision = revision
	};
	struct buf steps = { 0 };

	kv_step_put(&steps, &s);
	s.key = bytes_text(TXNS_PREFIX);
	kv_step_put(&steps, &s);
	s.kind = STEP_COUNT;
	kv_step_put(&steps, &s);
	kv_txn_put(txn, &(struct kv_txn){ .steps = buf_bytes(&steps) });
	buf_free(&steps);
}

static void probe_at(struct node *n, uint64_t revision)
{
	struct buf txn = { 0 }, result = { 0 };
	struct reader reader;
	struct kv_result r;
	uint64_t floor;
	enum err e;

	put_probe(revision, &txn);
	n->universe->deeds.cases[CASE_PROBE_ARCHIVE] +=
	    revision >= n->window.floor && revision < n->window.archived;
	e = kv_read(n->replica->kv, CALLER_NODE, buf_bytes(&txn), &result);
	reader = reader_of(buf_bytes(&result));
	if (is_due_to_damage(n, e))
		goto out;
	windows_look(n);
	floor = n->window.floor;
	if (e != ERR_OK || !kv_result_get(&reader, &r))
		universe_fail(
		    n->universe, "n%d cannot read %" PRIu64 ": %s", n->number + 1, revision, err_text(e));
	if (revision < floor ? r.error != ERR_COMPACTED || r.present != floor : r.error != ERR_OK)
		universe_fail(n->universe,
		    "n%d has the floor %" PRIu64 " and reads %" PRIu64 " with %s (%" PRIu64 ")",
		    n->number + 1, floor, revision, err_name((enum err)r.error), r.present);
	results_check_read(n->universe, n, buf_bytes(&txn), buf_bytes(&result));
out:
	buf_free(&txn);
	buf_free(&result);
}

static void probe_time(struct node *n, uint64_t revision)
{
	const struct window *w = kv_window(n->replica->kv);
	uint64_t wall_ms = window_wall_ms(w, revision), found = window_revision_at(w, wall_ms);
	struct kv_command c;
	struct reader entry;

	if (wall_ms == 0 || window_extent(w).base > revision)
		return;
	entry = reader_of(blob_bytes(model_at_revision(&n->universe->model, revision)->entry));
	if (!kv_command_get(&entry, &c) || (c.flags & KV_WALL_TIME) == 0 || wall_ms < c.wall_ms ||
	    wall_ms > c.wall_ms + WINDOW_CLOCK_SLACK_MS || (found != 0 && found < revision))
		universe_fail(
		    n->universe, "n%d has a wrong time for revision %" PRIu64, n->number + 1, revision);
	n->universe->deeds.cases[CASE_PROBE_TIME]++;
}

static void probe(struct node *n)
{
	const struct kv_meta *meta = kv_meta(n->replica->kv);

	n->window.probed = meta->applied_index;
	if (meta->level < FEATURE_LEVEL_REVISIONS || node_dies(n) || lanes_error(n->replica) != ERR_OK ||
	    n->window.descriptors.disk != NULL)
		return;
	windows_read_stubs(n, PROBE_ENTRIES);
	probe_time(n, n->window.floor + meta->applied_index % (meta->revision - n->window.floor + 1));
	windows_look(n);
	probe_at(n, n->window.floor);
	probe_at(n, dice_between(&n->dice, n->window.floor, meta->revision));
	if (n->window.floor > 1)
		probe_at(n, n->window.floor - 1);
	version_laws_probe(n);
	n->universe->deeds.cases[CASE_PROBE]++;
}

void windows_run_short(struct node *n, struct span length)
{
	n->window.short_until = instant_add(n->universe->now, length);
	few_descriptors_begin(&n->window.descriptors, n->disk);
}

bool windows_explain_end(struct node *n)
{
	return n->replica != NULL && lanes_error(n->replica) == ERR_NO_RESOURCES &&
	       window_saver_is_behind(n->replica);
}

static void note_harm(struct node *n)
{
	struct window_watch *w = &n->window;

	/* The node survives a failed call only if it was one for the window's files. */
	w->harmed = w->harmed || (sim_disk_failed(n->disk) && lanes_error(n->replica) == ERR_OK);
	if (instant_passed(w->short_until, n->universe->now))
		few_descriptors_end(&w->descriptors);
}

void windows_on_work(struct node *n)
{
	uint64_t floor = n->window.floor;

	if (node_dies(n) || founders_is_apart(n))
		return;
	note_harm(n);
	/* An entry that has failed is applied in part. The node stops, and nobody sees that state. */
	if (lanes_error(n->replica) != ERR_OK && sim_disk_failed(n->disk))
		return;
	windows_look(n);
	n->universe->deeds.cases[CASE_BACKFILL] += n->window.has_fetched && n->window.floor < floor;
	if (n->window.index >= n->window.probed + PROBE_ENTRIES || n->window.floor < floor)
		probe(n);
}

/* ---- from one life to the next ---- */

static void check_file(void *arg, const char *name)
{
	struct node *n = arg;

	/* A segment that was being written is never read. A fetched one is judged by what it answers. */
	if (strstr(name, ".new") != NULL || (n->window.has_fetched && strstr(name, ".segment") != NULL))
		return;
	if (strtoull(name, NULL, 16) < n->window.image_revision)
		universe_fail(n->universe,
		    "n%d still has the window file %s from before its image of revision %" PRIu64,
		    n->number + 1, name, n->window.image_revision);
}

void windows_on_image(struct node *n, uint64_t revision)
{
	n->window.image_revision = revision;
	n->window.has_fetched = false;
	n->window.outgoing = n->replica != NULL ? n->replica->kv : NULL;
}

void windows_before_start(struct node *n)
{
	struct kv *kv;

	if (n->losing)
		n->window.image_revision = 0;
	if (n->window.image_revision == 0 || kv_open(&kv, sim_tables_look(&n->tables)) != ERR_OK)
		return;
	/* While nothing is applied to an image, the start removes the files. */
	if (!kv_is_image(kv))
		n->disk->ops->list(n->disk, SIM_DISK_WINDOW, check_file, n);
	kv_close(kv);
}

static void count_start(const struct node *n, uint64_t floor, uint64_t revision)
{
	uint64_t *cases = n->universe->deeds.cases;

	if (kv_quarantined(n->replica->kv) != NULL)
		cases[CASE_START_QUARANTINED]++;
	else if (!n->window.harmed)
		cases[CASE_START_WHOLE] += floor < revision;
	else if (floor > n->window.floor)
		cases[floor < revision ? CASE_START_SHORTER : CASE_START_EMPTY]++;
}

void windows_on_start(struct node *n)
{
	struct window_watch *w = &n->window;
	uint64_t floor = kv_floor(n->replica->kv);

	w->outgoing = NULL;
	w->opened = w->index_since = n->universe->now;
	w->opened_revision = kv_meta(n->replica->kv)->revision;
	count_start(n, floor, w->opened_revision);
	if (w->harmed)
		w->floor = floor;
	w->was_harmed = w->was_harmed || w->harmed;
	w->harmed = node_is_filled(n);
	windows_look(n);
	windows_read_stubs(n, UINT64_MAX);
	probe(n);
}

void windows_on_crash(struct node *n, bool power)
{
	(void)power;
	/* A turn that died before its commit may have removed files already. */
	if (node_up(n))
		n->window.floor = kv_floor(n->replica->kv);
	/* It may also have given them all up, after a call that failed. */
	if (node_up(n) && sim_disk_failed(n->disk) && window_saver_is_paused(n->replica))
		n->window.harmed = true;
	few_descriptors_end(&n->window.descriptors);
}
