#include <stdlib.h>
#include <unistd.h>

#include "common/log.h"
#include "daemon/datadir.h"
#include "daemon/notify.h"
#include "daemon/opening.h"
#include "daemon/spawn.h"

static void count_socket(struct opening *o, bool tls)
{
	o->env->tls_sockets |= (uint64_t)tls << o->env->socket_count++;
}

static int open_sockets(void *arg, const struct address *a)
{
	struct opening *o = arg;
	enum endpoint_kind kind = o->listeners[o->opened].kind;
	int *fds = &o->sockets[o->env->socket_count], count = kind == ENDPOINT_UNIX ? 1 : LISTEN_SOCKETS;
	int error = kind == ENDPOINT_UNIX ? listen_open_unix(a, &o->env->user, fds) : listen_open(a, fds);

	for (int i = 0; i < count && error == 0; i++)
		count_socket(o, kind == ENDPOINT_TLS);
	return error;
}

static void say_waiting(void *arg, const char *what)
{
	(void)arg;
	notify_status(what);
}

static void open_listeners(struct opening *o);

static void on_http_bound(void *arg)
{
	struct opening *o = arg;

	binding_free(o->binding);
	o->binding = NULL;
	o->opened++;
	open_listeners(o);
}

static const struct binding_events events = {
	.attempt = open_sockets,
	.waits = say_waiting,
	.over = on_http_bound,
};

static void open_listeners(struct opening *o)
{
	if (o->opened < o->count)
		o->binding =
		    binding_new(o->env->loop, o->listeners[o->opened].where, "[http] listen", &events, o);
	else
		o->over(o->arg);
}

static void get_sockets(struct opening *o)
{
	struct bytes list = bytes_text(o->env->conf->http_listen);
	size_t passed = listen_take_over(o->sockets);
	struct endpoint e;

	if (passed == 0) {
		/* Copies, because a reload may free the configuration while a listener is waited for. */
		while (endpoint_next(&list, &e))
			o->listeners[o->count++] =
			    (struct opening_listener){ e.kind, bytes_dup_text(e.bare) };
		open_listeners(o);
		return;
	}
	for (size_t i = 0; i < passed; i++)
		count_socket(o, listen_needs_tls(o->sockets[i], o->env->conf));
	log_info("http clients are served on sockets passed by systemd sockets=%zu", o->env->socket_count);
	o->over(o->arg);
}

static void try_lock(void *arg)
{
	struct opening *o = arg;
	struct instant now = loop_now(o->env->loop);

	if (!datadir_lock(o->env->lock, o->env->conf->node_data, instant_passed(o->until, now))) {
		if (!o->told)
			log_info("%s is still in use by another process; waiting up to 5 s",
			    o->env->conf->node_data);
		o->told = true;
		loop_timer_set(o->again, instant_add(now, DATADIR_PAUSE));
		return;
	}
	o->locked = true;
	o->run_made = rundir_make(o->env->conf, &o->env->user);
	get_sockets(o);
}

void opening_start(struct opening *o, struct child_env *env, int *sockets, void (*over)(void *arg), void *arg)
{
	struct instant now = loop_now(env->loop);

	*o = (struct opening){ .env = env, .sockets = sockets, .over = over, .arg = arg };
	env->lock = datadir_open(env->conf->node_data, &env->user);
	o->until = instant_add(now, DATADIR_PATIENCE);
	o->again = loop_timer_new(env->loop, try_lock, o);
	loop_timer_set(o->again, now);
}

void opening_fini(struct opening *o)
{
	struct child_env *env = o->env;

	binding_free(o->binding);
	loop_timer_free(o->again);
	for (size_t i = 0; i < o->count; i++) {
		if (i < o->opened && o->listeners[i].kind == ENDPOINT_UNIX)
			listen_remove_unix(o->listeners[i].where, &env->user);
		free(o->listeners[i].where);
	}
	if (o->locked)
		rundir_clear(env->conf, o->run_made, &env->user);
	for (size_t i = 0; i < env->socket_count; i++)
		close(o->sockets[i]);
	close(env->lock);
}
