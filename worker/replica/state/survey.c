#include "worker/replica/state/survey.h"

#include "worker/replica/state/queue.h"

static enum err run_survey(struct replica *r, struct work *work)
{
	struct survey_work *w = (struct survey_work *)work;

	leader_clock_set(r, &w->clock);
	w->timers = kv_timers(r->kv);
	return kv_survey(r->kv, w->cutoff_ms, w->steps, &w->found);
}

static void finish_survey_work(struct replica *r, struct work *work)
{
	const struct survey_work *w = (struct survey_work *)work;

	w->done(r, w);
}

static void free_survey(struct replica *r, struct work *work)
{
	for (size_t i = 0; i < SURVEY_LISTS; i++)
		buf_free(&((struct survey_work *)work)->steps[i]);
	work_free(r, work);
}

void survey_submit(
    struct replica *r, uint64_t cutoff_ms, void (*done)(struct replica *r, const struct survey_work *w))
{
	static const struct work_kind kind = { run_survey, finish_survey_work, free_survey, PART_STATE,
		"the state" };
	struct survey_work *w = xcalloc(1, sizeof(*w));

	w->done = done;
	w->clock = leader_clock_read(r);
	w->cutoff_ms = cutoff_ms;
	state_queue_submit(r, STATE_SMALL_READ, &kind, &w->work);
}
