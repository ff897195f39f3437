#include "worker/kv/lease/timers.h"

#include <bsd/sys/tree.h>
#include <pthread.h>
#include <stdlib.h>

#include "common/soft_assert.h"
#include "worker/kv/hash.h"
#include "worker/kv/lease/leases.h"
#include "worker/kv/lease/locks.h"

/* Writes wait behind a survey, and behind the entries that it makes. But only one survey's entries are under way at a time,
 * so they must be large enough for a slow disk. */
#define LOADS_MAX 500
#define ENDS_MAX 512
/* Of all copies of sessions. Those beyond it are renewed with the help of the table. */
#define SESSION_BYTES_MAX ((size_t)32 * 1024 * 1024)
/* A load looks at this many claims of a lease, to find the lock for which it was made. */
#define CLAIMS_MAX 16

/* The deadline of a lease that ends in parts. Those come last, so that a huge lease does not delay the others. */
#define ENDED_MS UINT64_MAX

struct lease_timer {
	RB_ENTRY(lease_timer) by_id, by_deadline, by_bound;
	uint64_t id, deadline_ms;
	struct lease_record record;
	struct lease_renewer renewer;
	uint64_t lock; /* as in struct lease_copy */
	struct blob *session; /* likewise; NULL: none */
	bool described; /* `lock` and `session` are known */
	bool ending; /* a survey has named it */
};

struct timers {
	/* Only the thread of the state machine changes these, so it reads them without the mutex. */
	uint64_t term, began_ms;
	uint64_t count;
	size_t session_bytes;
	/* All leases up to this id have a timer; of the others, only those that were used in this term. */
	uint64_t loaded;
	bool outdated;
	struct buf written; /* the ids (u64) for kv_restart_written() */

	pthread_mutex_t mutex; /* for `term`, the fields below, and all timers */
	uint64_t now_ms;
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
	uint64_t x = a->record.until_ms, y = b->record.until_ms;

	return x == y ? compare_timer_ids(a, b) : x < y ? -1 : 1;
}

RB_GENERATE_INTERNAL(timer_ids, lease_timer, by_id, compare_timer_ids, __attribute__((unused)) static)
RB_GENERATE_INTERNAL(
    timer_deadlines, lease_timer, by_deadline, compare_timer_deadlines, __attribute__((unused)) static)
RB_GENERATE_INTERNAL(
    timer_bounds, lease_timer, by_bound, compare_timer_bounds, __attribute__((unused)) static)

/* --- one timer; with the mutex --- */

static struct lease_timer *find_lease_timer(struct timers *t, uint64_t id)
{
	struct lease_timer wanted = { .id = id };

	return RB_FIND(timer_ids, &t->ids, &wanted);
}

static uint64_t deadline_from(uint64_t start_ms, const struct lease_record *lease)
{
	uint64_t deadline_ms = start_ms + lease_life_ms(lease);

	if ((lease->flags & LEASE_ENDED) != 0)
		return ENDED_MS;
	return lease->until_ms != 0 && lease->until_ms < deadline_ms ? lease->until_ms : deadline_ms;
}

static void move_deadline(struct timers *t, struct lease_timer *timer, uint64_t deadline_ms)
{
	RB_REMOVE(timer_deadlines, &t->deadlines, timer);
	timer->deadline_ms = deadline_ms;
	RB_INSERT(timer_deadlines, &t->deadlines, timer);
}

static void arm_lease_timer(
    struct timers *t, struct lease_timer *timer, const struct lease_record *lease, uint64_t start_ms)
{
	timer->record = *lease;
	timer->deadline_ms = deadline_from(start_ms, lease);
	timer->ending = false;
	RB_INSERT(timer_deadlines, &t->deadlines, timer);
	if (lease->until_ms != 0)
		RB_INSERT(timer_bounds, &t->bounds, timer);
}

static void disarm_lease_timer(struct timers *t, struct lease_timer *timer)
{
	RB_REMOVE(timer_deadlines, &t->deadlines, timer);
	if (timer->record.until_ms != 0)
		RB_REMOVE(timer_bounds, &t->bounds, timer);
}

static struct lease_timer *load_lease_timer(struct timers *t, uint64_t id, const struct lease_record *lease)
{
	struct lease_timer *timer = find_lease_timer(t, id);

