#ifndef WORKER_HTTP_WORKER_ROLE_H
#define WORKER_HTTP_WORKER_ROLE_H

#include "common/ipc/hot.h"
#include "worker/http_worker/access/guesses.h"
#include "worker/http_worker/access/logins.h"
#include "worker/http_worker/audit/audit.h"
#include "worker/http_worker/calls/calls.h"
#include "worker/http_worker/meters/meter.h"
#include "worker/http_worker/sharing/paused_readers.h"
#include "worker/http_worker/sharing/heap.h"
#include "worker/worker.h"

/*
 * The state of an HTTP worker, for worker/http_worker/ only. An HTTP worker takes requests from its connections,
 * translates them with the dialects, and passes them to the consensus worker. A request passes these files:
 *
 *   requests.c         takes it, and answers it if that needs no consensus worker; parser.c parses costly ones on a lane
 *   calls/calls.c      runs the functions of its call, which calls/served_call.c opens and frees
 *   calls/admission.c  starts or refuses each of its flights, which calls/flight.c keeps with their stages
 *   calls/dispatch.c   sends a flight to the consensus worker
 *   calls/answers.c    takes the answer, and stands in for the consensus worker when that is late or gone
 *   calls/writing.c    writes the response
 *
 * On its way it meets access/, sharing/, audit/ and meters/. http_worker.c starts, reloads and stops the worker, and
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
	struct bearers *bearers;
	struct server_traffic traffic; /* the part that was already added to the metrics */
	struct loop_timer *sweep, *drain_over, *last_moment;
	struct limits limits;
	const char *exposure; /* conf_exposure() */
	struct operation operation; /* reused for every request, like the response */
	struct response response;
	uint64_t received; /* bytes of results from the current consensus worker */
	struct ipc_holds holds; /* the last HOLDS message that was sent */
	const _Atomic uint64_t *watch_revision; /* metric_board_watch_revision() */
	bool is_outside; /* as in struct ipc_cluster */
	struct instant led_at; /* while the node is leaderless: since when */
	struct heap heap;
	struct span slow_disk; /* as in the last CLUSTER message */
	size_t streams; /* the number of streams that have begun and not ended */
	size_t watches; /* the same for watches, which do not count as streams */
	enum hot_scope measuring; /* the costs that the consensus worker wants to know */
	bool deserted; /* it is stopping and has no connections, but detached calls */
	bool here; /* the consensus worker is connected and takes requests */
};

/* How often flights and calls are looked after. */
#define HTTP_SWEEP_MS 100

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
