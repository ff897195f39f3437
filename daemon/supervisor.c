#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <sysexits.h>
#include <time.h>
#include <unistd.h>

#include "common/conf/etcd_mode.h"
#include "common/report/etcd_words.h"
#include "config.h"
#include "common/report/process.h"
#include "daemon/args.h"
#include "daemon/backup_keys.h"
#include "daemon/conf_report.h"
#include "daemon/credentials.h"
#include "daemon/datadir_watch.h"
#include "daemon/key_upkeep.h"
#include "daemon/volume_fit.h"
#include "daemon/workers.h"
#include "daemon/notify.h"
#include "daemon/opening.h"
#include "daemon/reload.h"
#include "daemon/reload_socket.h"
#include "daemon/spawn.h"
#include "daemon/supervisor.h"

#define CHECK_MAX span_ms(3000)
#define STATUS_BYTES 512
#define STOPPING "the node is stopping; its log says why"
#define LINGERING "the node serves nothing until it is restarted; check its data directory first"
/* How much more time systemd is asked for, while a start or stop makes progress. */
#define EXTENSION span_ms(30000)

enum phase { OPENING, RUNNING, STOPPING_HTTP, STOPPING_BACKUP, STOPPING_CONSENSUS, KILLING };

struct supervisor {
	struct conf *conf;
	char **argv;
	struct loop *loop;
	struct child_env env;
	struct opening opening;
	struct workers workers;
	struct reload_socket *reloads;
	bool starting; /* a start or reload is in progress */
	bool started; /* the start is complete */
	bool waited; /* the status for systemd says what for */
	bool established; /* the node has its place in a cluster; only known with [etcd] process */
	bool serves; /* and it knows a leader, which the log has not said yet */
	bool watched; /* systemd expects notify_alive() every `watchdog` */
	struct span watchdog;

	enum phase phase;
	int status; /* the exit status */
	int stop_signal; /* 0: none has come */
	bool has_warned_of_backup;
	bool lingers; /* after its workers have ended, until it is told to stop */
	struct loop_timer *check;
	struct instant check_due;
	struct key_upkeep keys;
};

/* The status line of a running node for systemd. */
static void put_status(const struct supervisor *s, char out[static STATUS_BYTES])
{
	snprintf(out, STATUS_BYTES, "running with %" PRIu64 " http workers", s->conf->http_workers);
}

/* Reports to systemd if all workers are ready now. Whoever waits for etcd's line sends a request next, so a node that waits in a
 * takeover writes that line later. */
static void report_ready(struct supervisor *s)
{
	char status[STATUS_BYTES];

	if (s->phase != RUNNING || !workers_are_ready(&s->workers))
		return;
	if (s->serves)
		log_info("ready to serve client requests");
	s->serves = false;
	if (!s->starting)
		return;
	if (etcd_mode_has(s->conf, ETCD_MODE_READY_WITH_LEADER) && !s->established) {
		notify_status("waiting for a quorum");
		return;
	}
	s->starting = false;
	s->started = true;
	log_info("all workers have started http_workers=%" PRIu64, s->conf->http_workers);
	put_status(s, status);
	notify_ready(status);
	reload_socket_reply(s->reloads, RELOAD_DONE, "");
}

static void on_start_progress(void *arg, struct child *c, struct bytes doing, unsigned percent)
{
	const struct supervisor *s = arg;
	char status[STATUS_BYTES];

	if (s->phase != RUNNING)
		return;
	if (doing.size > 0)
		snprintf(status, sizeof(status), "%s worker: %.*s, %u %%", c->name, (int)doing.size,
		    (const char *)doing.data, percent);
	else
		put_status(s, status);
	if (doing.size > 0 || !s->starting)
		notify_status(status);
}

static void on_ready(void *arg, struct child *c)
{
	struct supervisor *s = arg;

	(void)c;
	if (s->phase != RUNNING)
		return;
	workers_balance(&s->workers);
	report_ready(s);
}

/* --- the end --- */

