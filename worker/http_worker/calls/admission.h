#ifndef WORKER_HTTP_WORKER_CALLS_ADMISSION_H
#define WORKER_HTTP_WORKER_CALLS_ADMISSION_H

#include "worker/http_worker/role.h"

/* Decides whether a flight may start: by the limits of this worker, the bans of addresses and the audit log. */

/* Why a flight could not start. The call gets it as an answer when its function has returned. */
struct refusal {
	void *tag;
	enum request_kind kind;
	enum err error;
	enum limit limit; /* that has caused it, or LIMIT_NONE */
	uint32_t retry_s;
	char text[192];
};

/* The function ask() of struct call_env. Returns 0 if it has added a refusal to the call. */
uint64_t admission_ask(struct call *c, void *tag);

#endif
