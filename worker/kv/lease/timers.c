#include "worker/kv/lease/timers.h"

#include <bsd/sys/tree.h>
#include <stdlib.h>

#include "worker/kv/lease/leases.h"

/* Writes wait behind a survey, and behind the entries that it makes. But only one survey's entries are under way at a time,
 * so they must be large enough for a slow disk. */
#define LOADS_MAX 2000
#define ENDS_MAX 512

/* The deadline of a lease that ends in parts. Those come last, so that a huge lease does not delay the others. */
#define ENDED_MS UINT64_MAX

struct lease_timer {
	RB_ENTRY(lease_timer) by_id, by_deadline, by_bound;
	uint64_t id, deadline_ms;
	uint64_t written, until_ms; /* as in the record */
	bool ending; /* a survey has named it */
};

struct timers {
	uint64_t term, began_ms, now_ms;
	uint64_t count;
	uint64_t
	    loaded; /* all leases up to this id have a timer; of the others, only those that were used in this term */
	bool outdated;
	RB_HEAD(timer_ids, lease_timer) ids;
	RB_HEAD(timer_deadlines, lease_timer) deadlines;
	RB_HEAD(timer_bounds, lease_timer) bounds; /* only long leases */
};

static int compare_timer_ids(const struct lease_timer *a, const struct lease_timer *b)
{
	return (a->id > b->id) - (a->id < b->id);
}

static int compare_timer_deadlines(const struct lease_timer *a, const struct lease_timer *b)
{
	return a->deadline_ms == b->deadline_ms  ? compare_timer_ids(a, b)
	       : a->deadline_ms < b->deadline_ms ? -1
						 : 1;
}

static int compare_timer_bounds(const struct lease_timer *a, const struct lease_timer *b)
{
	return a->until_ms == b->until_ms ? compare_timer_ids(a, b) : a->until_ms < b->until_ms ? -1 : 1;
}

RB_GENERATE_INTERNAL(timer_ids, lease_timer, by_id, compare_timer_ids, __attribute__((unused)) static)
RB_GENERATE_INTERNAL(
    timer_deadlines, lease_timer, by_deadline, compare_timer_deadlines, __attribute__((unused)) static)
RB_GENERATE_INTERNAL(
    timer_bounds, lease_timer, by_bound, compare_timer_bounds, __attribute__((unused)) static)

/* --- one timer --- */

static struct lease_timer *find_lease_timer(const struct timers *t, uint64_t id)
{
	struct lease_timer wanted = { .id = id };
	struct timer_ids tree = t->ids; /* the library takes no constant tree */

	return RB_FIND(timer_ids, &tree, &wanted);
}

static uint64_t deadline_from(uint64_t start_ms, const struct lease_record *lease)
{
	uint64_t deadline_ms = start_ms + lease_life_ms(lease);

	if ((lease->flags & LEASE_ENDED) != 0)
		return ENDED_MS;
	return lease->until_ms != 0 && lease->until_ms < deadline_ms ? lease->until_ms : deadline_ms;
}

static struct lease_timer *start_lease_timer(
    struct timers *t, uint64_t id, const struct lease_record *lease, uint64_t start_ms)
{
	struct lease_timer *timer = xmalloc(sizeof(*timer));

	*timer = (struct lease_timer){ .id = id,
		.deadline_ms = deadline_from(start_ms, lease),
		.written = lease->written,
		.until_ms = lease->until_ms };
	RB_INSERT(timer_ids, &t->ids, timer);
	RB_INSERT(timer_deadlines, &t->deadlines, timer);
	if (timer->until_ms != 0)
		RB_INSERT(timer_bounds, &t->bounds, timer);
	t->count++;
	return timer;
}

static void stop_lease_timer(struct timers *t, struct lease_timer *timer)
{
	RB_REMOVE(timer_ids, &t->ids, timer);
	RB_REMOVE(timer_deadlines, &t->deadlines, timer);
	if (timer->until_ms != 0)
		RB_REMOVE(timer_bounds, &t->bounds, timer);
	t->count--;
	free(timer);
}

static struct lease_timer *load_lease_timer(struct timers *t, uint64_t id, const struct lease_record *lease)
{
	struct lease_timer *timer = find_lease_timer(t, id);

	return timer != NULL ? timer : start_lease_timer(t, id, lease, t->began_ms);
}

enum err timers_note_change(struct timers *t, const struct kv_change *change)
{
	struct row row = row_of_key(change->key);
	struct lease_record lease;
	struct lease_timer *timer;
	enum err e = ERR_OK;

	t->outdated = true;
	if (t->term == 0 || row.kind != ROW_LEASE)
		return e;
	if ((timer = find_lease_timer(t, row.number)) != NULL)
		stop_lease_timer(t, timer);
	if (change->new_record.size > 0 && (e = lease_record_get(change->new_record, &lease)) == ERR_OK)
		start_lease_timer(t, row.number, &lease, t->now_ms);
	return e;
}

enum err timers_renew(struct timers *t, uint64_t id, const struct lease_record *lease)
{
	struct lease_timer *timer;