/* Only a consensus worker that is at work knows what the target lacks. */
static void warn_of_unshipped_writes(struct supervisor *s)
{
	const struct child *c = &s->workers.consensus;

	if (!s->started || s->conf->backup_target[0] == '\0' || c->role != IPC_CONSENSUS ||
	    c->state == CHILD_READY || s->has_warned_of_backup)
		return;
	s->has_warned_of_backup = true;
	log_warnx("this node is stopping, but the continuous backup may lack its last writes, "
		  "because the consensus worker is not ready");
}

/* Takes the next step of stopping, if the workers of the last one have ended. */
static void proceed(struct supervisor *s)
{
	if (s->phase == STOPPING_HTTP && workers_alive(&s->workers, IPC_HTTP) == 0) {
		s->phase = STOPPING_BACKUP;
		workers_stop(&s->workers, IPC_BACKUP);
	}
	if (s->phase == STOPPING_BACKUP &&
	    (workers_alive(&s->workers, IPC_BACKUP) == 0 || workers_alive(&s->workers, IPC_CONSENSUS) == 0)) {
		s->phase = STOPPING_CONSENSUS;
		warn_of_unshipped_writes(s);
		workers_stop(&s->workers, IPC_CONSENSUS);
	}
	if (s->phase > RUNNING &&
	    workers_alive(&s->workers, IPC_HTTP) + workers_alive(&s->workers, IPC_CONSENSUS) == 0)
		loop_stop(s->loop);
}

static void begin_stop(struct supervisor *s, int status)
{
	s->status = status;
	s->phase = STOPPING_HTTP;
	key_upkeep_stop(&s->keys);
	notify_stopping(
	    status == EX_OK ? "finishing the requests in progress" : "stopping; the log says why");
	reload_socket_reply(s->reloads, RELOAD_FAILED, STOPPING);
	/* First, so that none of them is started again. */
	workers_dismiss(&s->workers);
	/* The consensus worker stops later, because the requests in progress need it. */
	workers_stop(&s->workers, IPC_HTTP);
	proceed(s);
}

static void on_membership(void *arg, const struct ipc_membership *m)
{
	struct supervisor *s = arg;
	char status[STATUS_BYTES];

	if (s->phase != RUNNING)
		return;
	if (m->state == MEMBERSHIP_REMOVED) {
		begin_stop(s, EX_OK);
	} else if (m->state == MEMBERSHIP_IMPORTS) {
		workers_reload(&s->workers, (struct reload){ .replace_consensus = true });
	} else if (m->state == MEMBERSHIP_PROMOTED) {
		workers_promote(&s->workers);
		put_status(s, status);
		if (s->waited)
			notify_status(status);
	} else {
		/* Whoever replaces etcd node by node goes on only when this one has started. */
		s->established |= m->state != MEMBERSHIP_PENDING;
		s->serves = m->state == MEMBERSHIP_ESTABLISHED;
		report_ready(s);
		put_status(s, status);
		if (m->text.size > 0)
			snprintf(
			    status, sizeof(status), "%.*s", (int)m->text.size, (const char *)m->text.data);
		status[strcspn(status, "\n")] = '\0';
		if (m->text.size > 0 || s->waited)
			notify_status(status);
		s->waited = m->text.size > 0;
	}
}

static void on_stop_signal(void *arg, int number)
{
	struct supervisor *s = arg;

	if (s->phase <= RUNNING) {
		log_info("stopping signal=%d", number);
		s->stop_signal = number;
		begin_stop(s, EX_OK);
	} else if (s->phase != KILLING) {
		log_warnx("received a second signal while stopping: killing the workers signal=%d", number);
		s->phase = KILLING;
		workers_kill(&s->workers);
	}
}

static sigset_t block_stop_signals(void)
{
	sigset_t set;

	sigemptyset(&set);
	sigaddset(&set, SIGTERM);
	sigaddset(&set, SIGINT);
	sigprocmask(SIG_BLOCK, &set, NULL);
	return set;
}

/* The last writes of an orderly stop could go to the other directory. And an automatic restart would serve that one, so the
 * supervisor stays. Under a watchdog it cannot, but Holdfast's units do not restart after this status. */
