#include "worker/replica/requests/leases/reaper.h"

#include "worker/replica/base/read_barrier.h"
#include "worker/replica/state/state.h"
#include "worker/kv/lease/timers.h"
#include "worker/replica/requests/attempt.h"
#include "worker/replica/requests/writes/proposal.h"
#include "worker/replica/requests/leases/renewals.h"
#include "worker/replica/requests/writes/room.h"

/* The time for renewals to get from sockets and HTTP workers to the loop. */
#define GRACE_MS 100
/* The pause after a survey that found nothing, or whose entry was refused. */
#define REST_MS 100
/* A new leader continues from the log time of the last entry. So while the state has deadlines, an idle leader proposes
 * *ticks*. It stays silent for at most this fraction of the time to the next deadline, within these bounds. */
#define TICK_PART 100
#define TICK_MS_LEAST 500
#define TICK_MS_MAX 60000
#define SWEEP_MS 5000 /* after a sweep that has found no expired answer */

/* The reaper's kinds of entries: those of a survey, one that takes compacted values out of remembered answers, and one that sweeps
 * expired answers. */
enum { FORGETTING = SURVEY_LISTS, SWEEPING, REAPINGS };

/* Times are log time. All of it is for one term. */
struct reaper {
	uint64_t term; /* 0: this node does not lead */
	uint64_t began_ms, cutoff_ms;
	struct next_cutoff {
		uint64_t time_ms; /* 0: none is on its way */
		struct read_barrier barrier;
	} next;
	bool outdated, surveying;
	uint64_t rest_until_ms;
	struct kv_survey found;
	struct reaping {
		struct buf steps; /* to propose */
		uint64_t index; /* of its last entry */
		uint64_t allowance; /* that an entry has needed; 0: the leader's estimate will do */
		bool is_retry; /* the last entry was refused for its allowance */
	} lists[REAPINGS];
	uint64_t proposed; /* the index of the last entry */
	bool lacks_room; /* as of the last turn; false if the state has no tokens */
	uint64_t swept_ms,
	    swept_tokens; /* when the last sweep was proposed, and how many tokens the state had then */
};

static void free_reapings(struct reaper *e)
{
	for (size_t i = 0; i < REAPINGS; i++)
		buf_free(&e->lists[i].steps);
}

void reaper_init(struct replica *r)
{
	r->reaper = xcalloc(1, sizeof(*r->reaper));
}

void reaper_fini(struct replica *r)
{
	free_reapings(r->reaper);
}

void reaper_note_change(struct replica *r)
{
	r->reaper->outdated = true;
}

void reaper_note_cost(struct replica *r, uint64_t index, uint64_t cost)
{
	for (size_t i = 0; i < REAPINGS; i++)
		if (r->reaper->lists[i].index == index) {
			r->reaper->lists[i].allowance = attempt_allowance(r, cost);
			r->reaper->lists[i].is_retry = true;
		}
}

/* Unlike other parts, it takes only the answer to its own question. */
void reaper_read_done(struct replica *r, const struct raft_read_done *done)
{
	if (done->number == r->reaper->next.barrier.question)
		read_barrier_take(&r->reaper->next.barrier, done);
}

static bool may_reap(const struct replica *r)
{
	return r->reaper->term != 0 && r->reaper->term == leader_clock_read(r).term && takes_part(r) &&
	       r->meta.level >= FEATURE_LEVEL_LEASES && r->quarantined == NULL && r->disputed == 0;
}

static bool is_reaping(const struct replica *r)
{
	return r->reaper->surveying || r->meta.applied_index < r->reaper->proposed;
}

