#include "worker/signon/keyring.h"

#include <sys/param.h>

#include "common/net/web_client.h"
#include "common/os/lane_thread.h"
#include "common/report/log.h"
#include "worker/signon/fetch.h"
#include "worker/signon/jwt.h"
#include "worker/signon/keys.h"

/* The pause after a failure doubles up to this. An issuer may need this cluster in order to start, so it must be noticed soon. */
#define RETRY_MS_MAX 10000
/* A fetch may outlast its issuer. */
#define FETCHERS_MAX ((size_t)2 * KV_ISSUERS_MAX)

/* An issuer, and what was fetched from it. */
struct key_source {
	struct issuer issuer; /* with a reference of the record */
	uint64_t serial; /* changes whenever the keys must come from elsewhere */
	struct fetched last; /* the keys and endpoints are the last good ones */
	bool is_pending, is_wanted, is_running;
	bool is_down; /* the last fetch should have brought keys, and has not */
	unsigned failures; /* in a row */
	struct instant began, ended; /* the last fetch */
};

/* While its job runs, the loop touches nothing of it. */
struct fetcher {
	struct job job; /* first */
	struct lane *lane;
	struct issuer issuer; /* without a record: it is idle */
	uint64_t serial;
	struct fetched result;
};

struct keyring {
	struct worker *worker;
	struct keyring_listener listener;
	struct loop_timer *timer;
	struct key_source *sources; /* in the order of their names */
	size_t count;
	uint64_t serials;
	bool is_enforced, takes_etcd_jwts;
	struct buf etcd_key;
	struct buf signers; /* as last told */
	struct fetcher fetchers[FETCHERS_MAX];
};

static bool read_etcd_key(const struct conf *conf, struct buf *key)
{
	return keys_from_pem(
	    buf_bytes(&conf->etcd_jwt_key_file.content), bytes_text(conf->etcd_jwt_method), key);
}

uint64_t keyring_etcd_settings(const struct conf *conf)
{
	struct buf key = { 0 };
	const bool verifies = read_etcd_key(conf, &key);

	buf_free(&key);
	return verifies ? CLUSTER_ETCD_JWTS | (conf->etcd_jwt_verify_only ? CLUSTER_REFUSE_PASSWORDS : 0) : 0;
}

/* --- what the HTTP workers are told --- */

static void put_signer(struct buf *to, struct kv_issuer is, bool has_keys, struct bytes keys)
{
	struct buf encoded = { 0 };

	is.keys.size = is.ca.size = 0;
	kv_issuer_put(&encoded, &is);
	signon_signer_put(to, &(struct signon_signer){ buf_bytes(&encoded), has_keys, keys });
	buf_free(&encoded);
}

static void tell_trust(const struct keyring *k)
{
	k->listener.trust(k->listener.arg, &(struct ipc_trust){ k->is_enforced, buf_bytes(&k->signers) });
}

/* Returns true if they have changed. */
static bool list_signers(struct keyring *k)
{
	struct buf before = k->signers;
	bool differs;

	k->signers = (struct buf){ 0 };
	if (k->takes_etcd_jwts && k->etcd_key.size > 0)
		put_signer(&k->signers, (struct kv_issuer){ 0 }, true, buf_bytes(&k->etcd_key));
	for (const struct key_source *s = k->sources; s < k->sources + k->count; s++)
		put_signer(&k->signers, s->issuer.is, s->last.has_keys, buf_bytes(&s->last.keys));
	differs = !bytes_equal(buf_bytes(&before), buf_bytes(&k->signers));
	buf_free(&before);
	return differs;
}

static void tell_reports(const struct keyring *k, struct ipc_fetched m)
{
	struct buf reports = { 0 };
	size_t failing = 0;

	for (const struct key_source *s = k->sources; s < k->sources + k->count; s++) {
		signon_report_put(
		    &reports, &(struct signon_report){ s->issuer.is.name, s->is_pending,
				  (uint32_t)s->last.key_count, buf_bytes(&s->last.problem),
				  buf_bytes(&s->last.endpoints), s->is_down && !s->is_pending });
		failing += s->last.problem.size > 0;
	}
	metric_set(k->worker->metrics->issuers_failing, failing);
	metric_set(k->worker->metrics->etcd_jwt_key_missing, k->takes_etcd_jwts && k->etcd_key.size == 0);
	m.reports = buf_bytes(&reports);
	k->listener.fetched(k->listener.arg, &m);
	buf_free(&reports);
}

