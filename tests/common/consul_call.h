#ifndef TESTS_COMMON_CONSUL_CALL_H
#define TESTS_COMMON_CONSUL_CALL_H

#include "tests/common/etcd_drive.h"
#include "tests/common/fake_call.h"
#include "worker/kv/kv.h"

/* Runs a request of Consul's API on a state machine in memory. It asserts that each operation is valid, and that the call has one
 * flight at a time. All calls share their pages, as those of one HTTP worker do. */
struct consul_call {
	struct etcd_drive *state; /* borrowed */
	struct fake_call *fake;
	struct kv_caller client;
	size_t taken; /* flights that have had their first answer */
	struct buf result;
	int status; /* 0: it has no whole response yet; CONSUL_CALL_BROKEN: it never will */
	struct buf head, body;
	size_t value_reads; /* flights that have read a page with its values, or a key of the past */
	size_t held_most; /* the most that it has held and sent at a time */
};

#define CONSUL_CALL_BROKEN 1

/* The client of the next calls. Zeroed memory is the anonymous one, who may do all while access control is off. */
extern struct kv_caller consul_call_client;

/* Parses the request, and begins its call. Answers no flight. `target` is a path with its query. */
struct consul_call *consul_call_new(
    struct etcd_drive *state, enum method method, struct bytes target, struct bytes body);
void consul_call_free(struct consul_call *c);

/* Lets the client take the body, or else gives the call a tick if it was woken, or else answers the last flight: a new one, or a watch
 * that has events. Returns false if there was nothing to do. */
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