static uint64_t earlier_ms(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

static uint64_t later_ms(uint64_t a, uint64_t b)
{
	return a > b ? a : b;
}

/* --- when to act; UINT64_MAX: not by time --- */

static uint64_t cutoff_due_ms(const struct reaper *e)
{
	if (e->next.time_ms != 0)
		return e->next.barrier.question == 0 ? e->next.time_ms + GRACE_MS : UINT64_MAX;
	return e->found.next_ms == UINT64_MAX ? UINT64_MAX : e->found.next_ms + 1;
}

static uint64_t survey_due_ms(const struct replica *r)
{
	return r->reaper->outdated && !is_reaping(r) ? r->reaper->rest_until_ms : UINT64_MAX;
}

static uint64_t tick_due_ms(const struct replica *r)
{
	const struct reaper *e = r->reaper;
	uint64_t last_ms = later_ms(r->meta.time_ms, e->began_ms), silence_ms;

	if (e->found.stored_ms == UINT64_MAX || is_reaping(r))
		return UINT64_MAX;
	/* A young leader ticks more often. Otherwise a series of short terms would stop log time. */
	silence_ms = earlier_ms(
	    (later_ms(e->found.stored_ms, last_ms) - last_ms) / TICK_PART, (last_ms - e->began_ms) / 4);
	return later_ms(
	    last_ms + later_ms(earlier_ms(silence_ms, TICK_MS_MAX), TICK_MS_LEAST), e->rest_until_ms);
}

/* A compaction has left remembered answers with its values (worker/kv/tokens.h). */
static uint64_t forget_due_ms(const struct replica *r)
{
	return r->meta.forgets && !is_reaping(r) ? r->reaper->rest_until_ms : UINT64_MAX;
}

/* Each write removes a few expired answers. On full disks no write may come, although those answers have filled them. */
static uint64_t sweep_due_ms(const struct replica *r)
{
	const struct reaper *e = r->reaper;
	bool is_worth = r->meta.tokens < e->swept_tokens || e->lists[SWEEPING].is_retry;

	if (!e->lacks_room || is_reaping(r))
		return UINT64_MAX;
	return is_worth ? 0 : e->swept_ms + SWEEP_MS;
}

struct instant reaper_deadline(const struct replica *r)
{
	uint64_t due_ms, now_ms;

	if (!may_reap(r))
		return INSTANT_NEVER;
	due_ms = earlier_ms(cutoff_due_ms(r->reaper), earlier_ms(survey_due_ms(r), tick_due_ms(r)));
	due_ms = earlier_ms(due_ms, earlier_ms(forget_due_ms(r), sweep_due_ms(r)));
	if (due_ms == UINT64_MAX)
		return INSTANT_NEVER;
	now_ms = raft_time_ms(r->raft, r->now);
	return due_ms <= now_ms ? r->now
				: raft_time_reaches(r->raft, earlier_ms(due_ms, now_ms + TICK_MS_MAX));
}

bool reaper_is_busy(const struct replica *r)
{
	return r->reaper->next.barrier.question != 0 || (r->reaper->term != 0 && r->meta.tokens > 0);
}

/* --- proposing --- */

static void begin_reaping(struct replica *r, const struct leader_clock *clock)
{
	free_reapings(r->reaper);
	*r->reaper = (struct reaper){ .term = clock->term,
		.began_ms = clock->time_ms,
		.outdated = true,
		.found = { .next_ms = UINT64_MAX, .stored_ms = UINT64_MAX } };
	metric_set(r->metrics->leases, 0);
	metric_set(r->metrics->expiry_lag_seconds, 0);
}

static void prepare_cutoff(struct replica *r, uint64_t now_ms)
{
	struct next_cutoff *next = &r->reaper->next;

	if (next->time_ms == 0)
		next->time_ms = now_ms;
	else
		read_barrier_ask(r, &next->barrier);
}

/* Straight into this leader's log. A request would be repeated under the next leader, whose timers say otherwise. */
static void propose_ends(struct replica *r, struct reaping *list, uint64_t now_ms)
{
	struct reaper *e = r->reaper;
	struct buf txn = { 0 };
	struct blob *command;
	struct raft_pos pos;

	kv_txn_put(&txn, &(struct kv_txn){ .steps = buf_bytes(&list->steps) });
	command = attempt_own_command(r, buf_bytes(&txn), list->allowance);
	if (propose_command(r, blob_bytes(command), &pos) == ERR_OK) {
		e->proposed = list->index = pos.index;
		metric_add(r->metrics->expiry_entries_total, 1);
	} else {
		e->rest_until_ms = now_ms + REST_MS;
		/* What is due next time may cost less. */
		list->allowance = 0;
	}
	list->is_retry = false;
	e->outdated = true;
	blob_unref(command);
	buf_free(&txn);
	buf_clear(&list->steps);
}

void reaper_propose(struct replica *r)
{
	struct leader_clock clock = leader_clock_read(r);
	struct reaper *e = r->reaper;
	size_t bytes = 0;

	if (clock.term != e->term)
		begin_reaping(r, &clock);
	if (!may_reap(r))
		return;
	if (cutoff_due_ms(e) <= clock.time_ms)
		prepare_cutoff(r, clock.time_ms);
	for (size_t i = 0; i < SURVEY_LISTS; i++)
		bytes += e->lists[i].steps.size;
	if (bytes == 0 && tick_due_ms(r) <= clock.time_ms)
		kv_step_put(&e->lists[SURVEY_DEADLINES].steps, &(struct kv_step){ .kind = STEP_EXPIRE });
	if (forget_due_ms(r) <= clock.time_ms)
		kv_step_put(&e->lists[FORGETTING].steps,
		    &(struct kv_step){ .kind = STEP_COMPACT, .flags = KV_REVISION, .revision = 1 });
	e->lacks_room = r->meta.tokens > 0 && r->meta.level >= FEATURE_LEVEL_ALLOWANCES && room_is_lacking(r);
	if (bytes == 0 && sweep_due_ms(r) <= clock.time_ms) {
		kv_step_put(&e->lists[SWEEPING].steps, &(struct kv_step){ .kind = STEP_EXPIRE });
		e->swept_ms = clock.time_ms;
		e->swept_tokens = r->meta.tokens;
	}
	for (size_t i = 0; i < REAPINGS; i++)
		if (e->lists[i].steps.size > 0)
			propose_ends(r, &e->lists[i], clock.time_ms);
}

/* --- surveying --- */

static void on_survey(struct replica *r, const struct survey_work *w)
{
	uint64_t lag_ms = w->clock.time_ms - earlier_ms(w->clock.time_ms, w->found.next_ms);
	struct reaper *e = r->reaper;
	size_t bytes = 0;

	if (w->clock.term != e->term)
		return;
	renewals_lend_timers(r, w->clock.term, w->timers);
	e->surveying = false;
	e->found = w->found;
	e->outdated |= w->found.incomplete;
	for (size_t i = 0; i < SURVEY_LISTS; i++) {
		buf_append(&e->lists[i].steps, buf_bytes(&w->steps[i]));
		bytes += w->steps[i].size;
		if (w->steps[i].size == 0)
			e->lists[i].allowance = 0;
	}
	if (bytes == 0 && !w->found.incomplete && w->cutoff_ms == e->cutoff_ms)
		e->rest_until_ms = w->clock.time_ms + REST_MS;
	metric_set(r->metrics->leases, w->found.leases);
	metric_set(r->metrics->expiry_lag_seconds, (uint64_t)span_ms((int64_t)lag_ms).ns);
}

void reaper_survey(struct replica *r)
{
	struct reaper *e = r->reaper;

	if (!may_reap(r))
		return;
	/* Earlier renewals waited for no later index, so they are answered or on the lane by now. */
	if (e->next.barrier.index != 0 && e->next.barrier.index <= r->submitted) {
		e->cutoff_ms = e->next.time_ms;
		e->next = (struct next_cutoff){ 0 };
		e->outdated = true;
		e->rest_until_ms = 0;
	}
	if (survey_due_ms(r) > raft_time_ms(r->raft, r->now))
		return;
	e->outdated = false;
	e->surveying = true;
	survey_submit(r, e->cutoff_ms, on_survey);
}