void keyring_repeat(const struct keyring *k)
{
	tell_trust(k);
	tell_reports(k, (struct ipc_fetched){ 0 });
}

/* --- fetches --- */

static struct instant fetch_due(const struct keyring *k, const struct key_source *s)
{
	if (s->is_running || !fetch_is_needed(&s->issuer.is))
		return INSTANT_NEVER;
	if (s->is_pending)
		return (struct instant){ 0 };
	if (s->failures > 0)
		return instant_add(
		    s->ended, span_ms(MIN(KEYRING_GAP_MS << MIN(s->failures - 1, 3U), RETRY_MS_MAX)));
	return instant_add(
	    s->began, s->is_wanted ? span_ms(KEYRING_GAP_MS) : k->worker->conf->access_keys_refresh);
}

static void run_fetcher(void *arg, struct jobs *jobs)
{
	struct fetcher *f = (struct fetcher *)STAILQ_FIRST(jobs);

	(void)arg;
	fetch_run(&f->issuer.is, &f->result);
}

static void log_fetch(const struct key_source *s, struct fetched *result)
{
	const struct bytes name = s->issuer.is.name;

	if (result->problem.size > 0 && s->failures == 0)
		log_warnx("cannot fetch the keys of issuer %.*s: %s", (int)name.size, (const char *)name.data,
		    buf_text(&result->problem));
	else if (result->problem.size == 0 &&
		 (s->failures > 0 ||
		     (result->has_keys && !bytes_equal(buf_bytes(&result->keys), buf_bytes(&s->last.keys)))))
		log_info("fetched the keys of issuer %.*s keys=%zu", (int)name.size, (const char *)name.data,
		    result->key_count);
}

static void replace_buf(struct buf *kept, struct buf *newer)
{
	buf_clear(kept);
	buf_move(kept, newer);
}

static void take_fetch_result(struct keyring *k, struct key_source *s, struct fetcher *f)
{
	struct fetched *result = &f->result;

	log_fetch(s, result);
	metric_add(k->worker->metrics->issuer_fetches_total, 1);
	s->is_running = false;
	s->is_down = !result->has_keys && s->issuer.is.keys.size == 0;
	s->is_pending = s->issuer.written != f->issuer.written;
	s->ended = loop_now(k->worker->loop);
	s->failures = result->problem.size > 0 ? s->failures + 1 : 0;
	if (result->has_keys) {
		s->last.has_keys = true;
		s->last.key_count = result->key_count;
		replace_buf(&s->last.keys, &result->keys);
	}
	if (result->endpoints.size > 0)
		replace_buf(&s->last.endpoints, &result->endpoints);
	replace_buf(&s->last.problem, &result->problem);
	if (list_signers(k))
		tell_trust(k);
	tell_reports(k, (struct ipc_fetched){ s->issuer.is.name, (uint64_t)s->began.ns, !s->is_down, { 0 } });
}

static void on_fetch_over(void *arg, struct job *job)
{
	struct fetcher *f = (struct fetcher *)job;
	struct keyring *k = arg;

	for (struct key_source *s = k->sources; s < k->sources + k->count; s++)
		if (s->serial == f->serial)
			take_fetch_result(k, s, f);
	fetched_fini(&f->result);
	blob_unref(f->issuer.record);
	f->issuer.record = NULL;
	loop_timer_set(k->timer, (struct instant){ 0 });
}

/* If all fetchers are busy, the next one that ends tries again. */
static void begin_fetch(struct keyring *k, struct key_source *s)
{
	struct fetcher *f = k->fetchers;

	while (f->issuer.record != NULL)
		if (++f == k->fetchers + FETCHERS_MAX)
			return;
	if (k->fetchers[0].lane == NULL)
		web_client_init();
	if (f->lane == NULL) {
		f->lane = lane_thread_new(
		    k->worker->loop, "keys", (struct lane_work){ run_fetcher, on_fetch_over, k });
		lane_thread_waits_outside(f->lane);
	}
	*f = (struct fetcher){ .lane = f->lane, .issuer = s->issuer, .serial = s->serial };
	blob_ref(f->issuer.record);
	s->is_running = true;
	s->is_wanted = false;
	s->began = clock_now();
	lane_submit(f->lane, &f->job);
}

