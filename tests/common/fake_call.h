#ifndef TESTS_COMMON_FAKE_CALL_H
#define TESTS_COMMON_FAKE_CALL_H

#include "worker/api/call.h"

/* Runs one call of the dialect etcd without an HTTP worker. It notes the flights, and the test answers them. The body stays in
 * call.out. It asserts that the route keeps the rules of call.h. */

#define FAKE_FLIGHTS_MAX 512

struct fake_flight {
	void *tag;
	enum request_kind kind;
	enum read_level level;
	uint64_t time_ms;
	struct buf operation;
	bool open, answered;
	unsigned marks; /* that were requested */
};

struct fake_call {
	struct call call;
	struct call_env env;
	struct operation operation;
	struct response response;
	struct limits limits;
	struct instant now;
	unsigned wakes; /* that were requested; the test calls tick() */
	bool is_full; /* the memory budget has no room */
	bool refuses; /* answers are the HTTP worker's own refusals */
	uint64_t watch_revision; /* with which a watch may begin unanswered; 0: it may not */
	bool by_login; /* as in struct call_answer */
	struct fake_flight flights[FAKE_FLIGHTS_MAX];
	size_t count; /* further flights are counted, and never answered */
};

/* Makes a call for this path, at revision 1 of member 2 of cluster 1, in term 3. A path under /v3/ is the gateway's. */
struct fake_call *fake_call_new(const char *path);
/* Ends the call. */
void fake_call_free(struct fake_call *f);
/* `metadata` has names and values in turn, and ends with NULL. It may be NULL. */
void fake_call_begin(struct fake_call *f, const char *const *metadata, struct bytes body);
/* Answers the flight with this number, from 0. */
void fake_call_answer(struct fake_call *f, size_t flight, const struct ipc_answer *a);
/* The functions of the route. */
const struct call_ops *fake_call_ops(const struct fake_call *f);

#endif