static void on_data_lost(void *arg, int number)
{
	struct supervisor *s = arg;
	/* A standby serves nobody, and fetches its data again. */
	const bool is_standby = s->workers.consensus.role != IPC_CONSENSUS;

	(void)number;
	if ((s->lingers = s->phase <= RUNNING && !s->watched && !is_standby)) {
		log_errorx(LINGERING);
		notify_status(LINGERING);
	}
	s->status = is_standby ? EX_UNAVAILABLE : EX_CANTCREAT;
	s->phase = KILLING;
	block_stop_signals();
	key_upkeep_stop(&s->keys);
	workers_dismiss(&s->workers);
	workers_kill(&s->workers);
	proceed(s);
}

static void linger(void)
{
	const sigset_t set = block_stop_signals();

	signal(SIGHUP, SIG_IGN);
	sigwait(&set, &(int){ 0 });
}

/* --- another configuration --- */

static void log_exposure(const struct conf *c)
{
	if (conf_exposure(c) != NULL)
		log_warnx("%s", etcd_words_of(conf_exposure(c)).text);
}

static void publish_conf(struct supervisor *s, const struct conf *wanted, const char *refused)
{
	conf_report(s->conf, wanted, refused, &s->env.conf_report);
	workers_report_conf(&s->workers);
}

/* Takes the configuration. */
static void go_over(struct supervisor *s, struct conf *conf, const struct reload *plan)
{
	conf_free(s->conf);
	s->conf = conf;
	s->env.conf = conf;
	s->starting = true;
	log_set_level(conf->log_level);
	log_set_json(conf_logs_json(conf));
	publish_conf(s, NULL, "");
	if (s->phase == OPENING)
		return; /* the workers aren't started yet, and will get it then */
	log_exposure(conf);
	key_upkeep_start(&s->keys, s->conf);
	workers_reload(&s->workers, *plan);
	report_ready(s);
}

static void refuse_reload(struct supervisor *s, struct buf *why)
{
	SCOPED_TEXT status = xasprintf("the configuration was not reloaded: %s", buf_text(why));

	log_errorx("%s", status);
	if (!s->starting)
		notify_ready(status);
	reload_socket_reply(s->reloads, RELOAD_REFUSED, status);
}

static void accept_reload(struct supervisor *s, const struct reload *plan, struct buf *changes)
{
	SCOPED_TEXT text =
	    xasprintf("the configuration was reloaded changes=%u: %s", plan->changes, buf_text(changes));

	log_info("%s", text);
	reload_socket_reply(s->reloads, RELOAD_ACCEPTED, text);
}

static void reload_conf(struct supervisor *s)
{
	SCOPED_BUF told = { 0 };
	struct reload plan;
	struct conf *conf;
	bool valid;

	if (s->started)
		notify_reloading();
	valid =
	    args_reload(s->argv, &conf, &told) == ERR_OK && credentials_read(conf, s->conf, &told) == ERR_OK;
	if (valid)
		backup_keys_read(conf, s->conf);
	/* A volume that has grown counts from the next start on, because the segment cannot change before. */
	if (valid)
		volume_fit(conf, s->conf->volume);
	/* The listeners come last, because their change cannot be taken back. */
	if (!valid || reload_plan(s->conf, conf, &plan, &told) != ERR_OK ||
	    opening_follow(&s->opening, conf, &told) != ERR_OK) {
		publish_conf(s, valid ? conf : NULL, buf_text(&told));
		refuse_reload(s, &told);
		conf_free(conf);
	} else {
		accept_reload(s, &plan, &told);
		go_over(s, conf, &plan);
	}
}

static void on_reload_request(void *arg)
{
	struct supervisor *s = arg;

	if (s->phase <= RUNNING)
		reload_conf(s);
	else
		reload_socket_reply(s->reloads, RELOAD_FAILED, STOPPING);
}

static void on_reload_signal(void *arg, int number)
{
	(void)number;
	on_reload_request(arg);
}

/* --- deaths and silences --- */

/* These exit statuses mean that a restart would fail in the same way. */
static bool is_permanent(int status)
{
	static const int codes[] = { EX_CANTCREAT, EX_IOERR, EX_TEMPFAIL, EX_NOPERM, EX_CONFIG };

	for (size_t i = 0; i < countof(codes); i++)
		if (WIFEXITED(status) && WEXITSTATUS(status) == codes[i])
			return true;
	return false;
}