static void on_fetches_due(void *arg)
{
	struct keyring *k = arg;
	struct instant next = INSTANT_NEVER;

	for (struct key_source *s = k->sources; s < k->sources + k->count; s++)
		if (instant_passed(fetch_due(k, s), loop_now(k->worker->loop)))
			begin_fetch(k, s);
		else
			next = instant_least(next, fetch_due(k, s));
	loop_timer_set(k->timer, next);
}

void keyring_want(struct keyring *k, struct bytes issuer)
{
	for (struct key_source *s = k->sources; s < k->sources + k->count; s++) {
		if (!bytes_equal(s->issuer.is.name, issuer))
			continue;
		/* Keys that the admin has given are current at any time. */
		if (s->issuer.is.keys.size > 0)
			tell_reports(
			    k, (struct ipc_fetched){ issuer, (uint64_t)clock_now().ns, true, { 0 } });
		else
			s->is_wanted = true;
		loop_timer_set(k->timer, (struct instant){ 0 });
	}
}

/* --- the issuers --- */

static bool has_same_source(const struct kv_issuer *a, const struct kv_issuer *b)
{
	return bytes_equal(a->name, b->name) && bytes_equal(a->url, b->url) &&
	       bytes_equal(a->keys_url, b->keys_url) && bytes_equal(a->keys, b->keys) &&
	       bytes_equal(a->ca, b->ca);
}

static struct key_source new_key_source(struct keyring *k, const struct issuer *issuer)
{
	struct key_source s = { .serial = ++k->serials };
	json_t *given = jwt_parse_object(issuer->is.keys);

	s.last.has_keys = given != NULL && keys_from_set(given, &s.last.keys, &s.last.key_count) == NULL;
	json_decref(given);
	return s;
}

/* Takes what was fetched out of the old list. */
static struct key_source follow_issuer(struct keyring *k, const struct issuer *issuer)
{
	struct key_source s = { 0 };

	for (struct key_source *old = k->sources; old < k->sources + k->count; old++)
		if (has_same_source(&old->issuer.is, &issuer->is)) {
			s = *old;
			old->last = (struct fetched){ 0 };
		}
	if (s.serial == 0)
		s = new_key_source(k, issuer);
	s.is_pending = fetch_is_needed(&issuer->is) && (s.is_pending || s.issuer.written != issuer->written);
	if (!fetch_is_needed(&issuer->is))
		buf_clear(&s.last.problem);
	s.issuer = *issuer;
	blob_ref(s.issuer.record);
	return s;
}

static bool has_same_issuers(const struct keyring *k, const struct issuers *now)
{
	for (size_t i = 0; i < now->count && now->count == k->count; i++)
		if (!bytes_equal(blob_bytes(now->list[i].record), blob_bytes(k->sources[i].issuer.record)))
			return false;
	return now->count == k->count;
}

void keyring_follow(struct keyring *k, const struct principals *all)
{
	const struct issuers *now = principals_issuers(all);
	const bool is_enforced = principals_enforced(all) != 0;
	const bool takes_etcd_jwts = (principals_settings(all) & CLUSTER_ETCD_JWTS) != 0;
	struct key_source *sources;

	if (is_enforced == k->is_enforced && takes_etcd_jwts == k->takes_etcd_jwts &&
	    has_same_issuers(k, now))
		return;
	sources = xcalloc(now->count + 1, sizeof(*sources));
	for (size_t i = 0; i < now->count; i++)
		sources[i] = follow_issuer(k, &now->list[i]);
	for (struct key_source *old = k->sources; old < k->sources + k->count; old++) {
		fetched_fini(&old->last);
		blob_unref(old->issuer.record);
	}
	free(k->sources);
	k->sources = sources;
	k->count = now->count;
	k->is_enforced = is_enforced;
	k->takes_etcd_jwts = takes_etcd_jwts;
	list_signers(k);
	keyring_repeat(k);
	loop_timer_set(k->timer, (struct instant){ 0 });
}

struct keyring *keyring_new(struct worker *w, struct keyring_listener listener)
{
	struct keyring *k = xcalloc(1, sizeof(*k));

	k->worker = w;
	k->listener = listener;
	k->timer = loop_timer_new(w->loop, on_fetches_due, k);
	k->sources = xcalloc(1, sizeof(*k->sources));
	if (w->conf->etcd_jwt_key_file.path[0] != '\0' && !read_etcd_key(w->conf, &k->etcd_key))
		log_warnx("[etcd] jwt_key_file names no public key that fits the signing method, so this "
			  "node cannot verify etcd's JWTs");
	return k;
}