	if (t->term == 0 || (timer = load_lease_timer(t, id, lease))->ending)
		return ERR_ENDING;
	RB_REMOVE(timer_deadlines, &t->deadlines, timer);
	timer->deadline_ms = t->now_ms + lease_life_ms(lease);
	RB_INSERT(timer_deadlines, &t->deadlines, timer);
	return deadline_from(t->now_ms, lease) < timer->deadline_ms ? ERR_NEEDS_ENTRY : ERR_OK;
}

uint64_t timers_deadline(const struct timers *t, uint64_t id, const struct lease_record *lease)
{
	const struct lease_timer *timer = find_lease_timer(t, id);

	return timer != NULL ? timer->deadline_ms : deadline_from(t->began_ms, lease);
}

uint64_t timers_left(const struct timers *t, uint64_t deadline_ms)
{
	return deadline_ms > t->now_ms ? deadline_ms - t->now_ms : 0;
}

/* --- all timers --- */

struct timers *timers_new(void)
{
	return xcalloc(1, sizeof(struct timers));
}

static void free_timer_tree(struct lease_timer *root)
{
	if (root == NULL)
		return;
	free_timer_tree(RB_LEFT(root, by_id));
	free_timer_tree(RB_RIGHT(root, by_id));
	free(root);
}

void timers_free(struct timers *t)
{
	free_timer_tree(RB_ROOT(&t->ids));
	free(t);
}

void kv_set_clock(struct kv *kv, uint64_t term, uint64_t now_ms)
{
	struct timers *t = kv->timers;

	if (term != t->term) {
		free_timer_tree(RB_ROOT(&t->ids));
		*t = (struct timers){ .term = term, .began_ms = now_ms };
	}
	if (now_ms > t->now_ms)
		t->now_ms = now_ms;
}

/* A slice at a time, so that a new leader takes writes at once. */
static void load_more_timers(struct run *r, struct timers *t)
{
	struct row_list list = rows_list(r, lease_row(t->loaded), LOADS_MAX);
	struct lease_record lease;
	struct row row = { 0 };

	while (rows_next(&list, &row) && lease_read(r, row.number, &lease))
		load_lease_timer(t, row.number, &lease);
	t->loaded = list.more ? row.number : KV_LEASE_ID_MAX;
	buf_free(&list.keys);
}

static void put_lease_end(struct lease_timer *timer, struct buf *steps)
{
	timer->ending = true;
	kv_step_put(steps, &(struct kv_step){ .kind = STEP_REVOKE,
			       .flags = KV_EXTENDED,
			       .options = KV_UNCLEAN,
			       .lease = timer->id,
			       .number = timer->written });
}

static void put_due_leases(struct timers *t, uint64_t cutoff_ms, struct buf *steps)
{
	struct lease_timer *timer;
	size_t due = 0;

	RB_FOREACH (timer, timer_deadlines, &t->deadlines) {
		if (timer->deadline_ms >= cutoff_ms || due++ == ENDS_MAX)
			break;
		put_lease_end(timer, steps);
	}
}

static void put_ended_leases(struct timers *t, struct buf *steps)
{
	struct lease_timer *timer;
	size_t ended = 0;

	RB_FOREACH_REVERSE (timer, timer_deadlines, &t->deadlines) {
		if (timer->deadline_ms != ENDED_MS || ended++ == ENDS_MAX)
			break;
		put_lease_end(timer, steps);
	}
}

enum err kv_survey(struct kv *kv, uint64_t cutoff_ms, struct buf steps[SURVEY_LISTS], struct kv_survey *out)
{
	struct run r = run_begin(kv, &(struct run_entry){ 0 }, NULL);
	uint64_t due_ms = rows_next_number(&r, (struct row){ .kind = ROW_DUE });
	struct timers *t = kv->timers;
	const struct lease_timer *first, *bound;

	if (due_ms == 0)
		due_ms = UINT64_MAX;
	if (t->loaded < KV_LEASE_ID_MAX)
		load_more_timers(&r, t);
	put_due_leases(t, cutoff_ms, &steps[SURVEY_LEASES]);
	put_ended_leases(t, &steps[SURVEY_PARTS]);
	if (due_ms < cutoff_ms)
		kv_step_put(&steps[SURVEY_DEADLINES], &(struct kv_step){ .kind = STEP_EXPIRE });
	first = RB_MIN(timer_deadlines, &t->deadlines);
	bound = RB_MIN(timer_bounds, &t->bounds);
	*out = (struct kv_survey){
		.incomplete = t->loaded < KV_LEASE_ID_MAX,
		.leases = t->count,
		.next_ms = first != NULL && first->deadline_ms < due_ms ? first->deadline_ms : due_ms,
		.stored_ms = bound != NULL && bound->until_ms < due_ms ? bound->until_ms : due_ms,
	};
	t->outdated = false;
	return r.error;
}

bool kv_survey_is_outdated(const struct kv *kv)
{
	return kv->timers->outdated;
}
