#ifndef CTL_JOB_TENURE_H
#define CTL_JOB_TENURE_H

#include "ctl/client/failover.h"

/* A lease that this process keeps alive, perhaps with a lock, and a program that may run only as long as both last. */
struct tenure {
	uint64_t lease;
	struct span ttl;
	struct instant renewed; /* when the last successful renewal was sent */
	const char *lock_path; /* of the lock that it holds; NULL: none; borrowed */
	long long token;
	bool denied; /* the last renewal has failed for its token */
	bool cut_off; /* no node serves us, so the revocation gets only a moment */
};

/* Takes the lease of --lease, or grants one. Catches signals from then on. A failure ends the process. */
struct tenure tenure_begin(void);
/* Begins again with a new lease, unless the verdict is a failure. */
struct verdict tenure_grant(struct tenure *t);
/* Revokes the lease, unless it is that of --lease. */
void tenure_end(const struct tenure *t);

/* Is it time for a renewal? */
bool tenure_is_due(const struct tenure *t);
/* Forgets how long the lease lasts. Until the next renewal, one is due and the lease may have expired. */
void tenure_make_due(struct tenure *t);
/* Is the last renewal so old that the lease may have run out? */
bool tenure_may_have_expired(const struct tenure *t);
/* `tick` is that of the query, without an argument; it may be NULL. */
struct verdict tenure_renew(struct tenure *t, bool (*tick)(void *));
/* Runs the program as a job (job.h), and returns its status, or EXIT_LOST. */
int tenure_run(struct tenure *t, char **program);

#endif
