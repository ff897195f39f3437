#include "worker/consensus/clients/http_workers.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/limits/limit.h"
#include "common/report/log.h"
#include "worker/consensus/clients/etcd_snapshots.h"
#include "worker/consensus/clients/measurements.h"
#include "worker/consensus/clients/own_token.h"
#include "worker/consensus/clients/rates.h"
#include "worker/kv/kv.h"
#include "worker/signon/keyring.h"

/* Refuse an HTTP worker's writes while more bytes of answers than this wait for it. The large results of other requests wait for room. */
#define WAITING_BYTES_MAX limit_size(LIMIT_ANSWER_QUEUE, 0)
/* The largest request and the largest answer must each fit into one message between the processes. */
_Static_assert(KV_LARGE_TXN_BYTES_MAX + KV_TOKEN_BYTES_MAX + 1024 <= IPC_STREAM_BYTES_MAX, "a request");
_Static_assert(KV_LARGE_RESULT_BYTES_MAX + 64 * 1024 <= IPC_STREAM_BYTES_MAX, "an answer");
/* The low bits of a client's number are the HTTP worker's number; the high bits count connections. */
#define HTTP_WORKER_BITS 6
#define HTTP_WORKERS_MAX (1u << HTTP_WORKER_BITS)

struct http_worker {
	struct http_workers *all;
	struct ipc *ipc; /* NULL: the node has no HTTP worker with this number */
	uint32_t client; /* the client number of the connected process; 0: none */
	bool paused; /* it has confirmed that it sends no more requests */
	uint64_t answered,
	    received; /* bytes of results: sent to this process, and reported by it as received */
	uint64_t unsent; /* bytes that it has reported as waiting for its own clients */
	uint64_t shared[IPC_SHARED_SLOTS]; /* the numbers of the results that it remembers */
	bool watches_full, watches_overdrawn; /* as it has reported */
	uint64_t spared; /* likewise */
};

struct http_workers {
	struct worker *worker;
	struct replica *replica;
	void (*drained)(void *arg);
	void *arg;
	struct http_worker of[HTTP_WORKERS_MAX];
	struct rates rates;
	struct measurements *measurements;
	struct etcd_snapshots *snapshots;
	struct keyring *keyring;
	uint64_t principals_version; /* that the keyring has followed */
	struct ipc_login_key login_keys[IPC_LOGIN_KEYS_MAX]; /* as last told; `cluster` borrows them */
	struct ipc_cluster cluster; /* as the HTTP workers know it */
	_Atomic uint64_t *watch_revision; /* on the board */
	uint32_t visitors; /* connections since the start */
	bool pausing;
};

static void tell_measuring(void *arg, uint64_t sample)
{
	const struct http_workers *ds = arg;
	const struct ipc_measuring m = { (uint8_t)measurements_scope(ds->measurements), sample };

	for (unsigned i = 0; i < HTTP_WORKERS_MAX; i++)
		if (ds->of[i].client != 0)
			ipc_send_measuring(ds->of[i].ipc, &m);
}

static void broadcast_trust(void *arg, const struct ipc_trust *m)
{
	const struct http_workers *ds = arg;

	for (unsigned i = 0; i < HTTP_WORKERS_MAX; i++)
		if (ds->of[i].client != 0)
			ipc_send_trust(ds->of[i].ipc, m);
}

static void broadcast_fetched(void *arg, const struct ipc_fetched *m)
{
	const struct http_workers *ds = arg;

	for (unsigned i = 0; i < HTTP_WORKERS_MAX; i++)
		if (ds->of[i].client != 0)
			ipc_send_fetched(ds->of[i].ipc, m);
}

static void send_to_http_worker(void *arg, uint32_t client, const struct ipc_answer *a);

struct http_workers *http_workers_new(
    struct worker *w, struct replica *r, void (*drained)(void *arg), void *arg)
{
	struct http_workers *ds = xcalloc(1, sizeof(*ds));

	ds->worker = w;
	ds->replica = r;
	ds->drained = drained;
	ds->arg = arg;
	ds->cluster = replica_standing(r);
	ds->watch_revision = metric_board_watch_revision(w->board);
	*ds->watch_revision = 0;
	ds->measurements = measurements_new(w, r, tell_measuring, ds);
	ds->snapshots = etcd_snapshots_new(w, r, send_to_http_worker, ds);
	ds->keyring = keyring_new(w, (struct keyring_listener){ broadcast_trust, broadcast_fetched, ds });
	keyring_follow(ds->keyring, replica_principals(r, &ds->principals_version));
	for (unsigned i = 0; i < HTTP_WORKERS_MAX; i++)
		ds->of[i].all = ds;
	return ds;
}

