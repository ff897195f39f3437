/*
 * The backup worker: a shipper with real lanes and a real target, and the saver of scheduled backups. No other worker of a node has the
 * target's credentials.
 */
#include <stdlib.h>
#include <sysexits.h>

#include "common/crc.h"
#include "common/os/lane_thread.h"
#include "worker/backup/scheduled/saver.h"
#include "worker/backup/shipper.h"
#include "worker/backup/target/open.h"
#include "worker/replica/replica.h"
#include "worker/worker.h"

#define CHAIN_WEIGHT ((uint64_t)128 << 20)

/* The replica has one scan, and refuses a second backup. So the shipper and the saver take turns. The id 0 stands for none. */
struct scan_queue {
	uint64_t running;
	struct ipc_request waiting; /* its bytes are static */
};

struct backup_worker {
	struct lane_maker lanes;
	struct worker *worker;
	struct ipc *consensus;
	struct credential_source *credentials;
	struct shipper_env env;
	struct shipper *shipper; /* NULL without a target */
	struct saver *saver;
	struct scan_queue scans;
	struct loop_timer *tick, *stop_limit;
};

/* --- the queue for the scan --- */

static void advance_scan_queue(struct backup_worker *b)
{
	struct scan_queue *q = &b->scans;

	if (q->running == 0 && q->waiting.id != 0) {
		ipc_send_request(b->consensus, &q->waiting);
		q->running = q->waiting.id;
		q->waiting.id = 0;
	}
	saver_set_awaited(b->saver, q->waiting.id != 0);
}

static void leave_scan_queue(struct backup_worker *b, uint64_t id)
{
	if (b->scans.running == id)
		b->scans.running = 0;
	if (b->scans.waiting.id == id)
		b->scans.waiting.id = 0;
	advance_scan_queue(b);
}

/* --- what the shipper and the saver are given --- */

static struct lane *make_backup_lane(
    struct lane_maker *maker, const char *name, struct lane_work work, struct span brief)
{
	(void)brief;
	return lane_thread_new(((struct backup_worker *)maker)->worker->loop, name, work);
}

static void send_backup_shipper(void *arg, const struct ipc_shipper *m)
{
	ipc_send_shipper(((struct backup_worker *)arg)->consensus, m);
}

static void send_backup_read_log(void *arg, const struct ipc_read_log *m)
{
	ipc_send_read_log(((struct backup_worker *)arg)->consensus, m);
}

static void send_backup_request(void *arg, const struct ipc_request *m)
{
	struct backup_worker *b = arg;

	assert(m->kind == REQUEST_BACKUP && b->scans.waiting.id == 0);
	b->scans.waiting = *m;
	advance_scan_queue(b);
}

static void send_backup_credit(void *arg, const struct ipc_credit *m)
{
	ipc_send_credit(((struct backup_worker *)arg)->consensus, m);
}

static void send_backup_cancel(void *arg, const struct ipc_cancel *m)
{
	ipc_send_cancel(((struct backup_worker *)arg)->consensus, m);
	leave_scan_queue(arg, m->id);
}

static struct instant read_backup_clock(void *arg)
{
	return loop_now(((struct backup_worker *)arg)->worker->loop);
}

static uint64_t read_backup_wall_clock(void *arg)
{
	(void)arg;
	return clock_wall_ms();
}

/* The data may be on the same filesystem. Below twice the mark, the node would begin to give up files. */
static struct target *open_own_target(const struct conf *c, struct credential_source *credentials)
{
	struct buf why = { 0 };
	struct target *t =
	    target_open(c->backup_target, credentials, 2 * replica_free_mark_bytes(c->log_segment), &why);

	if (t == NULL)
		fatalx(EX_CONFIG, "[backup] target: %s", buf_text(&why));
	buf_free(&why);
	t->data_dir = xstrdup(c->node_data);
	return t;
}

/* --- events --- */

static void on_backup_tick(void *arg)
{
	struct backup_worker *b = arg;

	loop_timer_set(b->tick, shipper_tick(b->shipper));
}

static void on_backup_duty(void *arg, const struct ipc_duty *m)
{
	shipper_on_duty(((struct backup_worker *)arg)->shipper, m);
}

static void on_backup_answer(void *arg, const struct ipc_answer *m)
{
	struct backup_worker *b = arg;

	if (!m->more)
		leave_scan_queue(b, m->id);
	if (b->shipper != NULL)
		shipper_on_answer(b->shipper, m);
	saver_on_answer(b->saver, m);
}

