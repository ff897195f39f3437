#include "worker/consensus/backup_link.h"

#include <stdlib.h>

#include "worker/consensus/backup_schedule.h"

#define SHOW_MS 1000

struct backup_link {
	struct worker *worker;
	struct replica *replica;
	struct ipc *ipc; /* NULL: it does not listen */
	struct loop_timer *timer;
	struct backup_schedule *schedule;
	bool has_shipper; /* one has reported, and is still there */
};

static void on_shipper_report(void *arg, const struct ipc_shipper *m)
{
	struct backup_link *l = arg;
	const struct ipc_duty duty = replica_shipper_reports(l->replica, m, loop_now(l->worker->loop));

	l->has_shipper = true;
	ipc_send_duty(l->ipc, &duty);
	loop_timer_set(l->timer, loop_now(l->worker->loop));
}

static void on_shipper_read(void *arg, const struct ipc_read_log *m)
{
	struct backup_link *l = arg;

	replica_read_log(l->replica, BACKUP_LINK_CLIENT, m, loop_now(l->worker->loop));
}

static void on_shipper_request(void *arg, const struct ipc_request *m)
{
	struct backup_link *l = arg;

	if (m->kind == REQUEST_BACKUP)
		replica_request(l->replica, BACKUP_LINK_CLIENT, m, loop_now(l->worker->loop));
}

static void on_shipper_credit(void *arg, const struct ipc_credit *m)
{
	replica_credit(((struct backup_link *)arg)->replica, BACKUP_LINK_CLIENT, m->id, m->bytes);
}

static void on_shipper_cancel(void *arg, const struct ipc_cancel *m)
{
	replica_cancel(((struct backup_link *)arg)->replica, BACKUP_LINK_CLIENT, m->id);
}

static void on_saver_idle(void *arg, const struct ipc_saver *m)
{
	struct backup_link *l = arg;

	(void)m;
	backup_schedule_on_saver(l->schedule, l->ipc);
}

static void on_saver_result(void *arg, const struct ipc_saved *m)
{
	backup_schedule_on_saved(((struct backup_link *)arg)->schedule, m);
}

static void on_shipper_gone(void *arg)
{
	struct backup_link *l = arg;

	replica_forget(l->replica, BACKUP_LINK_CLIENT);
	l->has_shipper = false;
	backup_schedule_on_gone(l->schedule);
}

/* A failure is no reason to stop the node. The next tick tries again, and the age of the backup shows it. */
static void listen_for_shipper(struct backup_link *l)
{
	static const struct ipc_handlers handlers = { .shipper = on_shipper_report,
		.read_log = on_shipper_read,
		.request = on_shipper_request,
		.credit = on_shipper_credit,
		.cancel = on_shipper_cancel,
		.saver = on_saver_idle,
		.saved = on_saver_result,
		.gone = on_shipper_gone };
	char *path = conf_backup_socket_path(l->worker->conf);

	if (ipc_listen(&l->ipc, l->worker->loop, path, l->worker->generation, &handlers, l) != ERR_OK)
		l->ipc = NULL;
	free(path);
}

static void on_backup_link_tick(void *arg)
{
	struct backup_link *l = arg;
	const struct instant now = loop_now(l->worker->loop);
	const bool has_target = l->worker->conf->backup_target[0] != '\0';
	const bool has_worker = has_target || l->worker->conf->backup_directory[0] != '\0';

	replica_show_shipping(l->replica, has_target, now);
	if (has_worker && l->ipc == NULL)
		listen_for_shipper(l);
	if (has_target || (has_worker && l->ipc == NULL))
		loop_timer_set(l->timer, instant_add(now, span_ms(SHOW_MS)));
}

struct backup_link *backup_link_start(struct worker *w, struct replica *r)
{
	struct backup_link *l = xmalloc(sizeof(*l));

	*l = (struct backup_link){ w, r, NULL, loop_timer_new(w->loop, on_backup_link_tick, l),
		backup_schedule_start(w, r), false };
	backup_link_reload(l);
	return l;
}

void backup_link_reload(struct backup_link *l)
{
	if (l == NULL)
		return;
	on_backup_link_tick(l);
	backup_schedule_reload(l->schedule);
}

void backup_link_stop(struct backup_link *l)
{
	if (l == NULL)
		return;
	loop_timer_set(l->timer, INSTANT_NEVER);
	if (l->worker->conf->backup_target[0] != '\0')
		replica_stop_shipping(l->replica, l->has_shipper, loop_now(l->worker->loop));
	backup_schedule_stop(l->schedule);
	replica_forget(l->replica, BACKUP_LINK_CLIENT);
	ipc_close(l->ipc);
	l->ipc = NULL;
}

void backup_link_answer(struct backup_link *l, const struct ipc_answer *a)
{
	ipc_send_any_answer(l->ipc, a);
}
