#include "worker/kv/read.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "worker/kv/txn/check.h"
#include "worker/kv/txn/run.h"
#include "worker/kv/txn/slice.h"

/* Of one slice. Each fetch brings something new, but writes may keep changing what the slice needs. */
#define FETCHES_MAX 200

#define DRAFT_SLACK_MAX 4

struct kv_reading {
	struct bookmark bookmark;
	struct buf result, spill; /* of the slices so far */
	struct placeholders placeholders; /* of that result */
	uint64_t grants, copied_index; /* version_of_grants() and that of the state, at the first slice */
	bool is_whole; /* it was lost, and has begun again */
	/* What was fetched for the next slice: */
	struct buf fetched_values, fetched_pages; /* struct value_place, struct page_span */
	unsigned fetches;
};

/* One call of kv_read_slice(). */
struct read_attempt {
	struct kv *kv;
	struct kv_caller caller;
	struct bytes txn;
	struct kv_reading *reading;
	struct kv_slice *slice;
	struct buf *result;
};

void kv_draft_free(struct kv_draft *draft)
{
	if (draft == NULL)
		return;
	buf_free(&draft->result);
	placeholders_clear(&draft->placeholders);
	free(draft);
}

void kv_reading_free(struct kv_reading *reading)
{
	if (reading == NULL)
		return;
	placeholders_clear(&reading->placeholders);
	buf_free(&reading->bookmark.places);
	buf_free(&reading->result);
	buf_free(&reading->spill);
	buf_free(&reading->fetched_values);
	buf_free(&reading->fetched_pages);
	free(reading);
}

size_t kv_reading_memory(const struct kv_reading *reading)
{
	return sizeof(*reading) + reading->bookmark.places.cap + reading->result.cap + reading->spill.cap +
	       reading->fetched_values.cap + reading->fetched_pages.cap +
	       placeholders_memory(&reading->placeholders);
}

size_t kv_reading_result_bytes(const struct kv_reading *reading)
{
	return reading->result.size;
}

/* --- in one piece --- */

static enum err check_read(const struct kv *kv, struct bytes txn)
{
	enum err e = check_rules(txn, false, kv->meta.level);

	if (e == ERR_OK || check_rules(txn, false, FEATURE_LEVEL_MOST) != ERR_OK)
		return e;
	/* A state has no level before its first entry, and is empty at any. */
	return kv->meta.applied_index == 0 ? ERR_OK : ERR_VERSION;
}

/* If the read may not run, appends the refusal and returns false. */
static bool admit_read(
    struct kv *kv, struct kv_caller caller, struct bytes txn, struct permit *permit, struct buf *result)
{
	enum err e = check_read(kv, txn);

	if (e == ERR_OK)
		return run_admit_caller(kv, caller, txn, permit, result);
	kv_result_put(result, &(struct kv_result){ .error = (uint16_t)e, .revision = kv->meta.revision });
	return false;
}

enum err kv_read(struct kv *kv, struct kv_caller caller, struct bytes txn, struct buf *result)
{
	struct run_entry entry = { .caller = caller };
	bool done = false;

	return admit_read(kv, caller, txn, &entry.permit, result) ? run_txn(kv, txn, &entry, result, &done)
								  : ERR_OK;
}

uint64_t kv_take_misses(struct kv *kv)
{
	uint64_t misses = kv->values.misses;

	kv->values.misses = 0;
	return misses;
}

/* --- one slice --- */

/* Changes with the grants that limit a caller, and with its right to see authors. */
static uint64_t version_of_grants(const struct permit *permit)
{
	return permit->limited == NULL
		   ? 0
		   : (2 * (reach_written(permit->limited->reach) + 1)) + permit->hides_authors;
}

static bool has_begun(const struct kv_reading *reading)
{
	return reading->bookmark.revision != 0;
}

