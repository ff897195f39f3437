#ifndef WORKER_STANDBY_REFUSALS_H
#define WORKER_STANDBY_REFUSALS_H

#include "worker/worker.h"

#define REFUSALS_WORKERS 64 /* the bits of HTTP_WORKERS */

/* Takes the consensus worker's place for the HTTP workers, and refuses each request at once with `text`. Begin with zeros. */
struct refusals {
	struct buf text;
	struct refusing_link {
		struct refusals *all;
		struct ipc *ipc;
	} links[REFUSALS_WORKERS];
};

/* Listens for the HTTP workers whose bit is set, and for no others. */
void refusals_listen(struct refusals *r, struct worker *w, uint64_t numbers);

#endif