	if (timer != NULL)
		return timer;
	timer = xcalloc(1, sizeof(*timer));
	timer->id = id;
	RB_INSERT(timer_ids, &t->ids, timer);
	arm_lease_timer(t, timer, lease, t->began_ms);
	t->count++;
	return timer;
}

static void keep_session_copy(struct timers *t, struct lease_timer *timer, struct bytes record)
{
	t->session_bytes -= timer->session != NULL ? timer->session->size : 0;
	blob_unref(timer->session);
	timer->session = NULL;
	if (record.size == 0 || t->session_bytes + record.size > SESSION_BYTES_MAX)
		return;
	timer->session = blob_new(record);
	t->session_bytes += record.size;
}

static void stop_lease_timer(struct timers *t, struct lease_timer *timer)
{
	RB_REMOVE(timer_ids, &t->ids, timer);
	disarm_lease_timer(t, timer);
	keep_session_copy(t, timer, (struct bytes){ NULL, 0 });
	t->count--;
	soft_assert(t->count > 0 || (t->session_bytes == 0 && RB_EMPTY(&t->ids) && RB_EMPTY(&t->bounds)));
	free(timer);
}

/* --- changes of the table --- */

uint64_t timers_lock_hash(struct bytes name)
{
	return hash_bytes(name).low | (KV_LEASE_ID_MAX + 1);
}

/* The claim and the session of a new lease follow among the changes of the same entry. */
static enum err note_lease_record(struct timers *t, uint64_t id, const struct kv_change *change)
{
	struct lease_record lease;
	struct lease_timer *timer;
	enum err e = lease_record_get(change->new_record, &lease);

	if (e != ERR_OK)
		return e;
	timer = load_lease_timer(t, id, &lease);
	timer->described |= change->old_record.size == 0;
	disarm_lease_timer(t, timer);
	arm_lease_timer(t, timer, &lease, t->now_ms);
	wire_put_u64(&t->written, id);
	return ERR_OK;
}

static void note_holding(struct lease_renewer *renewer, const struct principals *all, struct row row)
{
	const struct principal *p = renewer->is_known ? principal_by_number(all, renewer->number) : NULL;
	const enum kv_realm realm = row.kind == ROW_CLAIM ? REALM_LOCKS : REALM_KEYS;

	renewer->is_known = p != NULL && reach_has_key(p->reach, realm, RIGHT_WRITE, row.name);
}

static enum err note_lease_row(
    struct timers *t, const struct principals *all, struct row row, const struct kv_change *change)
{
	struct lease_timer *timer = find_lease_timer(t, row.number);
	struct claim_record claim;
	enum err e = ERR_OK;

	if (row.kind == ROW_LEASE && change->new_record.size > 0)
		return note_lease_record(t, row.number, change);
	if (timer == NULL)
		return e;
	if (row.kind == ROW_ATTACHED || row.kind == ROW_CLAIM)
		note_holding(&timer->renewer, all, row);
	if (row.kind == ROW_LEASE)
		stop_lease_timer(t, timer);
	else if (row.kind == ROW_SESSION)
		keep_session_copy(t, timer, change->new_record);
	else if (row.kind == ROW_CLAIM && change->new_record.size > 0 &&
		 (e = claim_record_get(change->new_record, &claim)) == ERR_OK && claim.own)
		timer->lock = timers_lock_hash(row.name);
	return e;
}

enum err timers_note_change(struct timers *t, const struct principals *all, const struct kv_change *change)
{
	struct row row = row_of_key(change->key);
	enum err e;

	t->outdated = true;
	if (t->term == 0 || (row.kind != ROW_LEASE && row.kind != ROW_SESSION && row.kind != ROW_CLAIM &&
				row.kind != ROW_ATTACHED))
		return ERR_OK;
	pthread_mutex_lock(&t->mutex);
	e = note_lease_row(t, all, row, change);
	pthread_mutex_unlock(&t->mutex);
	return e;
}

bool kv_has_written_leases(const struct kv *kv)
{
	return kv->timers->written.size > 0;
}

