#ifndef WORKER_STANDBY_PROMOTER_H
#define WORKER_STANDBY_PROMOTER_H

#include "common/os/loop.h"
#include "worker/standby/standby.h"

/* The standby's end of promotion.h. It hears one client at a time. */
struct promoter {
	struct loop *loop;
	struct standby *standby;
	bool asks, hears_news; /* the present client */
	int listener, client;
	struct loop_io *listener_io, *client_io;
};

/* A failure ends the process. */
void promoter_listen(struct promoter *p, struct loop *loop, const char *data, struct standby *standby);
/* Says what the request waits for, if its client wants to know. */
void promoter_tell(struct promoter *p, const char *text);
/* Ends the request, if its client is still there. */
void promoter_reply(struct promoter *p, int status, const char *text);

#endif
