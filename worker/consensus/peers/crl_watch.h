#ifndef WORKER_CONSENSUS_PEERS_CRL_WATCH_H
#define WORKER_CONSENSUS_PEERS_CRL_WATCH_H

#include <sys/stat.h>

#include "common/buf.h"
#include "common/os/lane.h"
#include "common/os/loop.h"

/* Notices within a second that a file of revocation lists has changed. It lasts as long as the process. */
struct crl_watch {
	struct loop *loop;
	struct loop_timer *timer;
	char *path;
	struct stat seen;
	void (*changed)(void *arg);
	void *arg;
	/* A list may be large, so a lane reads it. The timer rests meanwhile. */
	struct lane *lane;
	struct job reading;
	struct buf problem;
};

/* Does nothing if the path is empty. `changed` is not called for a file that cannot be used, because every handshake fails then.
 * `w` must not be moved. */
void crl_watch_start(
    struct crl_watch *w, struct loop *l, const char *path, void (*changed)(void *arg), void *arg);

#endif
