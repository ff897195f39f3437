#include "worker/consensus/backup_schedule.h"

#include <stdlib.h>
#include <sys/param.h>
#include <time.h>

#include "common/report/log.h"

#define TICK_MS_MAX 1000
#define TICKS_IN_PERIOD 32
#define PAUSE_MS_MIN 1000
#define PAUSE_MS_MAX (3600 * 1000)
#define ABSENCE_MS 20000 /* of the backup worker; a longer one is a failure */

/* A success makes up for a failure of the same or an earlier kind. */
enum backup_order { ORDER_NONE, ORDER_INSPECT, ORDER_SAVE };

struct backup_schedule {
	struct worker *worker;
	struct replica *replica;
	struct loop_timer *timer;
	struct ipc *saver; /* NULL: the backup worker takes no order now */
	struct instant missed_at; /* when its absence is a failure; INSTANT_NEVER: it is there */
	char *directory; /* follows the option between orders */
	enum backup_order order, failed;
	bool is_inspected; /* by this backup worker */
	bool has_lost_order; /* the last one ended with its worker */
	struct instant begun, retry;
	/* When the newest backup began. `last` is negative if that was before the machine's start. */
	uint64_t last_time;
	struct instant last;
	int64_t pause_ms; /* after the last failure; 0 after a success */
};

static struct instant schedule_in(const struct backup_schedule *s, int64_t ms)
{
	return instant_add(loop_now(s->worker->loop), span_ms(ms));
}

/* --- results --- */

static void fail_scheduled_backup(struct backup_schedule *s, enum backup_order order, struct bytes why)
{
	const int64_t most = MIN(span_to_ms(s->worker->conf->backup_every), PAUSE_MS_MAX);

	s->failed = MAX(s->failed, order);
	s->pause_ms = MIN(MAX(2 * s->pause_ms, PAUSE_MS_MIN), most);
	s->retry = schedule_in(s, s->pause_ms);
	metric_add(s->worker->metrics->backup_failures_total, 1);
	metric_set(s->worker->metrics->backup_failing, 1);
	log_warnx("a scheduled backup failed directory=%s reason=\"%.*s\" retry=%ds", s->directory,
	    (int)why.size, (const char *)why.data, (int)(s->pause_ms / 1000));
}

static void forget_backup_failure(struct backup_schedule *s)
{
	s->failed = ORDER_NONE;
	s->pause_ms = 0;
	metric_set(s->worker->metrics->backup_failing, 0);
}

static void note_newest_backup(struct backup_schedule *s, const struct ipc_saved *m, struct instant begun)
{
	s->last_time = m->time;
	s->last = begun;
	metric_set(s->worker->metrics->backup_last_time_seconds, m->time);
	metric_set(s->worker->metrics->backup_last_bytes, m->bytes);
}

void backup_schedule_on_saved(struct backup_schedule *s, const struct ipc_saved *m)
{
	const enum backup_order order = s->order;

	s->order = ORDER_NONE;
	s->has_lost_order &= order == ORDER_INSPECT;
	if (m->failure.size > 0) {
		fail_scheduled_backup(s, order, m->failure);
		return;
	}
	s->is_inspected = true;
	if (order >= s->failed)
		forget_backup_failure(s);
	if (order == ORDER_SAVE) {
		metric_add(s->worker->metrics->backups_total, 1);
		note_newest_backup(s, m, s->begun);
	} else if (m->time > s->last_time) {
		note_newest_backup(s, m, schedule_in(s, ((int64_t)m->time - time(NULL)) * 1000));
	}
}

void backup_schedule_on_saver(struct backup_schedule *s, struct ipc *ipc)
{
	s->saver = ipc;
	s->missed_at = INSTANT_NEVER;
	loop_timer_set(s->timer, schedule_in(s, 0));
}

/* A reload may have replaced the worker, so only a second loss counts. The next inspection removes the partial file. */
void backup_schedule_on_gone(struct backup_schedule *s)
{
	if (s->order != ORDER_NONE && s->has_lost_order)
		fail_scheduled_backup(s, s->order, bytes_text("the backup worker has ended again"));
	s->has_lost_order |= s->order != ORDER_NONE;
	s->order = ORDER_NONE;
	s->saver = NULL;
	s->is_inspected = false;
	s->missed_at = schedule_in(s, ABSENCE_MS);
}

/* --- the schedule --- */

static void follow_backup_directory(struct backup_schedule *s)
{
	if (strcmp(s->directory, s->worker->conf->backup_directory) == 0)
		return;
	free(s->directory);
	s->directory = xstrdup(s->worker->conf->backup_directory);
	s->is_inspected = false;
	if (s->missed_at.ns != INSTANT_NEVER.ns)
		s->missed_at = schedule_in(s, ABSENCE_MS);
	forget_backup_failure(s);
	note_newest_backup(s, &(struct ipc_saved){ 0 }, schedule_in(s, 0));
}

static void order_backup(struct backup_schedule *s, enum backup_order order)
{
	ipc_send_save(s->saver, &(struct ipc_save){ order == ORDER_INSPECT, replica_view(s->replica).cluster,
				    (uint32_t)s->worker->conf->backup_keep, bytes_text(s->directory) });
	s->saver = NULL;
	s->order = order;
	s->begun = schedule_in(s, 0);
}

static void back_up_if_due(struct backup_schedule *s)
{
	const struct span every = s->worker->conf->backup_every;
	const struct instant now = schedule_in(s, 0);
	const struct instant own_due = s->last_time > 0 ? (struct instant){ s->last.ns + every.ns } : now;

	if (s->directory[0] == '\0' || replica_view(s->replica).cluster == 0 ||
	    !instant_passed(s->retry, now))
		return;
	if (instant_passed(s->missed_at, now))
		fail_scheduled_backup(s, ORDER_INSPECT, bytes_text("the backup worker is not at work"));
	else if (s->saver != NULL && !s->is_inspected)
		order_backup(s, ORDER_INSPECT);
	else if (s->saver != NULL &&
		 instant_passed(replica_backup_turn(s->replica, own_due, every, now), now))
		order_backup(s, ORDER_SAVE);
}

static void on_schedule_tick(void *arg)
{
	struct backup_schedule *s = arg;
	const struct span every = s->worker->conf->backup_every;
	const bool wanted = s->worker->conf->backup_directory[0] != '\0';

	metric_set(s->worker->metrics->backup_interval_seconds, wanted ? (uint64_t)every.ns : 0);
	if (s->order == ORDER_NONE) {
		follow_backup_directory(s);
		back_up_if_due(s);
	}
	if (wanted || s->directory[0] != '\0')
		loop_timer_set(
		    s->timer, schedule_in(s, MIN(span_to_ms(every) / TICKS_IN_PERIOD, TICK_MS_MAX)));
}

struct backup_schedule *backup_schedule_start(struct worker *w, struct replica *r)
{
	struct backup_schedule *s = xmalloc(sizeof(*s));

	*s = (struct backup_schedule){ .worker = w, .replica = r, .directory = xstrdup("") };
	s->timer = loop_timer_new(w->loop, on_schedule_tick, s);
	return s;
}

void backup_schedule_reload(struct backup_schedule *s)
{
	/* The cause may be mended, and no attempt shows that while another node has stepped in. */
	metric_set(s->worker->metrics->backup_failing, 0);
	s->has_lost_order = false;
	s->retry = schedule_in(s, 0);
	loop_timer_set(s->timer, s->retry);
}

void backup_schedule_stop(struct backup_schedule *s)
{
	loop_timer_set(s->timer, INSTANT_NEVER);
}
