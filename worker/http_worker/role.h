#ifndef WORKER_HTTP_WORKER_ROLE_H
#define WORKER_HTTP_WORKER_ROLE_H

#include "common/ipc/hot.h"
#include "worker/http_worker/audit.h"
#include "worker/http_worker/calls.h"
#include "worker/http_worker/guesses.h"
#include "worker/http_worker/logins.h"
#include "worker/http_worker/meter.h"
#include "worker/http_worker/paused_readers.h"
#include "worker/worker.h"

/*
 * The state of an HTTP worker, for the files of this folder only. An HTTP worker takes requests from its connections,
 * translates them with the dialects, and passes them to the consensus worker. Each file calls only those below it:
 *
 *   http_worker.c  start, reload and stop of the worker, and its metrics
 *   paused_readers.c  whether clients that pause in an answer may stay
 *   pools.c        this worker's use of the memory that all HTTP workers share
 *   requests.c     takes requests, and answers those that need no consensus worker
 *   parser.c       parses costly requests on a lane
 *   answers.c      takes the consensus worker's answers, and stands in for it when it is late or gone
 *   calls.c        runs the functions of calls, and writes to their clients
 *   admission.c    starts or refuses flights
 *   pacing.c       holds reads back until the memory budget has room for their answers
 *   dispatch.c     sends flights and their credit
 *   places.c       what streams and waiting queries hold, by client
 *   browsers.c     what web pages may do
 *   named_cluster.c  the cluster that requests and responses name
 *   costs.c        what requests cost, during a measurement
 *   credential.c   what a client has shown, and new tokens
 *   audit.c        the audit log, with audit_line.c, audit_queue.c and audit_file.c
 *   guesses.c      invalid tokens by address
 *   passwords.c    hashes and checks passwords on a lane, with wrong_passwords.c
 *   logins.c       the tokens that passwords get
 *   flight.c       the table of flights, and their stages
 *   credit.c       the credit of a call
 *
 * services.c lists which dialects each kind of listener serves.
 */
struct http {
	struct worker *worker;
	struct server *server;
	struct ipc *ipc;
	struct calls calls;
	struct call_env env;
	struct memory_pool responses; /* their part of [limits] memory */
	struct memory_pool excess; /* [limits] sort_memory */
	struct memory_pool buffers; /* [limits] request_bytes */
	struct pools *pools;
	struct paused_readers paused_readers;
	struct flights *flights;
	struct parser *parser;
	struct meter *meter;
	struct audit *audit; /* NULL: off */
	struct guesses guesses;
	struct passwords *passwords; /* NULL until it is needed */
	struct logins logins;
	struct server_traffic traffic; /* the part that was already added to the metrics */
	struct loop_timer *sweep, *drain_over, *last_moment;
	struct limits limits;
	const char *exposure; /* conf_exposure() */
	struct operation operation; /* reused for every request, like the response */
	struct response response;
	uint64_t received; /* bytes of results from the current consensus worker */
	struct ipc_holds holds; /* the last HOLDS message that was sent */
	struct instant led_at; /* while the node is leaderless: since when */
	uint32_t extension_ms; /* as in the last CLUSTER message */
	size_t streams; /* the number of streams that have begun and not ended */
	size_t watches; /* the same for watches, which do not count as streams */
	enum hot_scope measuring; /* the costs that the consensus worker wants to know */
	bool deserted; /* it is stopping and has no connections, but detached calls */
	bool here; /* the consensus worker is connected and takes requests */
};

/* How often flights and calls are looked after. */
#define HTTP_SWEEP_MS 100
/* The flights that watches and waiters leave to other requests. */
#define HTTP_FLIGHTS_SPARE ((size_t)65536)

static inline struct instant http_now(const struct http *h)
{
	return loop_now(h->worker->loop);
}

enum listener_kind {
	LISTENER_HTTP, /* [http] listen */
	LISTENER_CONSUL, /* [consul] listen */
	LISTENER_METRICS, /* [metrics] listen */
};

/* Indexed by enum listener_kind. The last element has no dialects. */
extern const struct service http_services[]; /* services.c */

#endif
