#include "worker/replica/requests/past/backfiller.h"

#include <inttypes.h>
#include <sys/param.h>

#include "common/report/log.h"
#include "worker/kv/history/window.h"
#include "worker/replica/state/state.h"
#include "worker/replica/requests/request.h"

/* Requests wait while excerpts are read or stored, so they come in small pieces, with pauses. */
#define PIECE_BYTES ((uint64_t)256 * 1024)
#define PIECES_IN_WINDOW 256 /* the window's memory holds at least this many pieces */
#define STEP_MS 5
#define PAUSE_A_STEP 4 /* times as long as the step took, which may have synced a file */
#define LOOK_MS 20 /* while a segment is committed and written */
#define RETRY_MS_LEAST 1000
#define RETRY_MS_MAX 60000

struct backfiller {
	struct backfill_step step;
	bool busy; /* the step is on the lane, or a read is under way */
	struct instant at; /* of the next step */
	int64_t retry_ms; /* the pause after the next try in vain */
	uint64_t index; /* the applied index that the loop saw last */
	const struct table *table; /* likewise */
	uint64_t asked; /* the base of the window at the last read; 0: there was none since the last pause */
	bool is_fetching; /* the beginning of a backfill was logged, and its end was not */
	bool has_warned; /* that it cannot fetch */
	uint64_t reads;
};

void backfiller_init(struct replica *r)
{
	r->backfiller = xcalloc(1, sizeof(*r->backfiller));
	r->backfiller->at = INSTANT_NEVER;
}

void backfiller_fini(struct replica *r)
{
	buf_free(&r->backfiller->step.excerpts);
}

static void want_backfill_step(struct replica *r, int64_t ms)
{
	r->backfiller->at = instant_add(r->now, span_ms(ms));
}

static void on_excerpts(struct replica *r, void *arg, const struct ipc_answer *a)
{
	struct backfiller *b = arg;
	struct reader reader = reader_of(a->result);
	struct kv_step_result step;
	struct kv_result result;

	if (a->error == ERR_OK && kv_result_get(&reader, &result) && result.error == ERR_OK) {
		reader = reader_of(result.steps);
		if (kv_step_result_get(&reader, &step))
			buf_append(&b->step.excerpts, step.records);
	}
	b->step.has_failed = b->step.excerpts.size == 0;
	b->busy = false;
	want_backfill_step(r, STEP_MS + PAUSE_A_STEP * span_to_ms(b->step.took));
}

static void ask_for_excerpts(struct replica *r)
{
	struct backfiller *b = r->backfiller;
	struct buf from = { 0 }, steps = { 0 }, txn = { 0 };

	window_position_put(&from, &b->step.from);
	kv_step_put(&steps, &(struct kv_step){ .kind = STEP_EXCERPTS,
				.value = buf_bytes(&from),
				.limit = (uint32_t)MIN(PIECE_BYTES, r->o.window_memory / PIECES_IN_WINDOW) });
	kv_txn_put(&txn, &(struct kv_txn){ .steps = buf_bytes(&steps) });
	b->busy = true;
	b->asked = b->step.base;
	metric_set(r->metrics->window_fetching, 1);
	request_make(r, CLIENT_SELF, ++b->reads,
	    &(struct ipc_request){ .kind = REQUEST_READ,
		.level = LEVEL_LINEARIZABLE,
		.time_ms = request_regular_ms(r),
		.credential = CREDENTIAL_OF_NODE,
		.operation = buf_bytes(&txn) },
	    on_excerpts, b);
	buf_free(&from);
	buf_free(&steps);
	buf_free(&txn);
}

static void log_fetching(struct replica *r, bool is_fetching)
{
	struct backfiller *b = r->backfiller;

	if (b->is_fetching != is_fetching)
		log_info("%s floor=%" PRIu64,
		    is_fetching ? "fetching older revisions from other members" : "fetched older revisions",
		    b->step.base);
	b->is_fetching = is_fetching;
}

static void pause_backfill(struct replica *r)
{
	struct backfiller *b = r->backfiller;

	log_fetching(r, false);
	metric_set(r->metrics->window_fetching, b->step.awaits_entry && !b->step.lacks_archive);
	if (b->step.lacks_archive && !b->has_warned)
		log_warnx("this node cannot fetch the past revisions that other members hold: [window] disk "
			  "is less than twice [window] memory disk=%" PRIu64 " memory=%" PRIu64,
		    b->step.disk_bytes, r->o.window_memory);
	b->has_warned |= b->step.lacks_archive;
	b->asked = 0;
	if (b->step.need == BACKFILL_NOTHING)
		return;
	want_backfill_step(r, b->retry_ms);
	b->retry_ms = MIN(2 * b->retry_ms, RETRY_MS_MAX);
}

static void on_backfill_step(struct replica *r, struct backfill_step *s)
{
	struct backfiller *b = r->backfiller;
	bool has_advanced = s->base < b->asked;
	bool has_excerpts = s->excerpts.size > 0 && !s->has_failed;
	bool goes_on = !s->has_failed && (b->asked == 0 || has_advanced || has_excerpts);

	b->busy = false;
	if (has_excerpts)
		log_fetching(r, true);
	if (has_advanced) {
		b->retry_ms = RETRY_MS_LEAST;
		r->backfill_since = r->now;
	}
	buf_free(&s->excerpts);
	s->has_failed = false;
	if (s->need == BACKFILL_SEGMENT)
		want_backfill_step(r, LOOK_MS);
	else if (s->need == BACKFILL_EXCERPTS && goes_on)
		ask_for_excerpts(r);
	else
		pause_backfill(r);
}

static bool has_members_to_ask(const struct replica *r)
{
	return takes_part(r) && r->quarantined == NULL && r->meta.level >= FEATURE_LEVEL_BACKFILL &&
	       raft_config(r->raft)->count > 1;
}

struct instant backfiller_deadline(const struct replica *r)
{
	return r->backfiller->busy || !has_members_to_ask(r) ? INSTANT_NEVER : r->backfiller->at;
}

void backfiller_turn(struct replica *r)
{
	struct backfiller *b = r->backfiller;

	if (b->busy || !has_members_to_ask(r))
		return;
	/* A window that was complete may have lost revisions since. */
	if (b->table != r->table || (b->index != r->meta.applied_index && b->at.ns == INSTANT_NEVER.ns)) {
		b->retry_ms = RETRY_MS_LEAST;
		want_backfill_step(r, b->table != r->table ? 0 : RETRY_MS_LEAST);
	}
	b->index = r->meta.applied_index;
	b->table = r->table;
	if (!instant_passed(b->at, r->now))
		return;
	b->at = INSTANT_NEVER;
	b->busy = true;
	b->step.done = on_backfill_step;
	backfill_step_submit(r, &b->step);
}