/* The worker has died unexpectedly. */
static void restart(struct supervisor *s, struct child *c, bool was_ready)
{
	if (child_restart(c, was_ready))
		return;
	log_errorx("%s worker died %d times within a minute before it became ready, stopping", c->name,
	    RESTART_FAILURES_MAX);
	begin_stop(s, EX_UNAVAILABLE);
}

static void on_death(struct supervisor *s, struct child *c, int status)
{
	enum child_state before = c->state;

	child_reap(c, status);
	workers_note_death(&s->workers, c);
	if (s->phase != RUNNING) {
		if (c == &s->workers.consensus && status != 0)
			warn_of_unshipped_writes(s);
		proceed(s);
		return;
	}
	if (is_permanent(status) && c->role != IPC_BACKUP) {
		log_errorx("%s worker failed and will not be restarted, stopping status=%d", c->name,
		    WEXITSTATUS(status));
		begin_stop(s, WEXITSTATUS(status));
		return;
	}
	/* It was stopped only to be replaced. */
	if (c->wanted && before == CHILD_STOPPING)
		child_start(c);
	else if (c->wanted)
		restart(s, c, before == CHILD_READY);
	if (s->phase == RUNNING)
		workers_balance(&s->workers);
}

static void on_child_signal(void *arg, int number)
{
	struct supervisor *s = arg;
	struct child *c;
	int status;
	pid_t pid;

	(void)number;
	/* One signal may stand for several deaths. */
	while ((pid = waitpid(-1, &status, WNOHANG)) > 0)
		if ((c = workers_find(&s->workers, pid)) != NULL)
			on_death(s, c, status);
}

static struct span check_every(const struct supervisor *s)
{
	struct span every = { s->conf->supervisor_silence.ns / 5 };

	if (s->watched && s->watchdog.ns / 3 < every.ns)
		every.ns = s->watchdog.ns / 3;
	return every.ns < CHECK_MAX.ns ? every : CHECK_MAX;
}

/* A start may take any time while it makes progress. For the watchdog, the workers must make progress, too. A silent
 * worker is replaced here; so systemd has to act only if that doesn't help, as with a disk that hangs. */
static void tell_systemd(struct supervisor *s)
{
	bool starting =
	    !s->started && !workers_are_ready(&s->workers) && workers_progress(&s->workers, EXTENSION);

	if (starting || s->phase > RUNNING)
		notify_extend(EXTENSION);
	if (s->watched && workers_progress(&s->workers, s->watchdog))
		notify_alive();
}

static void check_child(void *arg, struct child *c)
{
	const struct supervisor *s = arg;

	child_check(c, s->conf->supervisor_silence);
}

static void forgive_child(void *arg, struct child *c)
{
	(void)arg;
	child_forgive(c);
}

static void on_check(void *arg)
{
	struct supervisor *s = arg;
	struct span silence = s->conf->supervisor_silence;
	struct instant now = loop_now(s->loop);
	/* If the supervisor itself was suspended, it has missed the workers' answers, so they must not be killed for
	 * their silence. */
	bool late = instant_between(s->check_due, now).ns > silence.ns / 5;

	if (late)
		workers_each(&s->workers, forgive_child, NULL);
	workers_each(&s->workers, check_child, s);
	tell_systemd(s);
	notify_flush();
	process_measure(s->env.metrics);
	log_tell_lost();
	s->check_due = instant_add(now, check_every(s));
	loop_timer_set(s->check, s->check_due);
}

static void open_metrics(struct supervisor *s)
{
	unsigned slot;

	s->env.board = metric_board_new(&s->env.board_fd, 0);
	if (s->env.board == NULL)
		fatal(EX_OSERR, "cannot allocate shared memory for metrics");
	*metric_board_taking_over(s->env.board) = s->conf->etcd_take_over[0] != '\0';
	slot = metric_slot_take(s->env.board);
	metric_slot_name(s->env.board, slot, PROCESS_SUPERVISOR, 0);
	s->env.metrics = metric_slot(s->env.board, slot);
	log_copy_to(metric_board_tail(s->env.board));
	log_count_lost(s->env.metrics->log_lines_lost_total);
	metric_set(s->env.metrics->build_info, 1);
	metric_set(s->env.metrics->start_time_seconds, (uint64_t)time(NULL));
	process_measure(s->env.metrics);
}

