#include "daemon/workers.h"
#include "daemon/listen.h"
#include "daemon/socket_shares.h"

/* How much longer a worker may take than it should, before it is killed. */
#define STOP_EXTRA span_ms(2000)

void workers_init(struct workers *k, struct child_env *env)
{
	k->env = env;
	child_init(&k->consensus, env, env->conf->backup_follow[0] != '\0' ? IPC_STANDBY : IPC_CONSENSUS, 0);
	k->consensus.wanted = true;
	child_init(&k->backup, env, IPC_BACKUP, 0);
	for (unsigned i = 0; i < WORKERS_HTTP_MAX; i++)
		child_init(&k->http[i], env, IPC_HTTP, i);
}

void workers_fini(struct workers *k)
{
	child_fini(&k->consensus);
	child_fini(&k->backup);
	for (unsigned i = 0; i < WORKERS_HTTP_MAX; i++)
		child_fini(&k->http[i]);
}

void workers_each(struct workers *k, void (*visit)(void *arg, struct child *c), void *arg)
{
	if (k->consensus.pid != 0)
		visit(arg, &k->consensus);
	if (k->backup.pid != 0)
		visit(arg, &k->backup);
	for (unsigned i = 0; i < WORKERS_HTTP_MAX; i++)
		if (k->http[i].pid != 0)
			visit(arg, &k->http[i]);
}

size_t workers_alive(const struct workers *k, enum ipc_role role)
{
	size_t alive = 0;

	if (role == IPC_CONSENSUS)
		return k->consensus.pid != 0;
	if (role == IPC_BACKUP)
		return k->backup.pid != 0;
	for (unsigned i = 0; i < WORKERS_HTTP_MAX; i++)
		alive += k->http[i].pid != 0;
	return alive;
}

struct child *workers_find(struct workers *k, pid_t pid)
{
	if (k->consensus.pid == pid)
		return &k->consensus;
	if (k->backup.pid == pid)
		return &k->backup;
	for (unsigned i = 0; i < WORKERS_HTTP_MAX; i++)
		if (k->http[i].pid == pid)
			return &k->http[i];
	return NULL;
}

/* --- which workers there are --- */

static bool is_fresh(const struct child *c)
{
	return c->wanted && c->version == c->env->version;
}

static bool is_outdated(const struct child *c)
{
	return c->wanted && c->version != c->env->version;
}

static bool is_serving(const struct child *c)
{
	return c->wanted && c->state == CHILD_READY;
}

static bool is_fresh_and_serving(const struct child *c)
{
	return is_fresh(c) && is_serving(c);
}

static bool is_free(const struct child *c)
{
	return !c->wanted && c->state == CHILD_DOWN;
}

static size_t count_workers(const struct workers *k, bool (*is)(const struct child *c))
{
	size_t n = 0;

	for (unsigned i = 0; i < WORKERS_HTTP_MAX; i++)
		n += is(&k->http[i]);
	return n;
}

/* Returns the worker with the lowest number, or NULL. */
static struct child *find_first(struct workers *k, bool (*is)(const struct child *c))
{
	for (unsigned i = 0; i < WORKERS_HTTP_MAX; i++)
		if (is(&k->http[i]))
			return &k->http[i];
	return NULL;
}

/* Prefers workers that serve nobody yet, and then those with the highest number. */
static struct child *find_most_dispensable(struct workers *k, bool (*is)(const struct child *c))
{
	struct child *found = NULL;

	for (unsigned i = 0; i < WORKERS_HTTP_MAX; i++) {
		struct child *c = &k->http[i];

		if (is(c) && (found == NULL || !is_serving(c) || is_serving(found)))
			found = c;
	}
	return found;
}

bool workers_are_ready(const struct workers *k)
{
	return k->consensus.state == CHILD_READY && count_workers(k, is_outdated) == 0 &&
	       count_workers(k, is_fresh_and_serving) == k->env->conf->http_workers;
}

bool workers_progress(const struct workers *k, struct span within)
{
	bool all = child_progresses(&k->consensus, within);

	for (unsigned i = 0; i < WORKERS_HTTP_MAX; i++)
		all = all && child_progresses(&k->http[i], within);
	return all;
}

/* --- starting and stopping --- */

static void stop_child(struct child *c, struct span idle)
{
	struct span limit = { idle.ns + c->env->conf->limits_request.ns + STOP_EXTRA.ns };

	child_stop(c, idle, limit);
}

static void retire(struct child *c)
{
	c->wanted = false;
	stop_child(c, c->env->conf->http_drain);
}

/* The consensus worker listens for an HTTP worker before that is started, and until it has ended. */
static void set_http_workers(struct workers *k)
{
	k->env->http_workers = 0;
	for (unsigned i = 0; i < WORKERS_HTTP_MAX; i++)
		if (!is_free(&k->http[i]))
			k->env->http_workers |= UINT64_C(1) << i;
	child_set_http_workers(&k->consensus);
}

