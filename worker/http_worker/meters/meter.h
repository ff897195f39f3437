#ifndef WORKER_HTTP_WORKER_METERS_METER_H
#define WORKER_HTTP_WORKER_METERS_METER_H

#include "common/limits/waits.h"
#include "common/report/metric.h"
#include "worker/api/dialect.h"
#include "worker/http/message/trace.h"

/*
 * Counts answers by route and status, and logs slow and refused requests. Each route of the dialects has a row in the metrics, and
 * requests without a route share one.
 */
struct meter;

/* Returns the number of these rows. `services` ends with an empty one. */
size_t meter_routes(const struct service *services);
/* Counts in one slot of the board, which must be mapped with meter_routes(). Borrows everything but the version. */
struct meter *meter_new(
    const struct service *services, struct metric_board *board, unsigned slot, const char *version);
/* Accepts NULL. */
void meter_free(struct meter *m);

/* Counts an answer. `took` is the time since the request was complete. */
void meter_answered(struct meter *m, const struct match *match, int status, struct span took);
/* Counts an answer without its duration: the refusal of a connection or of an incomplete request, or the end of a wait. */
void meter_count(struct meter *m, const struct match *match, int status);

struct slow_request {
	int status;
	struct span took; /* since it was complete */
	struct span unread; /* what limits had held it for before that */
	struct span slow; /* [log] slow; the metric counts the request only if `took` alone reaches it */
	const struct ipc_answer *answer; /* NULL if the consensus worker did not answer */
	struct waits waits; /* in both processes */
	struct trace trace;
};

/* Counts and logs a slow request. Only ten a second are logged. A request that had to wait for a leader is logged at
 * debug level only, because the node itself reports that it has no leader. */
void meter_slow(struct meter *m, const struct match *match, const struct slow_request *q, struct instant now);
/* Logs that a limit has refused a request of this client (common/net/flow.h). `principal` is its name, or empty.
 * Each limit gets two lines a minute. */
void meter_refused(struct meter *m, const struct match *match, enum limit which, uint64_t flow,
    struct bytes principal, struct instant now);

/* The labels of the board's rows and columns, for metric_put_text(). */
struct metric_words *meter_words(const struct meter *m);

#endif