static void begin_again(struct kv_reading *reading)
{
	buf_free(&reading->bookmark.places);
	reading->bookmark = (struct bookmark){ 0 };
	buf_free(&reading->result);
	buf_free(&reading->spill);
	placeholders_clear(&reading->placeholders);
	reading->is_whole = true;
}

static bool has_missed(const struct kv *kv)
{
	return kv->values.missed.size > 0 || window_missed(kv->window).size > 0;
}

/* Moves the bytes of `from` behind `start` to the end of `to`. A large read is mostly alone, and then nothing is copied. */
static void move_result(struct buf *from, size_t start, struct buf *to)
{
	if (start == 0) {
		buf_move(to, from);
	} else {
		buf_append(to, buf_bytes_from(from, start));
		from->size = start;
	}
}

static bool may_leave_placeholders(const struct read_attempt *a)
{
	return a->slice->placeholders_from != 0;
}

/* The first slice writes straight into the caller's result, because most reads have no second one. A draft needs its own. */
static bool has_own_result(const struct read_attempt *a)
{
	return has_begun(a->reading) || may_leave_placeholders(a);
}

static void give_own_result(const struct read_attempt *a)
{
	struct kv_reading *reading = a->reading;

	if (reading->placeholders.bytes == 0) {
		move_result(&reading->result, 0, a->result);
		return;
	}
	/* A page may have reserved far more than it needed, and only its size is counted from here on. */
	if (reading->result.cap / DRAFT_SLACK_MAX > reading->result.size)
		buf_shrink(&reading->result);
	a->slice->draft = xmalloc(sizeof(*a->slice->draft));
	*a->slice->draft = (struct kv_draft){ reading->result, reading->placeholders };
	reading->result = (struct buf){ 0 };
	reading->placeholders = (struct placeholders){ 0 };
}

static void keep_progress(const struct read_attempt *a, struct slice *s, size_t start)
{
	struct kv_reading *reading = a->reading;
	struct buf places = reading->bookmark.places;

	if (!has_own_result(a))
		move_result(a->result, start, &reading->result);
	reading->bookmark = s->to;
	s->to.places = places;
	buf_consume(&reading->spill, s->spill.unneeded);
	buf_clear(&reading->fetched_values);
	buf_clear(&reading->fetched_pages);
	reading->fetches = 0;
}

/* ERR_BUSY: the slice has paused, or was taken back. */
static enum err run_admitted_slice(const struct read_attempt *a, struct run_entry *entry)
{
	struct kv_reading *reading = a->reading;
	struct buf *out = has_own_result(a) ? &reading->result : a->result;
	size_t start = out->size, placeholder_bytes = reading->placeholders.bytes;
	struct slice s = { .from = &reading->bookmark,
		.spill = { .bytes = &reading->spill, .settled = reading->spill.size },
		.placeholders = has_own_result(a) ? &reading->placeholders : NULL,
		.spared = a->slice->spared,
		.work_most = reading->is_whole ? UINT64_MAX : a->slice->work_most };
	bool done = false;
	enum err e = ERR_OK;

	entry->slice = &s;
	reading->placeholders.from = may_leave_placeholders(a) ? a->slice->placeholders_from : SIZE_MAX;
	reading->grants = version_of_grants(&entry->permit);
	reading->copied_index = a->kv->copied_index;
	e = run_txn(a->kv, a->txn, entry, out, &done);
	entry->slice = NULL;
	a->slice->work +=
	    s.work +
	    (SLICE_WORK_OF_BYTE * (MAX(reading->placeholders.bytes, placeholder_bytes) - placeholder_bytes));
	if (e == ERR_OK && has_own_result(a)) {
		give_own_result(a);
	} else if (e == ERR_BUSY && has_missed(a->kv)) {
		out->size = start;
		placeholders_cut(s.placeholders, start);
		reading->spill.size = s.spill.settled;
	} else if (e == ERR_BUSY && s.is_lost) {
		begin_again(reading);
	} else if (e == ERR_BUSY) {
		keep_progress(a, &s, start);
	}
	buf_free(&s.to.places);
	return e;
}

