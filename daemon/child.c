#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <sys/wait.h>
#include <sysexits.h>
#include <unistd.h>

#include "common/ipc/roles.h"
#include "daemon/child.h"
#include "daemon/spawn.h"

/* While a worker starts, a single step, such as a large sync, may take this many times the silence that is allowed
 * afterwards. */
#define START_SILENCES 6

static void on_again(void *arg)
{
	child_start(arg);
}

static void on_limit(void *arg)
{
	struct child *c = arg;

	log_warnx("%s worker did not stop in time, killing it pid=%d", c->name, (int)c->pid);
	child_kill(c);
}

void child_set_role(struct child *c, enum ipc_role role)
{
	assert(c->state == CHILD_DOWN);
	c->role = role;
	if (role == IPC_HTTP)
		snprintf(c->name, sizeof(c->name), "http %u", c->number);
	else
		snprintf(c->name, sizeof(c->name), "%s", ipc_roles[role].name);
}

void child_init(struct child *c, struct child_env *env, enum ipc_role role, unsigned number)
{
	*c = (struct child){ .env = env, .number = number };
	child_set_role(c, role);
	c->again = loop_timer_new(env->loop, on_again, c);
	c->limit = loop_timer_new(env->loop, on_limit, c);
}

void child_fini(struct child *c)
{
	loop_timer_free(c->again);
	loop_timer_free(c->limit);
	ipc_close(c->ipc);
	c->ipc = NULL;
}

static void on_child_hello(void *arg, const struct ipc_hello *m)
{
	struct child *c = arg;

	if (m->generation != c->generation || c->state != CHILD_STARTING)
		return;
	c->state = CHILD_READY;
	c->heard = loop_now(c->env->loop);
	log_info("%s worker is ready pid=%d after=%" PRId64 "ms", c->name, (int)c->pid,
	    span_to_ms(instant_between(c->started, c->heard)));
	c->env->on_ready(c->env->arg, c);
}

static void on_child_progress(void *arg, const struct ipc_progress *m)
{
	struct child *c = arg;

	c->heard = loop_now(c->env->loop);
	c->env->on_progress(c->env->arg, c, m->doing, m->percent);
}

static void on_child_membership(void *arg, const struct ipc_membership *m)
{
	const struct child *c = arg;

	c->env->on_membership(c->env->arg, m);
}

static void on_pong(void *arg, const struct ipc_pong *m)
{
	struct child *c = arg;

	c->heard = loop_now(c->env->loop);
	c->stuck = span_ms(m->stuck_ms);
}

/* The worker has closed its end of the channel: it is exiting, or it can no longer be controlled. */
static void on_child_gone(void *arg)
{
	child_kill(arg);
}

static const struct ipc_handlers handlers = {
	.hello = on_child_hello,
	.progress = on_child_progress,
	.membership = on_child_membership,
	.pong = on_pong,
	.gone = on_child_gone,
};

static void encode_conf_for(const struct child *c, struct buf *to)
{
	conf_encode(c->env->conf, ipc_roles[c->role].files, to);
}

static struct bytes ticket_key_of(const struct child *c)
{
	return bytes_of(&c->env->ticket_key, sizeof(c->env->ticket_key));
}

static void send_config(struct child *c)
{
	SCOPED_BUF options = { 0 };
	struct ipc_config m = {
		.generation = c->generation,
		.role = (uint8_t)c->role,
		.number = c->number,
		.start_us = (uint64_t)c->env->start.ns / 1000,
		.slot = c->slot,
		.ticket_key = ticket_key_of(c),
		.tls_sockets = c->env->tls_sockets,
		.plain_sockets = c->env->plain_sockets,
		.consul_sockets = c->env->consul_sockets,
		.metrics_sockets = c->env->metrics_sockets,
	};

	encode_conf_for(c, &options);
	m.options = buf_bytes(&options);
	ipc_send_config(c->ipc, &m);
	child_report_conf(c);
}

static pid_t spawn(struct child *c, int channel)
{
	char number[16];
	const char *argv[] = { "holdfast-worker", ipc_roles[c->role].name,
		c->role == IPC_HTTP ? number : NULL, NULL };
	struct spawn s = { .argv = argv,
		.channel = channel,
		.metrics = c->env->board_fd,
		.lock = -1,
		.uses_target = c->role == IPC_BACKUP || c->role == IPC_STANDBY,
		.user = &c->env->user };

	snprintf(number, sizeof(number), "%u", c->number);
	if (c->role == IPC_HTTP) {
		s.sockets = c->env->sockets;
		s.socket_count = c->env->socket_count;
	} else if (c->role != IPC_BACKUP) {
		s.lock = c->env->lock;
		s.huge_pages = true;
	}
	return spawn_worker(&s);
}