static void log_where(const char *who, const char *listen, const char *advertise)
{
	if (strcmp(listen, advertise) == 0)
		log_info("%s %s", who, listen);
	else
		log_info("%s %s, advertised as %s", who, listen, advertise);
}

static void on_opened(void *arg)
{
	struct supervisor *s = arg;
	const struct conf *c = s->conf;

	if (s->phase != OPENING)
		return;
	s->phase = RUNNING;
	log_info("node %s starts version=%s data=%s", c->node_id, PACKAGE_VERSION, c->node_data);
	log_where("clients are served on", c->http_listen, c->http_advertise);
	if (c->consul_listen[0] != '\0')
		log_info("Consul's clients are served on %s", c->consul_listen);
	log_where("other nodes connect to", c->peer_listen, c->peer_advertise);
	log_exposure(c);
	key_upkeep_start(&s->keys, s->conf);
	workers_start(&s->workers);
}

static void open_node(struct supervisor *s)
{
	spawn_program();
	s->reloads = reload_socket_open(s->loop, on_reload_request, s);
	s->env.user = user_of_node(s->conf);
	opening_start(&s->opening, &s->env, on_opened, s);
}

static void close_node(struct supervisor *s)
{
	reload_socket_close(s->reloads);
	workers_fini(&s->workers);
	opening_fini(&s->opening);
	close(s->env.board_fd);
	buf_free(&s->env.conf_report);
	log_copy_to(NULL);
	metric_board_free(s->env.board, 0);
}

/* etcd ends by the signal that has stopped it, except as process 1, which that cannot kill. */
static int end_as_etcd(const struct supervisor *s)
{
	if (s->stop_signal != 0) {
		signal(s->stop_signal, SIG_DFL);
		raise(s->stop_signal);
	}
	return s->status == EX_OK ? EXIT_SUCCESS : EXIT_FAILURE;
}

int supervise(struct conf *conf, char **argv)
{
	struct supervisor s = { .conf = conf, .argv = argv, .loop = loop_new(), .starting = true };
	struct loop_signal *signals[] = {
		loop_signal_new(s.loop, SIGTERM, on_stop_signal, &s),
		loop_signal_new(s.loop, SIGINT, on_stop_signal, &s),
		loop_signal_new(s.loop, SIGHUP, on_reload_signal, &s),
		loop_signal_new(s.loop, SIGCHLD, on_child_signal, &s),
		loop_signal_new(s.loop, DATADIR_LOST_SIGNAL, on_data_lost, &s),
	};

	s.env = (struct child_env){ .loop = s.loop,
		.conf = conf,
		.start = clock_now(),
		.on_ready = on_ready,
		.on_progress = on_start_progress,
		.on_membership = on_membership,
		.arg = &s };
	/* Higher than the generations of an earlier supervisor, whose workers may still be sending messages. */
	s.env.generation = (uint64_t)s.env.start.ns / 1000;
	/* etcd's only message is READY=1, and some who start it take the first for that. */
	if (etcd_mode_has(conf, ETCD_MODE_QUIET_START))
		notify_keep_quiet(span_ms(20000));
	s.watched = notify_watchdog(&s.watchdog);
	s.check = loop_timer_new(s.loop, on_check, &s);
	workers_init(&s.workers, &s.env);
	key_upkeep_init(&s.keys, &s.workers);
	open_metrics(&s);
	publish_conf(&s, NULL, "");
	open_node(&s);
	s.check_due = loop_now(s.loop);
	on_check(&s);
	loop_run(s.loop);
	log_info("stopped status=%d", s.status);
	close_node(&s);
	loop_timer_free(s.check);
	key_upkeep_fini(&s.keys);
	for (size_t i = 0; i < countof(signals); i++)
		loop_signal_free(signals[i]);
	loop_free(s.loop);
	if (s.lingers)
		linger();
	if (etcd_mode_has(s.conf, ETCD_MODE_EXIT_STATUS))
		s.status = end_as_etcd(&s);
	conf_free(s.conf);
	return s.status;
}