/* The sockets of one address follow each other, so repeating a share gives each worker a part of every address. */
static uint64_t share_of_all(unsigned sockets, unsigned workers, unsigned n)
{
	uint64_t share = socket_share(sockets < LISTEN_SOCKETS ? sockets : LISTEN_SOCKETS, workers, n);

	for (unsigned s = LISTEN_SOCKETS; s < sockets; s++)
		share |= (share >> s % LISTEN_SOCKETS & 1) << s;
	return share;
}

static void deal_sockets(struct workers *k)
{
	unsigned serving = (unsigned)count_workers(k, is_serving), n = 0;

	for (unsigned i = 0; i < WORKERS_HTTP_MAX; i++)
		if (is_serving(&k->http[i]))
			child_accept(&k->http[i], share_of_all((unsigned)k->env->socket_count, serving, n++));
}

static void start_missing(struct workers *k)
{
	struct child *c;

	while (
	    count_workers(k, is_fresh) < k->env->conf->http_workers && (c = find_first(k, is_free)) != NULL) {
		c->wanted = true;
		/* Its number may have belonged to a worker that has failed. */
		c->restart = (struct restart){ 0 };
		set_http_workers(k);
		child_start(c);
	}
}

static void retire_dispensable(struct workers *k)
{
	struct child *c;

	while (count_workers(k, is_fresh) > k->env->conf->http_workers)
		retire(find_most_dispensable(k, is_fresh));
	while ((c = find_most_dispensable(k, is_outdated)) != NULL) {
		/* A worker that serves clients stays until enough new ones do. */
		if (is_serving(c) && count_workers(k, is_serving) <= k->env->conf->http_workers)
			break;
		retire(c);
	}
}

static void balance_backup_worker(struct workers *k)
{
	const bool was_wanted = k->backup.wanted;
	const struct conf *c = k->env->conf;

	k->backup.wanted = (c->backup_target[0] != '\0' || c->backup_directory[0] != '\0') &&
			   k->consensus.role == IPC_CONSENSUS;
	if (k->backup.wanted && !was_wanted && k->backup.pid == 0)
		child_start(&k->backup);
	else if (!k->backup.wanted && was_wanted)
		stop_child(&k->backup, span_ms(0));
}

void workers_balance(struct workers *k)
{
	balance_backup_worker(k);
	start_missing(k);
	retire_dispensable(k);
	set_http_workers(k);
	deal_sockets(k);
}

void workers_start(struct workers *k)
{
	child_start(&k->consensus);
	workers_balance(k);
}

static void report_conf_to(void *arg, struct child *c)
{
	(void)arg;
	child_report_conf(c);
}

void workers_report_conf(struct workers *k)
{
	workers_each(k, report_conf_to, NULL);
}

static void reload_child(void *arg, struct child *c)
{
	(void)arg;
	if (c->state != CHILD_STOPPING)
		child_reload(c);
}

void workers_reload(struct workers *k, struct reload plan)
{
	/* First, so that it never tries the new credentials on the old target. */
	if (plan.replace_backup && k->backup.pid != 0)
		stop_child(&k->backup, span_ms(0));
	workers_each(k, reload_child, NULL);
	if (plan.replace_http)
		k->env->version++;
	/* The new worker is started when the old one has ended, because only one can use the data directory. */
	if (plan.replace_consensus && k->consensus.pid != 0)
		stop_child(&k->consensus, span_ms(0));
	workers_balance(k);
}

void workers_promote(struct workers *k)
{
	k->is_promoted = true;
	stop_child(&k->consensus, span_ms(0));
}

void workers_note_death(struct workers *k, struct child *c)
{
	if (c->role == IPC_STANDBY && k->is_promoted)
		child_set_role(c, IPC_CONSENSUS);
}

/* --- stopping the node --- */

void workers_dismiss(struct workers *k)
{
	k->consensus.wanted = k->backup.wanted = false;
	loop_timer_set(k->backup.again, INSTANT_NEVER);
	loop_timer_set(k->consensus.again, INSTANT_NEVER);
	for (unsigned i = 0; i < WORKERS_HTTP_MAX; i++) {
		k->http[i].wanted = false;
		loop_timer_set(k->http[i].again, INSTANT_NEVER);
	}
}

static void stop_now(void *arg, struct child *c)
{
	if ((c->role == IPC_STANDBY ? IPC_CONSENSUS : c->role) == *(enum ipc_role *)arg)
		stop_child(c, span_ms(0));
}

void workers_stop(struct workers *k, enum ipc_role role)
{
	workers_each(k, stop_now, &role);
}

static void kill_child(void *arg, struct child *c)
{
	(void)arg;
	child_kill(c);
}

void workers_kill(struct workers *k)
{
	workers_each(k, kill_child, NULL);
}