void child_start(struct child *c)
{
	int fds[2];

	assert(c->state == CHILD_DOWN && c->pid == 0 && c->ipc == NULL);
	c->started = c->heard = loop_now(c->env->loop);
	c->share = 0;
	c->stuck = span_ms(0);
	c->version = c->env->version;
	if (ipc_pair(fds) != ERR_OK)
		fatal(EX_OSERR, "cannot create a channel to the %s worker", c->name);
	c->pid = spawn(c, fds[1]);
	/* Otherwise the channel would stay open when the worker ends. */
	close(fds[1]);
	if (c->pid == -1) {
		log_error("cannot start the %s worker", c->name);
		c->pid = 0;
		close(fds[0]);
		if (!child_restart(c, false))
			fatalx(EX_UNAVAILABLE, "the %s worker cannot be started", c->name);
		return;
	}
	c->state = CHILD_STARTING;
	c->slot = metric_slot_take(c->env->board);
	c->generation = ++c->env->generation;
	c->ipc = ipc_open_pair(c->env->loop, fds[0], IPC_SUPERVISOR, &handlers, c);
	send_config(c);
	if (c->role == IPC_CONSENSUS || c->role == IPC_STANDBY)
		child_set_http_workers(c);
	log_info("%s worker started pid=%d generation=%" PRIu64, c->name, (int)c->pid, c->generation);
}

void child_stop(struct child *c, struct span idle, struct span limit)
{
	loop_timer_set(c->again, INSTANT_NEVER);
	if (c->state == CHILD_DOWN || (c->state == CHILD_STOPPING && idle.ns > 0))
		return;
	c->state = CHILD_STOPPING;
	ipc_send_stop(c->ipc, &(struct ipc_stop){ .idle_ms = (uint32_t)span_to_ms(idle) });
	loop_timer_set(c->limit, instant_add(loop_now(c->env->loop), limit));
}

void child_kill(struct child *c)
{
	if (c->pid > 0)
		kill(c->pid, SIGKILL);
}

void child_accept(struct child *c, uint64_t share)
{
	assert(c->role == IPC_HTTP && c->state == CHILD_READY);
	if (share == c->share)
		return;
	c->share = share;
	ipc_send_accept(c->ipc, &(struct ipc_accept){ .sockets = share });
}

void child_set_http_workers(struct child *c)
{
	if (c->ipc == NULL || c->env->http_workers == c->share)
		return;
	c->share = c->env->http_workers;
	ipc_send_http_workers(c->ipc, &(struct ipc_http_workers){ .numbers = c->share });
}

void child_report_conf(struct child *c)
{
	if (c->ipc != NULL && (c->role == IPC_HTTP || c->role == IPC_CONSENSUS))
		ipc_send_conf_report(c->ipc, &(struct ipc_conf_report){ buf_bytes(&c->env->conf_report) });
}

void child_reload(struct child *c)
{
	SCOPED_BUF options = { 0 };

	if (c->ipc == NULL)
		return;
	encode_conf_for(c, &options);
	ipc_send_reload(
	    c->ipc, &(struct ipc_reload){ .options = buf_bytes(&options), .ticket_key = ticket_key_of(c) });
}

void child_check(struct child *c, struct span silence)
{
	struct instant now = loop_now(c->env->loop);

	if (c->state != CHILD_READY)
		return;
	if (instant_between(c->heard, now).ns > silence.ns) {
		log_errorx("%s worker is unresponsive, killing it pid=%d silent=%" PRId64 "ms", c->name,
		    (int)c->pid, span_to_ms(instant_between(c->heard, now)));
		child_kill(c);
		return;
	}
	ipc_send_ping(c->ipc, &(struct ipc_ping){ .number = (uint64_t)now.ns });
}

void child_forgive(struct child *c)
{
	c->heard = loop_now(c->env->loop);
}

bool child_progresses(const struct child *c, struct span within)
{
	struct span silent = instant_between(c->heard, loop_now(c->env->loop));

	if (c->state == CHILD_STARTING)
		return silent.ns < span_times(c->env->conf->supervisor_silence, START_SILENCES).ns;
	return c->state != CHILD_READY || (silent.ns < within.ns && c->stuck.ns < within.ns);
}

static void log_death(const struct child *c, int status)
{
	int64_t lived_ms = span_to_ms(instant_between(c->started, loop_now(c->env->loop)));

	if (WIFSIGNALED(status))
		log_warnx("%s worker was killed pid=%d signal=%d lived=%" PRId64 "ms", c->name, (int)c->pid,
		    WTERMSIG(status), lived_ms);
	else if (c->state == CHILD_STOPPING)
		log_info("%s worker stopped pid=%d status=%d", c->name, (int)c->pid, WEXITSTATUS(status));
	else
		log_warnx("%s worker exited pid=%d status=%d lived=%" PRId64 "ms", c->name, (int)c->pid,
		    WEXITSTATUS(status), lived_ms);
}

void child_reap(struct child *c, int status)
{
	assert(c->state != CHILD_DOWN && c->pid > 0);
	log_death(c, status);
	ipc_close(c->ipc);
	c->ipc = NULL;
	c->pid = 0;
	metric_slot_release(c->env->board, c->slot);
	c->state = CHILD_DOWN;
	loop_timer_set(c->limit, INSTANT_NEVER);
}

bool child_restart(struct child *c, bool was_ready)
{
	/* The node serves without a backup worker, so that one is never given up. */
	struct instant when = restart_after(
	    &c->restart, c->started, was_ready || c->role == IPC_BACKUP, loop_now(c->env->loop));

	assert(c->state == CHILD_DOWN);
	loop_timer_set(c->again, when);
	if (when.ns == INSTANT_NEVER.ns)
		return false;
	metric_add(&c->env->metrics->worker_restarts_total[ipc_roles[c->role].worker], 1);
	return true;
}
