#include <string.h>
#include <unistd.h>

#include "common/report/log.h"
#include "daemon/datadir.h"
#include "daemon/datadir_watch.h"
#include "daemon/notify.h"
#include "daemon/opening.h"
#include "daemon/spawn.h"
#include "daemon/volume_fit.h"

static const char *const listen_options[] = {
	[FOR_HTTP] = "[http] listen", [FOR_CONSUL] = "[consul] listen", [FOR_METRICS] = "[metrics] listen"
};

static int open_sockets(void *arg, const struct address *a)
{
	struct opening *o = arg;

	return listener_open(&o->listeners.list[o->opened], a, &o->env->user);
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
	if (o->opened < o->listeners.count) {
		const struct listener *l = &o->listeners.list[o->opened];

		o->binding = binding_new(o->env->loop, l->where, listen_options[l->use], &events, o);
		return;
	}
	o->is_over = true;
	listeners_publish(&o->listeners, o->env);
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
	volume_note(o->env->conf, &o->env->user);
	o->run_made = rundir_make(o->env->conf, &o->env->user);
	listeners_init(&o->listeners, o->env->conf);
	open_listeners(o);
}

void opening_start(struct opening *o, struct child_env *env, void (*over)(void *arg), void *arg)
{
	struct instant now = loop_now(env->loop);

	*o = (struct opening){ .env = env, .over = over, .arg = arg };
	env->lock = datadir_open(env->conf->node_data, &env->user);
	datadir_watch(env->conf->node_data, &env->user);
	o->until = instant_add(now, DATADIR_PATIENCE);
	o->again = loop_timer_new(env->loop, try_lock, o);
	loop_timer_set(o->again, now);
}

enum err opening_follow(struct opening *o, const struct conf *to, struct buf *why)
{
	if (!o->locked || strcmp(o->env->conf->consul_listen, to->consul_listen) == 0)
		return ERR_OK;
	if (!o->is_over) {
		buf_clear(why);
		return conf_refuse(
		    to, why, "consul", "listen", "it cannot change while the node waits for an address");
	}
	if (listeners_follow(&o->listeners, to, &o->env->user, why) != ERR_OK)
		return ERR_BAD_REQUEST;
	listeners_publish(&o->listeners, o->env);
	return ERR_OK;
}

void opening_fini(struct opening *o)
{
	struct child_env *env = o->env;

	binding_free(o->binding);
	loop_timer_free(o->again);
	listeners_fini(&o->listeners, &env->user);
	if (o->locked)
		rundir_clear(env->conf, o->run_made, &env->user);
	close(env->lock);
}
