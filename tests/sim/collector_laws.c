#include "tests/sim/collector_laws.h"

#include <inttypes.h>
#include <stdlib.h>

#include "tests/sim/sim_disk.h"
#include "tests/sim/state_dirs.h"
#include "tests/sim/universe.h"
#include "worker/kv/values/collector.h"
#include "worker/kv/image/image_scan.h"
#include "worker/kv/state.h"
#include "worker/replica/base/context.h"

/* The bound on garbage: a share of the live bytes, and some files. */
#define GARBAGE_PERCENT 55
#define SPARE_FILES 2
/* A file that was dropped too early has values of the oldest revisions. */
#define OLDEST_REVISIONS 4
#define CALM_LOOK span_ms(100)

static bool is_emptied(const struct values *v, const struct ledger_file *f)
{
	return f->now.live == 0 && f->number != v->head;
}

/* Not kv_floor(): until a purge, the window keeps what the revision of a compaction has replaced. */
static uint64_t base_of(const struct kv *kv)
{
	return window_floor(kv->window);
}

/* ---- steps ---- */

/* Adds up the files that a window with this base would keep. The ledger from before the step has those that it dropped. */
static uint64_t bytes_kept_after(const struct kv *kv, const struct ledger *before, uint64_t base)
{
	const struct values *v = &kv->values;
	uint64_t bytes = 0;

	for (size_t i = 0; i < before->count; i++) {
		const struct ledger_file *was = &before->files[i],
					 *now = ledger_find(&v->ledger, was->number);

		/* That of an abandoned or a running backfill. No revision needs it, so an empty window cannot give it up. */
		if ((now == NULL || kv->backfill != NULL) && base == kv->meta.revision &&
		    was->now.replaced == base + 1)
			continue;
		if (was->now.replaced > base && (now == NULL || is_emptied(v, now)))
			bytes += was->now.size;
	}
	return bytes;
}

static void check_window_disk(struct node *n, const struct collector_limits *limits,
    const struct ledger *before, struct window_extent was)
{
	struct universe *u = n->universe;
	const struct kv *kv = n->replica->kv;
	uint64_t base = base_of(kv), allowed = node_layout(n)->window_disk;
	/* The node learns late that there is space again. */
	bool is_short = limits->retired_bytes == 0 && n->full_until.ns > n->window.opened.ns;

	if (is_short)
		allowed = 0;
	if (bytes_kept_after(kv, before, base) + window_extent(kv->window).archive_bytes > allowed)
		universe_fail(u, "n%d keeps more than %" PRIu64 " bytes of files for its window",
		    n->number + 1, allowed);
	if (window_extent(kv->window).base == was.base)
		return;
	if (bytes_kept_after(kv, before, base - 1) + (base <= was.recent_base ? was.archive_bytes : 0) <=
	    allowed)
		universe_fail(u,
		    "n%d raises its floor from %" PRIu64 " to %" PRIu64 " for value files that fit",
		    n->number + 1, n->window.floor, base);
	u->deeds.cases[is_short ? CASE_DROP_SHORT_DISK : CASE_DROP_DISK]++;
	n->window.floor = kv_floor(kv);
}

/* A scan has mostly read such values already, so its result would seldom show this. */
static void check_scan_files(struct node *n, const struct ledger *before)
{
	const struct kv *kv = n->replica->kv;

	for (size_t i = 0; kv->scan != NULL && i < before->count; i++) {
		const struct ledger_file *was = &before->files[i];

		if (was->number <= n->scan_last_file && was->now.replaced > n->scan_revision &&
		    ledger_find(&kv->values.ledger, was->number) == NULL)
			universe_fail(n->universe,
			    "n%d drops value file %" PRIu64 ", which its scan as of %" PRIu64 " may need",
			    n->number + 1, was->number, n->scan_revision);
	}
}

static bool has_passed_file(const struct kv *kv)
{
	const struct ledger *l = &kv->values.ledger;

	for (size_t i = 0; i < l->count; i++)
		if (is_emptied(&kv->values, &l->files[i]) && l->files[i].now.replaced <= base_of(kv))
			return true;
	return false;
}

static void count_step(
    struct node *n, const struct collector_limits *limits, const struct collector_progress *p)
{
	uint64_t *cases = n->universe->deeds.cases;

	cases[CASE_VALUE_KEPT_BY_SCAN] += n->replica->kv->scan != NULL && has_passed_file(n->replica->kv);
	if (p->moved_bytes == 0)
		return;
	cases[CASE_VALUE_MOVE]++;
	cases[CASE_VALUE_MOVE_SCAN] += n->replica->kv->scan != NULL;
	cases[CASE_VALUE_MOVE_PRESSED] += limits->pressed;
}