static void on_backup_order(void *arg, const struct ipc_save *m)
{
	saver_on_order(((struct backup_worker *)arg)->saver, m);
}

static void on_backup_source_here(void *arg, uint64_t generation)
{
	struct backup_worker *b = arg;

	(void)generation;
	saver_reset(b->saver);
	if (b->shipper != NULL)
		on_backup_tick(b);
}

static void on_backup_source_gone(void *arg)
{
	struct backup_worker *b = arg;

	loop_timer_set(b->tick, INSTANT_NEVER);
	saver_reset(b->saver);
	if (b->shipper != NULL)
		shipper_stand_down(b->shipper);
}

/* It does not wait for the lanes, because the target may hang. */
static void end_backup_worker(void *arg)
{
	worker_exit(((struct backup_worker *)arg)->worker, EX_OK);
}

static void end_backup_if_drained(void *arg)
{
	const struct backup_worker *b = arg;

	if (saver_has_stopped(b->saver) && (b->shipper == NULL || shipper_is_drained(b->shipper)))
		end_backup_worker(arg);
}

/* --- the role --- */

static void start_shipper(struct backup_worker *b, const struct conf *c)
{
	struct shipper_options o = { .interval = c->backup_interval,
		.retention = c->backup_retention,
		.chain_weight = CHAIN_WEIGHT,
		.heartbeat = c->backup_heartbeat,
		.target = crc32c(0, bytes_text(c->backup_target)) };
	struct buf why = { 0 };

	if (!age_parse_recipients(c->backup_recipients, &o.recipients, &why))
		fatalx(EX_CONFIG, "[backup] recipients: %s", buf_text(&why));
	b->credentials = credential_source_new(c->backup_target, &c->backup_credentials_file);
	credential_source_report(b->credentials, b->worker->metrics);
	b->env.delta_target = open_own_target(c, b->credentials);
	b->env.base_target = open_own_target(c, b->credentials);
	b->shipper = shipper_new(&o, &b->env);
}

static void start_backup_worker(struct worker *w)
{
	static const struct ipc_handlers handlers = { .duty = on_backup_duty,
		.save = on_backup_order,
		.answer = on_backup_answer,
		.here = on_backup_source_here,
		.gone = on_backup_source_gone };
	struct backup_worker *b = xcalloc(1, sizeof(*b));
	char *path = conf_backup_socket_path(w->conf);

	w->role_state = b;
	b->worker = w;
	b->lanes.make = make_backup_lane;
	b->env = (struct shipper_env){ NULL, NULL, &b->lanes, w->metrics, send_backup_shipper,
		send_backup_read_log, send_backup_request, send_backup_credit, send_backup_cancel,
		read_backup_clock, read_backup_wall_clock, b };
	if (w->conf->backup_target[0] != '\0')
		start_shipper(b, w->conf);
	b->tick = loop_timer_new(w->loop, on_backup_tick, b);
	b->stop_limit = loop_timer_new(w->loop, end_backup_worker, b);
	loop_at_turn_end(w->loop, end_backup_if_drained, b);
	worker_must(ipc_dial(&b->consensus, w->loop, path, w->generation, &handlers, b), "dial", path);
	b->saver = saver_new(w, &b->env, b->consensus);
	free(path);
	worker_ready(w);
}

static void reload_backup_worker(struct worker *w, const struct conf *before)
{
	struct backup_worker *b = w->role_state;

	(void)before;
	saver_reload(b->saver);
	if (b->shipper == NULL)
		return;
	credential_source_load(b->credentials, &w->conf->backup_credentials_file);
	shipper_refresh(b->shipper);
}

static void stop_backup_worker(struct worker *w, struct span idle)
{
	struct backup_worker *b = w->role_state;

	(void)idle;
	saver_stop(b->saver);
	if (b->shipper != NULL)
		shipper_drain(b->shipper);
	loop_timer_set(b->stop_limit, instant_add(loop_now(w->loop), span_ms(SHIPPER_DRAIN_MS)));
}

const struct worker_role backup_role = {
	.name = "backup",
	.number = IPC_BACKUP,
	.start = start_backup_worker,
	.reload = reload_backup_worker,
	.stop = stop_backup_worker,
};
