#ifndef DAEMON_WORKERS_H
#define DAEMON_WORKERS_H

#include "daemon/child.h"
#include "daemon/reload.h"

/*
 * All workers of a node: the consensus worker, the configured number of HTTP workers, and with a target the backup worker.
 * In a standby, a standby worker has the place of the consensus worker.
 *
 * Every running HTTP worker has its own number. When one is replaced, the new worker gets another number, so both can
 * run at the same time, and clients notice nothing: the new worker says hello, the listening sockets are distributed
 * again without the old one, and only then is the old one asked to finish.
 */
#define WORKERS_HTTP_MAX 64 /* twice the configurable maximum */

struct workers {
	struct child_env *env;
	struct child consensus, backup;
	bool is_promoted; /* the standby worker's successor is a consensus worker */
	struct child http[WORKERS_HTTP_MAX]; /* by number */
};

/* Starts nothing. env->on_ready must call workers_balance(). */
void workers_init(struct workers *k, struct child_env *env);
/* All processes must have ended. */
void workers_fini(struct workers *k);

void workers_start(struct workers *k);
/* Starts missing HTTP workers, stops superfluous and outdated ones as far as possible now, and distributes the
 * sockets again. Call it whenever something has changed. */
void workers_balance(struct workers *k);
/* Sends env->conf to all workers. Replaces those that can't change their
 * configuration while they run. */
void workers_reload(struct workers *k, struct reload plan);
/* Sends env->conf_report to those that serve it. */
void workers_report_conf(struct workers *k);
/* Replaces the standby worker by a consensus worker. */
void workers_promote(struct workers *k);
/* Call it when a worker has been reaped, before it is started again. */
void workers_note_death(struct workers *k, struct child *c);
/* Are all configured workers ready, with the current configuration? */
bool workers_are_ready(const struct workers *k);

/* Was every ready worker heard within this time, and has none of their lanes been working on the same batch for
 * longer? */
bool workers_progress(const struct workers *k, struct span within);

/* The number of running processes. */
size_t workers_alive(const struct workers *k, enum ipc_role role);
/* The worker with this pid, or NULL. */
struct child *workers_find(struct workers *k, pid_t pid);
/* Calls `visit` for each worker that has a process. */
void workers_each(struct workers *k, void (*visit)(void *arg, struct child *c), void *arg);

/* From now on no worker is started. */
void workers_dismiss(struct workers *k);
/* Asks the workers of this role to finish at once. */
void workers_stop(struct workers *k, enum ipc_role role);
void workers_kill(struct workers *k);

#endif