/* The linker sends the replicas' calls here. */
/* NOLINTNEXTLINE(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names */
__typeof__(collector_step) __real_collector_step, __wrap_collector_step;

/* NOLINTNEXTLINE(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's name */
enum err __wrap_collector_step(struct kv *kv, const struct collector_limits *limits, struct buf *removable,
    struct collector_progress *out)
{
	const int speaker = universe_running->story.speaker;
	struct node *n = speaker != NOBODY ? &universe_running->nodes[speaker] : NULL; /* else a standby */
	struct ledger before = kv->values.ledger;
	struct window_extent was = window_extent(kv->window);
	struct prefetch *prefetch = kv->values.prefetch;
	enum err e;

	if (n == NULL || node_dies(n) || (before.count == 0 && was.archive_bytes == 0))
		return __real_collector_step(kv, limits, removable, out);
	before.files = xcalloc(before.count + 1, sizeof(*before.files));
	for (size_t i = 0; i < before.count; i++)
		before.files[i] = kv->values.ledger.files[i];
	windows_look(n);
	if ((e = __real_collector_step(kv, limits, removable, out)) == ERR_OK && kv->collector != NULL) {
		check_window_disk(n, limits, &before, was);
		check_scan_files(n, &before);
		count_step(n, limits, out);
		/* The judge's own reads must not be ordered for later. */
		kv->values.prefetch = NULL;
		if (out->changed)
			windows_read_stubs(n, OLDEST_REVISIONS);
		kv->values.prefetch = prefetch;
	}
	free(before.files);
	return e;
}

/* NOLINTNEXTLINE(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names */
__typeof__(image_scan_begin) __real_image_scan_begin, __wrap_image_scan_begin;

/* NOLINTNEXTLINE(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's name */
enum err __wrap_image_scan_begin(
    struct image_scan **out, struct kv *kv, struct table *aside, uint64_t cluster)
{
	struct node *n = &universe_running->nodes[universe_running->story.speaker];

	n->scan_revision = kv->meta.revision;
	n->scan_last_file = kv->values.ledger.head.last;
	return __real_image_scan_begin(out, kv, aside, cluster);
}

/* ---- after the faults ---- */

/* The head cannot be emptied, so its garbage does not count. */
static bool is_garbage_bounded(const struct values *v)
{
	uint64_t live = 0, garbage = 0;

	for (size_t i = 0; i < v->ledger.count; i++) {
		const struct ledger_file *f = &v->ledger.files[i];

		live += f->now.live;
		garbage += is_emptied(v, f) || f->number == v->head ? 0 : f->now.size - f->now.live;
	}
	return garbage <= live * GARBAGE_PERCENT / 100 + SPARE_FILES * values_file_bytes(v);
}

/* Returns what is not in order, or NULL. */
static const char *find_unrest(struct node *n)
{
	const struct kv *kv = n->replica->kv;

	if (!n->tables.has_files)
		return NULL;
	if (!is_garbage_bounded(&kv->values))
		return "has too much garbage";
	if (has_passed_file(kv))
		return "keeps a value file that its window has passed";
	if (state_dirs_count_files(n->disk, n->tables.state) != kv->values.ledger.count)
		return "has a value file that its ledger lacks";
	/* A rebuild has a directory of its own. One that could not be removed stays until the next start. */
	if (state_dirs_count(n->disk) != 1 && kv->mirror == NULL && !sim_disk_failed(n->disk))
		return "has the directory of another state";
	return NULL;
}

bool collector_laws_are_met(struct universe *u)
{
	bool met = true;

	for (int i = 0; i < u->plan.nodes; i++) {
		struct node *n = &u->nodes[i];
		const char *unrest;

		if (!laws_member(u, n) || n->calm_at.ns == INSTANT_NEVER.ns)
			continue;
		if (!node_up(n) || !instant_passed(n->calm_at, u->now)) {
			met = false;
		} else if ((unrest = find_unrest(n)) == NULL) {
			windows_read_stubs(n, UINT64_MAX);
			u->deeds.cases[CASE_VALUE_CALM] += n->replica->kv->values.ledger.count > 0;
			n->calm_at = INSTANT_NEVER;
		} else {
			story_tell(u, i, "still %s", unrest);
			n->calm_at = instant_add(u->now, CALM_LOOK);
			met = false;
		}
	}
	return met;
}