/* --- messages from HTTP workers --- */

/* Refuses a request because too many answers already wait for this HTTP worker. */
static void refuse_another(struct http_worker *d, uint64_t id)
{
	struct ipc_answer a = {
		.id = id, .error = ERR_BUSY, .applied = APPLIED_NO, .refused_by = LIMIT_ANSWER_QUEUE
	};
	char text[128];

	snprintf(text, sizeof(text),
	    "answers of %zu bytes wait for this HTTP worker, the limit is %" PRIu64 "; repeat it later",
	    ipc_waiting(d->ipc), WAITING_BYTES_MAX);
	a.text = bytes_text(text);
	ipc_send_answer(d->ipc, &a);
}

static void refuse_for_rate(struct http_worker *d, uint64_t id, struct bytes name, struct rate_verdict v)
{
	struct ipc_answer a = { .id = id, .error = ERR_LIMITED, .retry_s = v.retry_s, .principal = name };
	struct metrics *m = d->all->worker->metrics;
	const char *what = v.by_bytes ? "bytes" : "requests";
	char text[160];

	snprintf(text, sizeof(text),
	    "this principal is over its %" PRIu64 " %s a second ([limits] principal_%s); repeat it later",
	    v.by_bytes ? d->all->rates.bytes : d->all->rates.requests, what, what);
	a.text = bytes_text(text);
	a.refused_by = v.by_bytes ? LIMIT_PRINCIPAL_BYTES : LIMIT_PRINCIPAL_REQUESTS;
	a.revision = replica_view(d->all->replica).revision;
	metric_add(v.by_bytes ? m->limited_by_bytes_total : m->limited_by_requests_total, 1);
	ipc_send_answer(d->ipc, &a);
}

/* If not, the request was answered. */
static bool is_within_rates(struct http_worker *d, const struct ipc_request *m)
{
	const struct worker *w = d->all->worker;
	struct rates *rates = &d->all->rates;
	const struct kv_principal *p;
	struct rate_verdict v;

	rates_set(rates, w->conf->limits_principal_requests, w->conf->limits_principal_bytes);
	if ((rates->requests == 0 && rates->bytes == 0) ||
	    (p = replica_identify(d->all->replica, m->credential)) == NULL)
		return true;
	v = rates_take(rates, p->number, d->client, m, loop_now(w->loop));
	if (v.retry_s > 0)
		refuse_for_rate(d, m->id, p->name, v);
	return v.retry_s == 0;
}

static void tell_caller(struct http_worker *d, const struct ipc_request *m)
{
	const struct kv_principal *p = replica_identify(d->all->replica, m->credential);

	ipc_send_caller(d->ipc, &(struct ipc_caller){ m->id, p != NULL ? p->name : bytes_text("") });
}

static void on_worker_request(void *arg, const struct ipc_request *m)
{
	struct http_worker *d = arg;
	struct ipc_request own;

	if (m->kind == REQUEST_INSPECT && own_token_is(d->all->worker->conf, m->credential)) {
		own = *m;
		own.open = 1;
		m = &own;
	}
	if (m->audited)
		tell_caller(d, m);
	if (m->kind == REQUEST_WRITE && ipc_waiting(d->ipc) > WAITING_BYTES_MAX)
		refuse_another(d, m->id);
	else if (!is_within_rates(d, m))
		return;
	else if (m->kind == REQUEST_BACKUP && m->as_bolt)
		etcd_snapshots_request(d->all->snapshots, d->client, m);
	else
		replica_request(d->all->replica, d->client, m, loop_now(d->all->worker->loop));
}

static void on_credit(void *arg, const struct ipc_credit *m)
{
	struct http_worker *d = arg;

	if (!etcd_snapshots_credit(d->all->snapshots, d->client, m))
		replica_credit(d->all->replica, d->client, m->id, m->bytes);
}

static void on_mark(void *arg, const struct ipc_mark *m)
{
	struct http_worker *d = arg;

	replica_mark(d->all->replica, d->client, m->id);
}

static void on_measure(void *arg, const struct ipc_measure *m)
{
	struct http_worker *d = arg;

	measurements_begin(d->all->measurements, d->ipc, m);
}

