#include "worker/replica/state/scrubber.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>
#include <time.h>

#include "common/report/log.h"
#include "worker/kv/scrub.h"
#include "worker/replica/state/collector_driver.h"
#include "worker/replica/state/prefetcher.h"
#include "worker/replica/state/queue.h"

/* Requests wait while a step runs. */
#define STEP_BYTES ((size_t)128 * 1024)
/* The pause after a step is this many times as long as the step and its prefetch, within these bounds. */
#define PAUSE_TIMES 9
#define PAUSE_LEAST_MS 1
#define PAUSE_MOST_MS 1000
#define PROGRESS_MS 60000

struct scrubber {
	struct work step;
	bool busy; /* the step is on the lane */
	bool scrubs; /* a scrub has begun and not ended */
	struct prefetcher prefetcher;
	unsigned errors; /* of the disk, when the last scrub began */
	struct instant at; /* of the next step */
	struct instant began, logged; /* of this scrub; when its progress was last logged */
	/* Results of the step: */
	struct scrub_progress progress;
	struct span took;
};

/* ---- on the state lane ---- */

static enum err run_scrub_step(struct replica *r, struct work *w)
{
	struct scrubber *s = r->scrubber;
	struct instant began = lane_now(r);
	enum err e;

	(void)w;
	prefetcher_begin_step(r, &s->prefetcher);
	e = scrub_step(r->kv, r->o.scrub_bytes, &s->progress);
	prefetcher_end_step(r, &s->prefetcher);
	s->took = instant_between(began, lane_now(r));
	if (s->progress.damage != NULL)
		log_errorx("the state is damaged reason=\"%s\"", s->progress.damage);
	if (e == ERR_DAMAGED)
		metric_add(r->metrics->scrub_failures_total, 1);
	return e;
}

/* ---- on the loop ---- */

void scrubber_init(struct replica *r)
{
	r->scrubber = xcalloc(1, sizeof(*r->scrubber));
	r->scrubber->at = r->now;
	metric_set(r->metrics->scrub_interval_seconds, (uint64_t)r->o.scrub.ns);
	if (r->o.scrub_bytes == 0)
		r->o.scrub_bytes = STEP_BYTES;
}

void scrubber_fini(struct replica *r)
{
	prefetcher_fini(&r->scrubber->prefetcher);
	free(r->scrubber);
}

static void end_scrub(struct replica *r)
{
	struct scrubber *s = r->scrubber;
	struct span took = instant_between(s->began, r->now);

	s->scrubs = false;
	s->at = instant_add(r->now, r->o.scrub);
	metric_add(r->metrics->scrubs_total, 1);
	metric_set(r->metrics->scrub_last_time_seconds, (uint64_t)time(NULL));
	metric_set(r->metrics->scrub_last_duration_seconds, (uint64_t)took.ns);
	log_info("scrub finished: no corruption found records=%" PRIu64 " took=%" PRId64 "ms",
	    s->progress.records, span_to_ms(took));
}

static struct span choose_scrub_pause(struct scrubber *s)
{
	int64_t ms = span_to_ms(span_times((struct span){ s->took.ns + s->prefetcher.took.ns }, PAUSE_TIMES));

	s->prefetcher.took = span_ms(0);
	return span_ms(MIN(MAX(ms, PAUSE_LEAST_MS), PAUSE_MOST_MS));
}

static void finish_scrub_step(struct replica *r, struct work *w)
{
	struct scrubber *s = r->scrubber;
	struct span pause = choose_scrub_pause(s);

	(void)w;
	s->busy = false;
	metric_set(r->metrics->scrub_progress_bytes, s->progress.done ? 0 : s->progress.bytes);
	if (s->progress.marked)
		collector_driver_wake(r);
	if (s->progress.done) {
		end_scrub(r);
		return;
	}
	s->at = instant_add(r->now, pause);
	prefetcher_submit(r, &s->prefetcher);
	if (span_to_ms(instant_between(s->logged, r->now)) >= PROGRESS_MS) {
		s->logged = r->now;
		log_info("scrub in progress bytes=%" PRIu64 " records=%" PRIu64, s->progress.bytes,
		    s->progress.records);
	}
}

static const struct work_kind scrub_kind = { run_scrub_step, finish_scrub_step, NULL, PART_STATE,
	"the scrub of the state" };

/* A quarantined state is about to be replaced. An error during a scrub asks for another, which reads everything again. */
struct instant scrubber_deadline(const struct replica *r)
{
	const struct scrubber *s = r->scrubber;

	if (r->o.scrub.ns == 0 || s->busy || s->prefetcher.busy || r->quarantined != NULL)
		return INSTANT_NEVER;
	return !s->scrubs && s->errors != disk_errors(r->env.disk) ? r->now : s->at;
}

void scrubber_turn(struct replica *r)
{
	struct scrubber *s = r->scrubber;

	if (!instant_passed(scrubber_deadline(r), r->now))
		return;
	if (!s->scrubs) {
		s->scrubs = true;
		s->errors = disk_errors(r->env.disk);
		s->began = s->logged = r->now;
	}
	s->busy = true;
	state_queue_submit(r, STATE_BACKGROUND, &scrub_kind, &s->step);
}
