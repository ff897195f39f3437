#ifndef WORKER_STANDBY_PROMOTER_H
#define WORKER_STANDBY_PROMOTER_H

#include "common/os/loop.h"

/* The standby's end of promotion.h. It hears one client at a time. */
struct promoter {
	struct loop *loop;
	void (*on_request)(void *arg);
	void *arg;
	bool asks, forces; /* the present client */
	int listener, client;
	struct loop_io *listener_io, *client_io;
};

/* Set the first three fields before, and zero the rest. A failure ends the process. */
void promoter_listen(struct promoter *p, const char *data);
/* Ends the request, if its client is still there. */
void promoter_reply(struct promoter *p, int status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

#endif
