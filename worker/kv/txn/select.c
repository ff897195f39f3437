#include "worker/kv/txn/select.h"

#include <stdlib.h>

#include "common/threshold.h"
#include "worker/kv/txn/slice.h"
#include "worker/kv/txn/txn_walk.h"

/*
 * An order other than that of the keys is a merge sort. The scan collects candidates, and sorts them into *runs* whenever it pauses
 * or has many. A run keeps only as many as the limit can use. When all runs have twice that, a *trim* merges them into one. The last
 * merge reads the rows again, so that only the values of the result are loaded.
 */
#define RUN_BYTES threshold((size_t)1024 * 1024, 256)
#define WORK_OF_SORTING 300 /* for each candidate */
#define WORK_OF_COMPARISON 15

enum select_phase { SELECT_COUNTS, SELECT_SCANS, SELECT_MERGES };

struct select_place {
	enum select_phase phase;
	uint64_t appended; /* records in the result; `count` is that of the whole range */
	uint64_t kept; /* records in the runs */
	uint64_t trimmed,
	    trimmed_bytes; /* the records that an unfinished trim has put at the end of the spill */
};

/* The part of a run that is not merged yet, as offsets in the spill. */
struct sorted_run {
	size_t at, end;
};

/* One STEP_SELECT that is being run. */
struct selecting {
	struct run *run;
	const struct kv_step *step;
	struct kv_selection selection;
	struct kv_step_result *result;
	struct select_place place;
	struct buf unsorted; /* records; with values only if those decide the order */
	struct spill *spill; /* the records of the runs */
	struct buf runs; /* struct sorted_run, in the order of the scan */
	enum err e;
};

bool selection_is_valid(struct bytes encoded)
{
	struct reader r = reader_of(encoded);
	struct kv_selection s;

	kv_selection_get(&r, &s);
	return reader_done(&r) && s.order <= ORDER_VALUE && s.descending <= 1 && s.count_only <= 1;
}

/* False: the limit is reached, or there is an error. */
static bool append_selected(struct selecting *w, struct bytes key, struct bytes row)
{
	struct run *r = w->run;
	const size_t before = run_result_bytes(r);

	if (w->step->limit > 0 && w->place.appended == w->step->limit) {
		w->result->more = 1;
		return false;
	}
	w->place.appended++;
	w->e = slice_tell(r, key, row, (w->step->flags & KV_KEYS_ONLY) != 0);
	budget_exempt_large(&r->budget, r->kv, run_result_bytes(r) - before);
	if (w->e == ERR_OK)
		w->e = budget_check_result(&r->budget, r->kv, r->out->size - r->out_start);
	return w->e == ERR_OK;
}

/* --- merges --- */

/* The first record of a run. */
struct run_head {
	struct kv_record record; /* borrows from the spill */
	struct bytes encoded; /* likewise */
	uint64_t number; /* by which it is ordered, before its value */
};

static struct run_head read_run_head(const struct selecting *w, struct sorted_run run)
{
	struct reader reader = reader_of(bytes_of(w->spill->bytes->data + run.at, run.end - run.at));
	struct run_head head = { 0 };

	kv_record_get(&reader, &head.record);
	head.encoded = bytes_of(w->spill->bytes->data + run.at, run.end - run.at - reader.left);
	head.number = kv_selection_rank(&w->selection, &head.record);
	return head;
}

static bool precedes_head(const struct selecting *w, const struct run_head *a, const struct run_head *b)
{
	int order = (a->number > b->number) - (a->number < b->number);

	if (order == 0)
		order = bytes_compare(a->record.value, b->record.value);
	return w->selection.descending ? order > 0 : order < 0;
}

/* Of equal records, that of the earliest run is next. Returns `count` if all runs are used up. */
static size_t find_next_run(const struct selecting *w, const struct run_head *heads, size_t count)
{
	const struct sorted_run *runs = (const struct sorted_run *)w->runs.data;
	size_t next = count;

	for (size_t i = 0; i < count; i++)
		if (runs[i].at < runs[i].end && (next == count || precedes_head(w, &heads[i], &heads[next])))
			next = i;
	w->run->view->work += WORK_OF_COMPARISON * count;
	return next;
}

static bool append_merged(struct selecting *w, const struct run_head *head)
{
	struct bytes key = head->record.key, row;

	w->e = view_get(w->run->view, TABLE_KEYS, key, &row);
	/* The scan has seen that key. */
	if (w->e == ERR_NOT_FOUND)
		w->e = slice_has_missed(w->run) ? ERR_BUSY : ERR_DAMAGED;
	return w->e == ERR_OK && append_selected(w, key, row);
}

/* Takes records from the runs in their order, until `take` returns false. True: the slice is over before that. */
static bool merge_runs(struct selecting *w, bool (*take)(struct selecting *w, const struct run_head *head))
{
	struct sorted_run *runs = (struct sorted_run *)w->runs.data;
	size_t count = w->runs.size / sizeof(*runs), next = 0;
	struct run_head *heads = xcalloc(count + 1, sizeof(*heads));
	bool pauses = false;

	for (size_t i = 0; i < count; i++)
		heads[i] = read_run_head(w, runs[i]);
	while (!pauses && (next = find_next_run(w, heads, count)) < count && take(w, &heads[next])) {
		runs[next].at += heads[next].encoded.size;
		heads[next] = read_run_head(w, runs[next]);
		pauses = slice_is_over(w->run);
	}
	free(heads);
	return pauses;
}

/* The heads borrow from the spill, so that must not grow yet. */
static bool keep_merged(struct selecting *w, const struct run_head *head)
{
	if (w->place.trimmed > w->step->limit)
		return false;
	w->place.trimmed++;
	buf_append(&w->unsorted, head->encoded);
	w->run->view->work += SLICE_WORK_OF_BYTE * head->encoded.size;
	return true;
}