/* A state that an image has replaced may have been corrupt. */
static bool may_read_on(const struct read_attempt *a, struct permit *permit)
{
	struct kv *kv = a->kv;

	return permit_for(kv->principals, a->caller, &kv->needs, permit) == ERR_OK &&
	       version_of_grants(permit) == a->reading->grants &&
	       kv->copied_index == a->reading->copied_index;
}

static enum err attempt_slice(const struct read_attempt *a, bool waits)
{
	struct kv *kv = a->kv;
	struct run_entry entry = { .caller = a->caller };
	enum err e = ERR_OK;

	buf_clear(&kv->values.missed);
	window_forget_missed(kv->window);
	if (has_begun(a->reading) && !may_read_on(a, &entry.permit))
		begin_again(a->reading);
	if (!has_begun(a->reading) && !admit_read(kv, a->caller, a->txn, &entry.permit, a->result))
		return ERR_OK;
	kv->values.impatient = !waits;
	window_set_impatient(kv->window, !waits);
	e = run_admitted_slice(a, &entry);
	kv->values.impatient = false;
	window_set_impatient(kv->window, false);
	return e;
}

/* --- what is not cached --- */

/* Both are arrays of items of this size. */
static bool has_first_of(struct bytes fetched, struct bytes missed, size_t size)
{
	for (size_t at = 0; missed.size > 0 && at < fetched.size; at += size)
		if (memcmp(fetched.data + at, missed.data, size) == 0)
			return true;
	return false;
}

static bool is_fetch_vain(const struct kv *kv, const struct kv_reading *reading)
{
	struct bytes pages = window_missed(kv->window);

	if (reading->fetches >= FETCHES_MAX)
		return true;
	if (pages.size > 0)
		return has_first_of(buf_bytes(&reading->fetched_pages), pages, sizeof(struct page_span));
	return has_first_of(
	    buf_bytes(&reading->fetched_values), buf_bytes(&kv->values.missed), sizeof(struct value_place));
}

/* Pages come first, because they tell which values are wanted. */
static struct value_fetch *plan_fetch(struct kv *kv, struct kv_reading *reading)
{
	const struct values *v = &kv->values;

	reading->fetches++;
	if (window_missed(kv->window).size > 0) {
		buf_append(&reading->fetched_pages, window_missed(kv->window));
		return window_plan_fetch(kv->window);
	}
	buf_append(&reading->fetched_values, buf_bytes(&v->missed));
	return v->files->ops->plan_fetch(v->files, (const struct value_place *)v->missed.data,
	    v->missed.size / sizeof(struct value_place), NULL);
}

enum err kv_read_slice(struct kv *kv, struct kv_caller caller, struct bytes txn, struct kv_reading **reading,
    struct kv_slice *slice, struct buf *result)
{
	/* A read of one slice allocates nothing. */
	struct kv_reading first = { 0 };
	const struct read_attempt a = { kv, caller, txn, *reading != NULL ? *reading : &first, slice,
		result };
	enum err e = ERR_OK;

	*slice = (struct kv_slice){ .work_most = slice->work_most,
		.spared = slice->spared,
		.placeholders_from = slice->placeholders_from };
	e = attempt_slice(&a, false);
	/* That attempt has let the device begin to read all that the slice lacks. */
	if (e == ERR_BUSY && has_missed(kv) && is_fetch_vain(kv, a.reading))
		e = attempt_slice(&a, true);
	if (e == ERR_BUSY && has_missed(kv))
		slice->fetch = plan_fetch(kv, a.reading);
	if (e != ERR_BUSY) {
		buf_free(&first.spill);
		buf_free(&first.result);
		placeholders_clear(&first.placeholders);
		kv_reading_free(*reading);
		*reading = NULL;
	} else if (*reading == NULL) {
		*reading = xmalloc(sizeof(first));
		**reading = first;
	}
	return e;
}
