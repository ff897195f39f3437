#ifndef TESTS_COMMON_CONSUL_CALL_H
#define TESTS_COMMON_CONSUL_CALL_H

#include "tests/common/etcd_drive.h"
#include "tests/common/fake_call.h"
#include "worker/kv/kv.h"

/* Runs a request of Consul's API on a state machine in memory. It asserts that each operation is valid, and that the call has one
 * flight at a time. */
struct consul_call {
	struct etcd_drive *state; /* borrowed */
	struct fake_call *fake;
	size_t taken; /* flights that have had their first answer */
	struct buf result;
	int status; /* 0: it has no response yet */
	struct buf head, body;
};

/* Parses the request, and begins its call. Answers no flight. `target` is a path with its query. */
struct consul_call *consul_call_new(
    struct etcd_drive *state, enum method method, struct bytes target, struct bytes body);
void consul_call_free(struct consul_call *c);

/* Answers the last flight: a new one, or a watch that has events. Returns false if there was nothing to answer. */
bool consul_call_step(struct consul_call *c);
/* Steps until the call has its response or waits. Returns the status. */
int consul_call_run(struct consul_call *c);
/* Ends the last flight with an error. */
void consul_call_fail(struct consul_call *c, enum err e, const char *text);
/* Lets time pass, and gives the call a tick. The node learns the index of sessions, unless the test has made it UINT64_MAX. */
void consul_call_wait(struct consul_call *c, int64_t ms);
/* Returns the last flight. */
const struct fake_flight *consul_call_flight(const struct consul_call *c);

#endif