static void on_cost(void *arg, const struct ipc_cost *m)
{
	struct http_worker *d = arg;

	measurements_add(d->all->measurements, m);
}

static void on_want_keys(void *arg, const struct ipc_want_keys *m)
{
	const struct http_worker *d = arg;

	keyring_want(d->all->keyring, m->issuer);
}

static void on_cancel(void *arg, const struct ipc_cancel *m)
{
	struct http_worker *d = arg;

	measurements_cancel(d->all->measurements, d->ipc, m->id);
	rates_cancel(&d->all->rates, d->client, m->id);
	etcd_snapshots_cancel(d->all->snapshots, d->client, m->id);
	replica_cancel(d->all->replica, d->client, m->id);
}

static void set_spared(struct http_worker *d, uint64_t revision)
{
	uint64_t oldest = 0;

	if (revision == d->spared)
		return;
	d->spared = revision;
	for (unsigned i = 0; i < HTTP_WORKERS_MAX; i++)
		oldest = kv_older_revision(oldest, d->all->of[i].spared);
	replica_spare(d->all->replica, oldest);
}

static void on_holds(void *arg, const struct ipc_holds *m)
{
	struct http_worker *d = arg;

	d->received = m->received;
	d->unsent = m->unsent;
	d->watches_full = m->watches_full != 0;
	d->watches_overdrawn = m->watches_overdrawn != 0;
	set_spared(d, m->spared);
}

static void on_paused(void *arg, const struct ipc_paused *m)
{
	struct http_worker *d = arg;

	(void)m;
	d->paused = true;
}

static void ask_to_pause(struct http_worker *d)
{
	if (d->client != 0)
		ipc_send_pause(d->ipc, &(struct ipc_pause){});
}

static void forget_client(struct http_worker *d)
{
	rates_forget(&d->all->rates, d->client);
	etcd_snapshots_forget(d->all->snapshots, d->client);
	replica_forget(d->all->replica, d->client);
	set_spared(d, 0);
	d->client = 0;
	measurements_forget(d->all->measurements, d->ipc);
}

static void on_http_worker_gone(void *arg)
{
	forget_client(arg);
}

static void on_here(void *arg, uint64_t generation)
{
	struct http_worker *d = arg;
	uint32_t number = (uint32_t)(d - d->all->of);

	/* Each process gets a new client number. It numbers its requests from the start, so an answer to its
	 * predecessor could otherwise match one of them. */
	d->client = ++d->all->visitors << HTTP_WORKER_BITS | number;
	d->paused = d->watches_full = d->watches_overdrawn = false;
	d->answered = d->received = d->unsent = 0;
	memset(d->shared, 0, sizeof(d->shared));
	ipc_send_cluster(d->ipc, &d->all->cluster);
	keyring_repeat(d->all->keyring);
	if (measurements_scope(d->all->measurements) != HOT_NOTHING)
		tell_measuring(d->all, 0);
	if (d->all->pausing)
		ask_to_pause(d);
	log_debug("http worker %u connected generation=%" PRIu64, number, generation);
}

static void on_answers_drained(void *arg)
{
	struct http_worker *d = arg;

	d->all->drained(d->all->arg);
}

static const struct ipc_handlers handlers = {
	.request = on_worker_request,
	.credit = on_credit,
	.mark = on_mark,
	.cancel = on_cancel,
	.holds = on_holds,
	.measure = on_measure,
	.cost = on_cost,
	.want_keys = on_want_keys,
	.paused = on_paused,
	.here = on_here,
	.gone = on_http_worker_gone,
	.drained = on_answers_drained,
};

/* --- messages to HTTP workers --- */

static void follow_principals(struct http_workers *ds)
{
	const uint64_t before = ds->principals_version;
	const struct principals *all = replica_principals(ds->replica, &ds->principals_version);

	if (ds->principals_version != before)
		keyring_follow(ds->keyring, all);
}

void http_workers_tell_cluster(struct http_workers *ds)
{
	struct ipc_cluster now = replica_standing(ds->replica), told = ds->cluster;

	follow_principals(ds);
	atomic_store_explicit(ds->watch_revision, replica_watch_revision(ds->replica), memory_order_release);
	if (now.cluster == told.cluster && now.listed_cluster == told.listed_cluster &&
	    now.member == told.member && now.term == told.term && now.leaderless == told.leaderless &&
	    now.sessions_index == told.sessions_index && now.level == told.level && now.stuck == told.stuck &&
	    now.outside == told.outside && now.slow_disk_ms == told.slow_disk_ms &&
	    bytes_equal(now.login_key, told.login_key))
		return;
	now.login_key.data = memcpy(ds->login_keys, now.login_key.data, now.login_key.size);
	ds->cluster = now;
	for (unsigned i = 0; i < HTTP_WORKERS_MAX; i++)
		if (ds->of[i].client != 0)
			ipc_send_cluster(ds->of[i].ipc, &now);
}