void kv_restart_written(struct kv *kv, uint64_t now_ms)
{
	struct timers *t = kv->timers;

	timers_set_time(t, now_ms);
	for (struct reader ids = reader_of(buf_bytes(&t->written)); ids.left > 0;) {
		struct lease_timer *timer;

		pthread_mutex_lock(&t->mutex);
		timer = find_lease_timer(t, wire_get_u64(&ids));
		if (timer != NULL && timer->deadline_ms < deadline_from(t->now_ms, &timer->record))
			move_deadline(t, timer, deadline_from(t->now_ms, &timer->record));
		pthread_mutex_unlock(&t->mutex);
	}
	buf_clear(&t->written);
}

/* --- renewals --- */

void timers_load(struct timers *t, uint64_t id, const struct lease_record *lease)
{
	pthread_mutex_lock(&t->mutex);
	if (t->term != 0)
		load_lease_timer(t, id, lease);
	pthread_mutex_unlock(&t->mutex);
}

void timers_note_renewer(struct timers *t, uint64_t id, const struct principal *p)
{
	struct lease_timer *timer;

	pthread_mutex_lock(&t->mutex);
	if ((timer = find_lease_timer(t, id)) != NULL)
		timer->renewer = (struct lease_renewer){ true, p->is.number, reach_written(p->reach) };
	pthread_mutex_unlock(&t->mutex);
}

bool timers_copy_lease(struct timers *t, uint64_t id, struct lease_copy *out)
{
	const struct lease_timer *timer;
	bool is_known;

	buf_clear(&out->session);
	pthread_mutex_lock(&t->mutex);
	timer = find_lease_timer(t, id);
	is_known = timer != NULL && timer->described;
	if (is_known) {
		out->record = timer->record;
		out->renewer = timer->renewer;
		out->lock = timer->lock;
	}
	if (is_known && timer->session != NULL)
		buf_append(&out->session, blob_bytes(timer->session));
	pthread_mutex_unlock(&t->mutex);
	return is_known;
}

void timers_set_time(struct timers *t, uint64_t now_ms)
{
	pthread_mutex_lock(&t->mutex);
	if (now_ms > t->now_ms)
		t->now_ms = now_ms;
	pthread_mutex_unlock(&t->mutex);
}

static enum err renew_lease_timer(
    struct timers *t, struct lease_timer *timer, const struct lease_record *lease)
{
	if (timer == NULL || timer->ending || timer->record.written != lease->written)
		return ERR_ENDING;
	move_deadline(t, timer, t->now_ms + lease_life_ms(lease));
	return deadline_from(t->now_ms, lease) < timer->deadline_ms ? ERR_NEEDS_ENTRY : ERR_OK;
}

enum err timers_renew(struct timers *t, uint64_t id, const struct lease_record *lease)
{
	enum err e;

	pthread_mutex_lock(&t->mutex);
	e = renew_lease_timer(t, find_lease_timer(t, id), lease);
	pthread_mutex_unlock(&t->mutex);
	return e;
}

uint64_t timers_deadline(struct timers *t, uint64_t id, const struct lease_record *lease)
{
	const struct lease_timer *timer;
	uint64_t deadline_ms;

	pthread_mutex_lock(&t->mutex);
	timer = find_lease_timer(t, id);
	deadline_ms = timer != NULL ? timer->deadline_ms : deadline_from(t->began_ms, lease);
	pthread_mutex_unlock(&t->mutex);
	return deadline_ms;
}

uint64_t timers_left(struct timers *t, uint64_t deadline_ms)
{
	uint64_t left_ms;

	pthread_mutex_lock(&t->mutex);
	left_ms = deadline_ms > t->now_ms ? deadline_ms - t->now_ms : 0;
	pthread_mutex_unlock(&t->mutex);
	return left_ms;
}

/* --- all timers --- */

struct timers *timers_new(void)
{
	struct timers *t = xcalloc(1, sizeof(*t));

	pthread_mutex_init(&t->mutex, NULL);
	return t;
}

struct timers *kv_timers(struct kv *kv)
{
	return kv->timers;
}

static void free_timer_tree(struct lease_timer *root)
{
	if (root == NULL)
		return;
	free_timer_tree(RB_LEFT(root, by_id));
	free_timer_tree(RB_RIGHT(root, by_id));
	blob_unref(root->session);
	free(root);
}

void timers_free(struct timers *t)
{
	free_timer_tree(RB_ROOT(&t->ids));
	buf_free(&t->written);
	pthread_mutex_destroy(&t->mutex);
	free(t);
}