/* Waiting for twice the limit keeps the cost of all trims in proportion to the candidates. False: the slice is over before the trim. */
static bool trim_runs(struct selecting *w)
{
	struct buf *spilled = w->spill->bytes;
	struct sorted_run run = { 0 };
	bool pauses = false;

	if (w->step->limit == 0 || w->place.kept / 2 <= w->step->limit)
		return true;
	pauses = merge_runs(w, keep_merged);
	if (!pauses)
		spilled->size = w->spill->settled;
	buf_append(spilled, buf_bytes(&w->unsorted));
	w->place.trimmed_bytes += w->unsorted.size;
	buf_clear(&w->unsorted);
	if (pauses)
		return false;
	run = (struct sorted_run){ spilled->size - w->place.trimmed_bytes, spilled->size };
	buf_clear(&w->runs);
	buf_append(&w->runs, bytes_of(&run, sizeof(run)));
	w->spill->unneeded = run.at;
	w->place.kept = w->place.trimmed;
	w->place.trimmed = w->place.trimmed_bytes = 0;
	return true;
}

/* --- the scan --- */

/* One record beyond the limit shows that there are more. */
static void close_sorted_run(struct selecting *w)
{
	struct sorted_run run = { .at = w->spill->bytes->size };
	size_t count = 0;
	struct kv_ranked *sorted = kv_selection_sort(&w->selection, buf_bytes(&w->unsorted), &count);

	for (size_t i = 0; i < count && (w->step->limit == 0 || i <= w->step->limit); i++) {
		buf_append(w->spill->bytes, sorted[i].record);
		w->place.kept++;
	}
	run.end = w->spill->bytes->size;
	if (count > 0)
		buf_append(&w->runs, bytes_of(&run, sizeof(run)));
	buf_clear(&w->unsorted);
	free(sorted);
}

static bool on_candidate(void *arg, struct bytes key, struct bytes row)
{
	struct selecting *w = arg;
	size_t before = w->unsorted.size;
	struct record record;

	if ((w->e = budget_visit(&w->run->budget, w->run->kv)) != ERR_OK)
		return false;
	if (row.size == 0)
		return true;
	if ((w->e = record_get(row, &record)) != ERR_OK)
		return false;
	if (!kv_selection_admits(&w->selection, record.create, record.modify))
		return true;
	if (w->selection.order == ORDER_KEY)
		return append_selected(w, key, row);
	w->e = values_tell(&w->run->kv->values, key, row, w->selection.order != ORDER_VALUE,
	    &(struct audience){ .hides_authors = true }, &w->unsorted);
	w->run->view->work += WORK_OF_SORTING + (SLICE_WORK_OF_BYTE * (w->unsorted.size - before));
	if (w->e == ERR_OK && w->unsorted.size >= RUN_BYTES) {
		close_sorted_run(w);
		/* If it does not finish, the slice is over, and the scan pauses behind this key. */
		trim_runs(w);
	}
	return w->e == ERR_OK;
}

static enum err scan_candidates(struct selecting *w, struct range range)
{
	enum err e = ERR_OK;

	if (!trim_runs(w))
		return slice_pause(w->run, ERR_BUSY, slice_resume_bytes(w->run));
	e = slice_scan(
	    w->run, range, w->selection.order == ORDER_KEY && w->selection.descending, on_candidate, w);
	if (w->e != ERR_OK)
		return w->e;
	if (w->unsorted.size > 0)
		close_sorted_run(w);
	return e;
}

/* --- the step --- */

static enum err select_in_phases(struct selecting *w, struct range range)
{
	enum err e = ERR_OK;

	if (w->place.phase == SELECT_COUNTS) {
		if ((e = slice_count(w->run, range, &w->result->count)) != ERR_OK || w->selection.count_only)
			return e;
		w->place.phase = SELECT_SCANS;
	}
	if (w->place.phase == SELECT_SCANS && (e = scan_candidates(w, range)) != ERR_OK)
		return e;
	w->place.phase = SELECT_MERGES;
	return w->runs.size > 0 && merge_runs(w, append_merged) ? ERR_BUSY : w->e;
}

/* The next slice finds the runs at the front of the spill. A step that has ended needs nothing there. */
static void leave_spill(struct selecting *w, bool pauses)
{
	struct sorted_run *runs = (struct sorted_run *)w->runs.data;

	if (!pauses)
		w->spill->unneeded = w->spill->bytes->size = w->spill->settled;
	for (size_t i = 0; pauses && i < w->runs.size / sizeof(*runs); i++) {
		runs[i].at -= w->spill->unneeded;
		runs[i].end -= w->spill->unneeded;
	}
}

enum err step_select(struct run *r, const struct kv_step *s, struct kv_step_result *result)
{
	struct range range = range_of(step_scope(s), s->key, s->to, &r->kv->range_end);
	struct buf bytes = { 0 };
	struct spill spill = { .bytes = &bytes };
	struct selecting w = {
		.run = r, .step = s, .result = result, .spill = r->slice != NULL ? &r->slice->spill : &spill
	};
	struct reader reader = reader_of(s->value);
	enum err e;

	kv_selection_get(&reader, &w.selection);
	if (!range_ends_after(range, range.from))
		return ERR_OK;
	if (slice_resume(r, &w.place, sizeof(w.place)))
		buf_append(&w.runs, slice_resume_bytes(r));
	e = select_in_phases(&w, range);
	leave_spill(&w, e == ERR_BUSY);
	(void)slice_pause(r, e, buf_bytes(&w.runs));
	buf_free(&w.unsorted);
	buf_free(&w.runs);
	buf_free(&bytes);
	return slice_pause(r, e, bytes_of(&w.place, sizeof(w.place)));
}