static void send_shared_answer(struct http_worker *d, struct ipc_answer a)
{
	uint64_t *slot = &d->shared[a.shared % IPC_SHARED_SLOTS];

	if (*slot == a.shared)
		a.result.size = 0;
	*slot = a.shared;
	ipc_send_any_answer(d->ipc, &a);
}

static void send_to_http_worker(void *arg, uint32_t client, const struct ipc_answer *a)
{
	struct http_workers *ds = arg;
	struct http_worker *d = &ds->of[client % HTTP_WORKERS_MAX];

	if (d->client != client)
		return;
	http_workers_tell_cluster(ds);
	rates_answer(&ds->rates, client, a, loop_now(ds->worker->loop));
	d->answered += a->result.size;
	if (a->shared != 0)
		send_shared_answer(d, *a);
	else
		ipc_send_any_answer(d->ipc, a);
}

void http_workers_answer(struct http_workers *ds, uint32_t client, const struct ipc_answer *a)
{
	if (!etcd_snapshots_answer(ds->snapshots, client, a))
		send_to_http_worker(ds, client, a);
}

struct ipc_loan *http_workers_lend(struct http_workers *ds, uint32_t client, size_t size)
{
	const struct http_worker *d = &ds->of[client % HTTP_WORKERS_MAX];

	return d->client == client ? ipc_lend(d->ipc, size) : NULL;
}

/* An HTTP worker reports only every IPC_HOLDS_STEP bytes. So up to this many of the bytes may have left already. */
static size_t beyond_step(uint64_t bytes)
{
	return bytes > IPC_HOLDS_STEP ? (size_t)(bytes - IPC_HOLDS_STEP) : 0;
}

void http_workers_unsent(const struct http_workers *ds, uint32_t client, struct unsent *out)
{
	const struct http_worker *d = &ds->of[client % HTTP_WORKERS_MAX];

	if (d->client != client)
		return;
	out->watches_full = d->watches_full;
	out->watches_overdrawn = d->watches_overdrawn;
	out->here = beyond_step(d->answered - d->received);
	out->all = out->here + beyond_step(d->unsent);
}

void http_workers_pause(struct http_workers *ds)
{
	ds->pausing = true;
	for (unsigned i = 0; i < HTTP_WORKERS_MAX; i++)
		ask_to_pause(&ds->of[i]);
}

static bool is_busy(const struct http_worker *d)
{
	return d->ipc != NULL && ((d->client != 0 && !d->paused) || ipc_waiting(d->ipc) > 0);
}

bool http_workers_busy(const struct http_workers *ds)
{
	for (unsigned i = 0; i < HTTP_WORKERS_MAX; i++) {
		if (is_busy(&ds->of[i]))
			return true;
	}
	return false;
}

/* --- sockets of HTTP workers --- */

struct opening {
	struct http_worker *http_worker;
	const char *path;
};

static enum err try_http_worker(void *arg)
{
	struct opening *o = arg;
	struct worker *w = o->http_worker->all->worker;

	return ipc_listen(&o->http_worker->ipc, w->loop, o->path, w->generation, &handlers, o->http_worker);
}

static void open_http_worker(struct http_workers *ds, unsigned number)
{
	char *path = conf_socket_path(ds->worker->conf, number);
	struct opening o = { &ds->of[number], path };

	worker_must(worker_take(try_http_worker, &o), "listen for an http worker on", path);
	free(path);
}

static void close_http_worker(struct http_worker *d)
{
	if (d->client != 0)
		forget_client(d);
	ipc_close(d->ipc);
	d->ipc = NULL;
}

void http_workers_set(struct http_workers *ds, uint64_t numbers)
{
	for (unsigned i = 0; i < HTTP_WORKERS_MAX; i++) {
		bool wanted = (numbers >> i & 1) != 0, there = ds->of[i].ipc != NULL;

		if (wanted && !there)
			open_http_worker(ds, i);
		else if (!wanted && there)
			close_http_worker(&ds->of[i]);
	}
}
