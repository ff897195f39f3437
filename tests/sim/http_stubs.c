#include <assert.h>

#include "worker/http/conn_io.h"
#include "worker/http_worker/access/bearers.h"
#include "worker/http_worker/access/credential.h"
#include "worker/http_worker/access/passwords.h"
#include "worker/http_worker/meters/costs.h"
#include "worker/http_worker/named_cluster.h"

/* The parts of an HTTP worker that those of the simulator do without: sockets, tokens, the audit log and the metrics. */

#pragma GCC diagnostic ignored "-Wunused-parameter"
/* NOLINTBEGIN(misc-unused-parameters): the product's headers give the parameters */

void named_cluster_set(struct http *h, uint64_t cluster)
{
	h->env.node.cluster = cluster;
}

/* The admin's is added on the way. */
struct bytes credential_of_flight(const struct flight *f)
{
	return bytes_text("");
}

bool credential_check_flight(struct flight *f)
{
	return true;
}

void logins_set_keys(struct logins *l, struct bytes keys)
{
}

void passwords_take(struct flight *f, struct operation *op, void (*dispatch)(struct flight *f))
{
	assert(!"no client of the simulator has a password");
}

bool passwords_check_login(struct flight *f, const struct ipc_answer *a,
    void (*conclude)(struct flight *f, const struct ipc_answer *a))
{
	(void)conclude;
	return false;
}

void passwords_drop(struct flight *f)
{
}

void passwords_tick(struct passwords *p)
{
}

struct bearers *bearers_new(struct http *h, void (*send)(struct flight *f))
{
	return NULL;
}

bool bearers_hold(struct flight *f)
{
	return false;
}

bool bearers_may_differ(const struct flight *f)
{
	return false;
}

bool bearers_end(struct flight *f, struct ipc_answer *out)
{
	return false;
}

bool audit_begin(struct audit *au, struct flight *f, struct bytes operation)
{
	return true;
}

struct audit_entry *audit_hold(struct flight *f)
{
	return NULL;
}

bool audit_hung_up(struct audit *au, struct flight *f)
{
	return false;
}

bool audit_is_stuck(const struct audit *au)
{
	return false;
}

struct metric_words *meter_words(const struct meter *m)
{
	return NULL;
}

bool conn_io_send(struct conn_io *io, const struct iovec *parts, int count)
{
	return false;
}

uint64_t conn_io_taken(const struct conn_io *io)
{
	return 0;
}

bool conn_io_awaits_client(const struct conn_io *io, uint64_t taken)
{
	return false;
}

bool conn_io_is_unanswered(const struct conn_io *io, struct span silence)
{
	return false;
}

size_t ipc_waiting(const struct ipc *i)
{
	return 0;
}

#define IGNORED(name, ...)                                                                                   \
	void name(__VA_ARGS__)                                                                               \
	{                                                                                                    \
	}
IGNORED(bearers_describe, const struct bearers *b, struct about *about)
IGNORED(bearers_explain, const struct flight *f, struct ipc_answer *a)
IGNORED(bearers_tick, struct bearers *b)
IGNORED(audit_caller, struct audit *au, struct flight *f, const struct ipc_caller *m)
IGNORED(audit_answer, struct audit *au, struct flight *f, const struct ipc_answer *a)
IGNORED(audit_error, struct audit *au, struct flight *f, enum err e, enum applied applied)
IGNORED(audit_release, struct audit *au, struct audit_entry *e, enum err refusal)
IGNORED(audit_give_up, struct audit *au)
IGNORED(meter_count, struct meter *m, const struct match *match, int status)
IGNORED(meter_answered, struct meter *m, const struct match *match, int status, struct span took)
IGNORED(
    meter_slow, struct meter *m, const struct match *match, const struct slow_request *q, struct instant now)
IGNORED(meter_refused, struct meter *m, const struct match *match, enum limit which, uint64_t flow,
    struct bytes principal, struct instant now)
IGNORED(server_pause, struct server *s, bool paused)

#define UNREACHED(name, ...)                                                                                 \
	void name(__VA_ARGS__)                                                                               \
	{                                                                                                    \
		assert(false);                                                                               \
	}
UNREACHED(bearers_drop, struct flight *f)
UNREACHED(bearers_fetched, struct bearers *b, const struct ipc_fetched *m)
UNREACHED(bearers_trust, struct bearers *b, const struct ipc_trust *m)
UNREACHED(costs_of_request, struct ipc *to, const struct flight *f, struct bytes operation)
UNREACHED(costs_of_answer, struct ipc *to, const struct flight *f, const struct ipc_answer *a)
UNREACHED(costs_of_memory, struct http *h, uint64_t sample)
UNREACHED(costs_measure, struct ipc *to, const struct flight *f)
UNREACHED(conn_io_limit_kernel, struct conn_io *io)
UNREACHED(loop_batch_ask, struct loop_batch *b)
UNREACHED(loop_between_turns, struct loop *l, bool (*call)(void *arg), void *arg)
UNREACHED(ipc_send_measure, struct ipc *i, const struct ipc_measure *m)
UNREACHED(ipc_send_paused, struct ipc *i, const struct ipc_paused *m)

/* NOLINTEND(misc-unused-parameters) */
