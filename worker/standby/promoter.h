#ifndef WORKER_STANDBY_PROMOTER_H
#define WORKER_STANDBY_PROMOTER_H

#include "common/os/loop.h"
#include "worker/standby/standby.h"

/* The standby's end of promotion.h. It hears one client at a time. */
struct promoter {
	struct loop *loop;
	struct standby *standby;
	bool asks; /* the present client */
	int listener, client;
	struct loop_io *listener_io, *client_io;
};

/* A failure ends the process. */
void promoter_listen(struct promoter *p, struct loop *loop, const char *data, struct standby *standby);
/* Ends the request, if its client is still there. */
void promoter_reply(struct promoter *p, int status, const char *text);

#endif
