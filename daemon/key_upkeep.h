#ifndef DAEMON_KEY_UPKEEP_H
#define DAEMON_KEY_UPKEEP_H

#include "daemon/certificate_poll.h"
#include "daemon/workers.h"

/* Keeps the workers' keys fresh between reloads: it replaces the key of session tickets, and polls the files of TLS and [backup]. */
struct key_upkeep {
	struct workers *workers;
	struct conf *conf;
	struct certificate_poll certificates;
	struct conf *seen_backup_keys;
	struct loop_timer *ticket_due, *poll_due, *backup_poll_due;
};

/* Borrows the workers. */
void key_upkeep_init(struct key_upkeep *u, struct workers *workers);
/* Call it with each configuration, before the workers get that. It borrows `conf`, and puts changed files into it. */
void key_upkeep_start(struct key_upkeep *u, struct conf *conf);
void key_upkeep_stop(struct key_upkeep *u);
void key_upkeep_fini(struct key_upkeep *u);

#endif
