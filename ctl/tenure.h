#ifndef CTL_TENURE_H
#define CTL_TENURE_H

#include "ctl/failover.h"

/* A lease that this process keeps alive, perhaps with a lock, and a program that may run only as long as both last. */
struct tenure {
	uint64_t lease;
	struct span ttl;
	struct instant renewed; /* when the last successful renewal was sent */
	const char *lock_path; /* of the lock that it holds; NULL: none; borrowed */
	long long token;
	bool denied; /* the last renewal has failed for its token */
};

/* Takes the lease of --lease, or grants one. Catches signals from then on. A failure ends the process. */
struct tenure tenure_begin(void);
/* Revokes the lease, unless it is that of --lease. */
void tenure_end(const struct tenure *t);

/* Renews the lease if that is due. Returns an exit status, and has explained a failure. */
int tenure_keep(struct tenure *t);
/* Runs the program as a job (job.h), and returns its status, or EXIT_LOST. */
int tenure_run(struct tenure *t, char **program);

#endif
