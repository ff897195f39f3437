#ifndef WORKER_API_LONG_POLL_H
#define WORKER_API_LONG_POLL_H

#include "worker/api/call.h"

/*
 * The flights of a call that waits for a state of keys: it reads, watches from the revision of that read, and reads again when
 * the watch has events. So no change falls between two reads. Consul's blocking queries and etcd's Lock, Campaign and Observe
 * wait like this.
 *
 * There is one rule for retries. Whatever ends a watch, the call pauses and then reads again. That read either reports the trouble
 * or makes up for the missed events. So a call that can get no watch polls, unless it gives up.
 *
 * A long poll has one flight at a time. Begin with zeroed memory and long_poll_ask().
 */
struct long_poll {
	/* The flight has had no answer yet, so it can be neither cancelled nor followed by another. */
	bool asked;
	uint64_t watch; /* the flight, if it is a watch that is not over; otherwise 0 */
	/* When the call reads again without an event. Each new flight makes it INSTANT_NEVER; the caller may then set it. */
	struct instant due;
	/* Of the last read, if the caller has measured it: a costly one is repeated less often. */
	struct span read_time;
};

struct watch_target {
	const struct kv_keys *keys;
	size_t count;
	uint8_t flags; /* enum kv_watch_flag */
	enum read_level level; /* a watch of LEVEL_STALE outlasts the loss of the leader */
	uint64_t revision; /* the changes after this one are wanted */
};

/* Starts a flight for env->operation, which is no watch. Cancels the watch, if there is one. */
void long_poll_ask(struct call *c, struct long_poll *p);
/* Starts a watch. Call it after the answer to a read. */
void long_poll_watch(struct call *c, struct long_poll *p, const struct watch_target *target);
/* Cancels the watch, if there is one. It must have had an answer. */
void long_poll_cancel(struct call *c, struct long_poll *p);
/* Makes the next read due after the pause for retries. */
void long_poll_pause(struct call *c, struct long_poll *p);

enum long_poll_news {
	LONG_POLL_RESULT, /* the answer, with or without an error, to long_poll_ask() */
	LONG_POLL_EVENTS, /* of the watch */
	LONG_POLL_NOTHING, /* the watch has only reported its position; or it has failed, and the pause has begun */
};
/* Call it with every answer. With LONG_POLL_EVENTS, *events borrows from the answer. */
enum long_poll_news long_poll_receive(
    struct call *c, struct long_poll *p, const struct call_answer *given, struct kv_events *events);

/* For a tick: is it time to read again? */
bool long_poll_is_due(const struct call *c, const struct long_poll *p);

#endif
