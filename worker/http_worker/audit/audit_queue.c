#include "worker/http_worker/audit/audit_queue.h"

#include <errno.h>
#include <inttypes.h>
#include <string.h>

#include "common/os/lane_thread.h"
#include "common/report/log_limit.h"
#include "common/text/json_string.h"
#include "worker/http_worker/audit/audit_file.h"

#define GATHER_MS 5
#define RETRY_MS 100
#define STALL_MS 2000
#define EXIT_MS 500

struct audit_queue {
	struct worker *worker;
	struct lane *lane;
	struct loop_timer *next, *stall, *last_moment;
	struct buf lines;
	size_t line_count, batch_lines, batch_bytes;
	struct instant batch_since;
	uint64_t lost; /* and not told in the audit log yet */
	struct log_limit complaints;
	bool busy; /* the timer `next` is set, or the lane has the job */
	bool failing, reopen;

	/* These belong to the lane while it has the job. */
	struct job job;
	struct audit_file file;
	struct buf batch;
	int error;
};

static struct instant queue_now(const struct audit_queue *q)
{
	return loop_now(q->worker->loop);
}

static size_t audit_bytes_waiting(const struct audit_queue *q)
{
	return q->lines.size + q->batch_bytes;
}

static void show_audit_stuck(void *arg)
{
	const struct audit_queue *q = arg;

	metric_set(q->worker->metrics->audit_stuck, !audit_queue_keeps_up(q));
}

static void plan_audit_batch(struct audit_queue *q)
{
	show_audit_stuck(q);
	metric_set(q->worker->metrics->audit_waiting_bytes, audit_bytes_waiting(q));
	if (q->busy || (audit_bytes_waiting(q) == 0 && !q->failing && !q->reopen))
		return;
	q->busy = true;
	loop_timer_set(q->next, instant_add(queue_now(q), span_ms(q->failing ? RETRY_MS : GATHER_MS)));
}

static void begin_audit_line(struct audit_queue *q)
{
	char time[LOG_TIME_BYTES];

	log_put_time(time);
	buf_printf(&q->lines, "{\"time\":\"%s\",\"node\":", time);
	text_put_json(&q->lines, bytes_text(q->worker->conf->node_id));
	q->line_count++;
}

static void tell_audit_losses(struct audit_queue *q)
{
	begin_audit_line(q);
	buf_printf(&q->lines, ",\"lost\":%" PRIu64 "}\n", q->lost);
	if (log_limit_allows(&q->complaints, queue_now(q), LOG_LIMIT_CHANGES))
		log_warnx("audit log lines were lost lost=%" PRIu64, q->lost);
	q->lost = 0;
}

void audit_queue_add(struct audit_queue *q, struct bytes members, size_t room)
{
	if (audit_bytes_waiting(q) >= room) {
		metric_add(q->worker->metrics->audit_lines_lost_total, 1);
		if (q->lost++ == 0 && log_limit_allows(&q->complaints, queue_now(q), LOG_LIMIT_CHANGES))
			log_warnx(
			    "the audit log cannot keep up and is losing lines: check its disk or reader");
		return;
	}
	begin_audit_line(q);
	buf_append(&q->lines, members);
	buf_append_text(&q->lines, "}\n");
	plan_audit_batch(q);
}

bool audit_queue_keeps_up(const struct audit_queue *q)
{
	return !q->failing && audit_bytes_waiting(q) < AUDIT_ROOM_CHANGE &&
	       !instant_passed(instant_add(q->batch_since, span_ms(STALL_MS)), queue_now(q));
}

void audit_queue_reopen(struct audit_queue *q)
{
	q->reopen = true;
	plan_audit_batch(q);
}

static void exit_after_audit(void *arg)
{
	struct audit_queue *q = arg;
	size_t unwritten = q->line_count + q->batch_lines;

	metric_add(q->worker->metrics->audit_lines_lost_total, unwritten);
	if (unwritten > 0)
		log_warnx("stopped before the audit log was written lost=%" PRIu64, q->lost + unwritten);
	worker_exit(q->worker, 0);
}

void audit_queue_exit(struct audit_queue *q)
{
	if (audit_bytes_waiting(q) == 0)
		exit_after_audit(q);
	if (q->last_moment != NULL)
		return;
	q->last_moment = loop_timer_new(q->worker->loop, exit_after_audit, q);
	loop_timer_set(q->last_moment, instant_add(queue_now(q), span_ms(EXIT_MS)));
}

/* --- batches --- */

static void submit_audit_batch(void *arg)
{
	struct audit_queue *q = arg;

	if (q->batch.size == 0) {
		struct buf empty = q->batch;

		q->batch = q->lines;
		q->batch_bytes = q->lines.size;
		q->batch_lines = q->line_count;
		q->batch_since = queue_now(q);
		loop_timer_set(q->stall, instant_add(q->batch_since, span_ms(STALL_MS)));
		q->lines = empty;
		q->line_count = 0;
	}
	q->file.reopen |= q->reopen;
	q->reopen = false;
	lane_submit(q->lane, &q->job);
}

static void write_audit_batch(void *arg, struct jobs *jobs)
{
	struct audit_queue *q = arg;

	(void)jobs;
	q->error = audit_file_write(&q->file, &q->batch);
}

static void note_audit_error(struct audit_queue *q)
{
	bool before = q->failing;

	q->failing = q->error != 0 && q->error != EAGAIN;
	if (q->failing == before || !log_limit_allows(&q->complaints, queue_now(q), LOG_LIMIT_CHANGES))
		return;
	if (q->failing)
		log_errorx("cannot write the audit log %s: %s", q->file.path, strerror(q->error));
	else
		log_info("writing to the audit log has resumed");
}

static void on_audit_batch_done(void *arg, struct job *job)
{
	struct audit_queue *q = arg;

	(void)job;
	note_audit_error(q);
	q->busy = false;
	if (q->batch.size == 0) {
		metric_add(q->worker->metrics->audit_lines_total, q->batch_lines);
		q->batch_lines = q->batch_bytes = 0;
		q->batch_since = INSTANT_NEVER;
		if (q->lost > 0)
			tell_audit_losses(q);
	}
	plan_audit_batch(q);
	if (q->last_moment != NULL)
		audit_queue_exit(q);
}

struct audit_queue *audit_queue_new(struct worker *w)
{
	struct audit_queue *q = xcalloc(1, sizeof(*q));

	q->worker = w;
	q->file = (struct audit_file){
		.path = xstrdup(w->conf->audit_file), .syncs = w->conf->audit_required, .fd = -1
	};
	q->next = loop_timer_new(w->loop, submit_audit_batch, q);
	q->stall = loop_timer_new(w->loop, show_audit_stuck, q);
	q->lane = lane_thread_new(
	    w->loop, "audit", (struct lane_work){ write_audit_batch, on_audit_batch_done, q });
	/* A file that hangs must not get this worker killed. */
	lane_thread_waits_outside(q->lane);
	q->busy = true;
	submit_audit_batch(q);
	return q;
}