static void begin_timer_term(struct timers *t, uint64_t term, uint64_t now_ms)
{
	struct lease_timer *old = RB_ROOT(&t->ids);

	pthread_mutex_lock(&t->mutex);
	t->term = term;
	t->began_ms = now_ms;
	t->now_ms = t->count = t->loaded = t->session_bytes = 0;
	t->outdated = false;
	buf_clear(&t->written);
	RB_INIT(&t->ids);
	RB_INIT(&t->deadlines);
	RB_INIT(&t->bounds);
	pthread_mutex_unlock(&t->mutex);
	free_timer_tree(old);
}

void kv_set_clock(struct kv *kv, uint64_t term, uint64_t now_ms)
{
	if (term != kv->timers->term)
		begin_timer_term(kv->timers, term, now_ms);
	timers_set_time(kv->timers, now_ms);
}

/* --- surveys --- */

/* Sets *lock as in struct lease_copy. False: the lease has too many claims to tell. */
static bool find_own_lock(struct run *r, uint64_t id, uint64_t *lock)
{
	struct row_list list = rows_list(r, (struct row){ .kind = ROW_CLAIM, .number = id }, CLAIMS_MAX);
	struct claim_record claim;
	struct row row;

	*lock = 0;
	while (*lock == 0 && rows_next(&list, &row))
		if (claim_read(r, row, &claim) && claim.own)
			*lock = timers_lock_hash(row.name);
	buf_free(&list.keys);
	return *lock != 0 || !list.more;
}

static void load_described_timer(struct run *r, uint64_t id, const struct lease_record *lease)
{
	struct timers *t = r->kv->timers;
	struct bytes session = { NULL, 0 };
	struct lease_timer *timer;
	uint64_t lock = 0;
	bool described = find_own_lock(r, id, &lock);

	if ((lease->flags & LEASE_SESSION) != 0 &&
	    !row_read(r, (struct row){ .kind = ROW_SESSION, .number = id }, &session))
		session.size = 0;
	pthread_mutex_lock(&t->mutex);
	timer = load_lease_timer(t, id, lease);
	if (!timer->described) {
		timer->described = described && r->error == ERR_OK;
		timer->lock = lock;
		keep_session_copy(t, timer, session);
	}
	pthread_mutex_unlock(&t->mutex);
}

/* A slice at a time, so that a new leader takes writes at once. */
static void load_more_timers(struct run *r, struct timers *t)
{
	struct row_list list = rows_list(r, lease_row(t->loaded), LOADS_MAX);
	struct lease_record lease;
	struct row row = { 0 };

	while (rows_next(&list, &row) && lease_read(r, row.number, &lease))
		load_described_timer(r, row.number, &lease);
	t->loaded = list.more ? row.number : UINT64_MAX;
	buf_free(&list.keys);
}

static void put_lease_end(struct lease_timer *timer, struct buf *steps)
{
	timer->ending = true;
	kv_step_put(steps, &(struct kv_step){ .kind = STEP_REVOKE,
			       .flags = KV_EXTENDED,
			       .options = KV_UNCLEAN,
			       .lease = timer->id,
			       .number = timer->record.written });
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
	if (t->loaded < UINT64_MAX)
		load_more_timers(&r, t);
	if (due_ms < cutoff_ms)
		kv_step_put(&steps[SURVEY_DEADLINES], &(struct kv_step){ .kind = STEP_EXPIRE });
	pthread_mutex_lock(&t->mutex);
	put_due_leases(t, cutoff_ms, &steps[SURVEY_LEASES]);
	put_ended_leases(t, &steps[SURVEY_PARTS]);
	first = RB_MIN(timer_deadlines, &t->deadlines);
	bound = RB_MIN(timer_bounds, &t->bounds);
	soft_assert((first == NULL) == (t->count == 0));
	*out = (struct kv_survey){
		.incomplete = t->loaded < UINT64_MAX,
		.leases = t->count,
		.next_ms = first != NULL && first->deadline_ms < due_ms ? first->deadline_ms : due_ms,
		.stored_ms =
		    bound != NULL && bound->record.until_ms < due_ms ? bound->record.until_ms : due_ms,
	};
	pthread_mutex_unlock(&t->mutex);
	t->outdated = false;
	return r.error;
}

bool kv_survey_is_outdated(const struct kv *kv)
{
	return kv->timers->outdated;
}
