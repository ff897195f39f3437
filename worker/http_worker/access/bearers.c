#include "worker/http_worker/access/bearers.h"

#include <uthash.h>

#include "common/fair_queue.h"
#include "common/net/flow.h"
#include "common/os/lane_thread.h"

#define REMEMBERED_MAX 32768 /* beyond this, the oldest verdict is forgotten */
/* Long enough for the gap between two fetches, and for a fetch. */
#define KEYS_WAIT_MS 4000

struct remembered {
	uint8_t digest[DIGEST_BYTES];
	struct blob *credential;
	UT_hash_handle hh;
};

/* A flight that waits for the lane, or else for keys. */
struct bearer_job {
	struct flight *flight;
	struct fair_item item;
	struct instant since; /* the token was made before this */
	uint64_t edition; /* of the signers that lack its key */
	struct buf issuer; /* whose keys it waits for; empty: none */
	TAILQ_ENTRY(bearer_job) in_keyless;
};

/* While it runs, the loop touches only `owner`. */
struct verification {
	struct job job; /* first */
	struct bearer_job *owner; /* NULL: its flight has ended */
	struct authorization token; /* a copy */
	struct blob *signers; /* NULL: it does not run */
	uint64_t edition, flow;
	struct verdict verdict;
	struct span took;
};

struct bearers {
	struct http *http;
	void (*send)(struct flight *f);
	struct blob *signers, *reports;
	uint64_t edition; /* rises whenever the signers change */
	bool is_enforced;
	struct remembered *remembered;
	struct lane *lane; /* NULL until it is needed */
	struct fair_queue *ready;
	TAILQ_HEAD(, bearer_job) keyless;
	struct buf
	    asked; /* the issuers whose keys were asked for since their last fetch, as kv_roles_have() reads them */
	struct verification running;
};

static struct bearers *bearers_of(const struct flight *f)
{
	return f->call->http->bearers;
}

/* --- verdicts --- */

static struct blob *recall_verdict(const struct bearers *b, const struct authorization *a)
{
	struct remembered *r;

	HASH_FIND_BYHASHVALUE(hh, b->remembered, a->digest, DIGEST_BYTES, wire_load_u32(a->digest), r);
	return r != NULL ? r->credential : NULL;
}

static void forget_oldest_verdict(struct bearers *b)
{
	struct remembered *oldest = b->remembered;

	/* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): what is freed has left the table */
	HASH_DELETE(hh, b->remembered, oldest);
	blob_unref(oldest->credential);
	free(oldest);
}

static void remember_verdict(struct bearers *b, const struct authorization *a, struct blob *credential)
{
	struct remembered *r = xcalloc(1, sizeof(*r));

	if (HASH_COUNT(b->remembered) >= REMEMBERED_MAX)
		forget_oldest_verdict(b);
	memcpy(r->digest, a->digest, DIGEST_BYTES);
	r->credential = blob_ref(credential);
	HASH_ADD_BYHASHVALUE(hh, b->remembered, digest, DIGEST_BYTES, wire_load_u32(r->digest), r);
}

static void give_verdict(struct flight *f, enum verdict_kind kind, struct blob *credential)
{
	struct exchange *x = f->call->exchange;

	blob_unref(f->jwt.credential);
	blob_unref(x->bearer);
	f->jwt.edition = bearers_of(f)->edition;
	f->jwt.kind = kind;
	f->jwt.credential = credential != NULL ? blob_ref(credential) : NULL;
	x->bearer = credential != NULL ? blob_ref(credential) : NULL;
}

void bearers_drop(struct flight *f)
{
	struct bearers *b = bearers_of(f);
	struct bearer_job *j = f->jwt.job;

	if (b->running.owner == j)
		b->running.owner = NULL;
	if (j->issuer.size > 0)
		TAILQ_REMOVE(&b->keyless, j, in_keyless);
	fair_queue_remove(b->ready, &j->item);
	buf_free(&j->issuer);
	free(j);
	f->jwt.job = NULL;
}

static void release_bearer(struct bearer_job *j, enum verdict_kind kind, struct blob *credential)
{
	struct flight *f = j->flight;

	bearers_drop(f);
	give_verdict(f, kind, credential);
	waits_note(&f->call->waits, LIMIT_NONE, http_now(f->call->http));
	flight_enter(f, FLIGHT_READY);
	if (f->call->http->here)
		bearers_of(f)->send(f);
}

/* --- keys --- */

static void ask_for_keys(struct bearers *b, struct bytes issuer)
{
	if (!b->http->here || kv_roles_have(buf_bytes(&b->asked), issuer))
		return;
	wire_put_bytes(&b->asked, issuer);
	ipc_send_want_keys(b->http->ipc, &(struct ipc_want_keys){ issuer });
}

static bool is_issuer_down(const struct bearers *b, struct bytes issuer)
{
	struct signon_report report;

	return signon_find_report(blob_bytes(b->reports), issuer, &report) && report.is_down;
}

static void await_keys(struct bearers *b, struct bearer_job *j, struct bytes issuer)
{
	j->edition = b->edition;
	buf_append(&j->issuer, issuer);
	TAILQ_INSERT_TAIL(&b->keyless, j, in_keyless);
	ask_for_keys(b, issuer);
	/* Without access control, nobody is refused. And if the issuer is down, the client had better ask another node at once. */
	if (!b->is_enforced || is_issuer_down(b, issuer))
		release_bearer(j, JWT_NEEDS_KEYS, NULL);
}

void bearers_tick(struct bearers *b)
{
	const struct instant now = http_now(b->http);

	for (struct bearer_job *j = TAILQ_FIRST(&b->keyless), *next; j != NULL; j = next) {
		next = TAILQ_NEXT(j, in_keyless);
		if (instant_passed(instant_add(j->since, span_ms(KEYS_WAIT_MS)), now))
			release_bearer(j, JWT_NEEDS_KEYS, NULL);
	}
}

/* --- the lane --- */

static void queue_bearer(struct bearers *b, struct bearer_job *j)
{
	if (j->issuer.size > 0)
		TAILQ_REMOVE(&b->keyless, j, in_keyless);
	buf_clear(&j->issuer);
	fair_queue_push(b->ready, flow_of_address(&j->flight->call->exchange->source.ip), &j->item);
}

static void run_verification(void *arg, struct jobs *jobs)
{
	struct verification *v = (struct verification *)STAILQ_FIRST(jobs);
	const struct instant began = clock_now();

	(void)arg;
	verdict_reach(&v->verdict, blob_bytes(v->signers), authorization_jwt(&v->token), clock_wall_ms());
	v->took = instant_between(began, clock_now());
}

static void submit_verification(struct bearers *b)
{
	struct fair_item *first;

	while (b->running.signers == NULL && (first = fair_queue_first(b->ready)) != NULL) {
		struct bearer_job *j = first->owner;
		const struct exchange *x = j->flight->call->exchange;
		struct blob *known = recall_verdict(b, &x->authorization);

		fair_queue_take(b->ready, first);
		if (known != NULL) {
			release_bearer(j, JWT_ACCEPTED, known);
			continue;
		}
		b->running = (struct verification){ .owner = j,
			.token = authorization_of_token(authorization_jwt(&x->authorization)),
			.signers = blob_ref(b->signers),
			.edition = b->edition,
			.flow = flow_of_address(&x->source.ip) };
		lane_submit(b->lane, &b->running.job);
	}
}

static void on_verification(void *arg, struct job *job)
{
	struct verification *v = (struct verification *)job;
	struct bearer_job *j = v->owner;
	struct bearers *b = arg;
	const bool is_current = v->edition == b->edition;

	metric_add(b->http->worker->metrics->jwt_verifications_total, 1);
	fair_queue_charge(b->ready, v->flow, (uint64_t)v->took.ns);
	v->owner = NULL;
	if (is_current && v->verdict.kind == JWT_ACCEPTED)
		remember_verdict(b, &v->token, v->verdict.credential);
	if (j != NULL && !is_current)
		queue_bearer(b, j);
	else if (j != NULL && v->verdict.kind == JWT_NEEDS_KEYS)
		await_keys(b, j, v->verdict.issuer);
	else if (j != NULL)
		release_bearer(j, v->verdict.kind, v->verdict.credential);
	verdict_fini(&v->verdict);
	authorization_wipe(&v->token);
	blob_unref(v->signers);
	v->signers = NULL;
	submit_verification(b);
}

/* --- flights --- */

bool bearers_may_differ(const struct flight *f)
{
	return f->jwt.edition != 0 && f->jwt.edition != bearers_of(f)->edition;
}

bool bearers_hold(struct flight *f)
{
	const struct authorization *a = &f->call->exchange->authorization;
	struct bearers *b = bearers_of(f);
	struct blob *known;

	if (f->as_node || f->drops_token || f->jwt.edition == b->edition || authorization_jwt(a).size == 0)
		return false;
	if (authorization_jwt(a).size > JWT_BYTES_MAX) {
		give_verdict(f, JWT_TOO_LONG, NULL);
		return false;
	}
	if ((known = recall_verdict(b, a)) != NULL || b->signers->size == 0) {
		give_verdict(f, known != NULL ? JWT_ACCEPTED : JWT_REFUSED, known);
		return false;
	}
	if (b->lane == NULL)
		b->lane = lane_thread_new(
		    b->http->worker->loop, "jwt", (struct lane_work){ run_verification, on_verification, b });
	f->jwt.job = xmalloc(sizeof(*f->jwt.job));
	*f->jwt.job = (struct bearer_job){
		.flight = f, .item = { .owner = f->jwt.job, .cost = 1 }, .since = clock_now()
	};
	flight_enter(f, FLIGHT_VERIFYING);
	waits_note(&f->call->waits, LIMIT_JWTS, http_now(b->http));
	queue_bearer(b, f->jwt.job);
	submit_verification(b);
	return true;
}

bool bearers_end(struct flight *f, struct ipc_answer *out)
{
	const struct bearers *b = bearers_of(f);
	enum verdict_standing standing = VERDICT_HOLDS;
	struct kv_bearer bearer;
	struct kv_person person;
	bool has_expired;

	if (!b->is_enforced || !kv_credential_bearer(blob_bytes(f->jwt.credential), &bearer, &person))
		return false;
	has_expired = bearer.expires_ms <= clock_wall_ms();
	if (bearers_may_differ(f))
		standing = verdict_review(blob_bytes(b->signers), blob_bytes(f->jwt.credential));
	if (!has_expired && standing == VERDICT_HOLDS) {
		f->jwt.edition = b->edition;
		return false;
	}
	*out = (struct ipc_answer){ .error = ERR_UNAUTHENTICATED,
		.applied = f->head.kind == REQUEST_WATCH ? APPLIED_NO : APPLIED_UNKNOWN,
		.revision = b->http->env.node.revision,
		.token_expired = has_expired };
	if (!has_expired && standing == VERDICT_OUTDATED) {
		out->error = ERR_RESTARTED;
		out->text = bytes_text("the issuer of this token has changed; ask again");
	}
	return true;
}

void bearers_explain(const struct flight *f, struct ipc_answer *a)
{
	a->token_expired |= f->jwt.kind == JWT_EXPIRED;
	a->token_too_long = f->jwt.kind == JWT_TOO_LONG;
	if (f->jwt.edition == 0 || a->token_expired || a->token_too_long || a->text.size > 0)
		return;
	if (f->jwt.kind == JWT_NEEDS_KEYS)
		a->text = bytes_text("this node cannot verify the token, because it cannot get its issuer's "
				     "keys now; repeat it later, or ask another node");
	else if (f->call->http->env.node.sessions_index == UINT64_MAX)
		a->text = bytes_text(
		    "this node cannot verify the token, because its state is not current; ask another node");
	if (a->text.size > 0)
		a->error = ERR_UNVOUCHED;
}

/* --- the consensus worker --- */

void bearers_trust(struct bearers *b, const struct ipc_trust *m)
{
	b->is_enforced = m->enforced != 0;
	if (bytes_equal(m->signers, blob_bytes(b->signers)))
		return;
	blob_unref(b->signers);
	b->signers = blob_new(m->signers);
	b->edition++;
	while (b->remembered != NULL)
		forget_oldest_verdict(b);
}

/* Only a fetch that began after the token had come proves that its key does not exist. */
void bearers_fetched(struct bearers *b, const struct ipc_fetched *m)
{
	blob_unref(b->reports);
	b->reports = blob_new(m->reports);
	buf_clear(&b->asked);
	for (struct bearer_job *j = TAILQ_FIRST(&b->keyless), *next; j != NULL; j = next) {
		next = TAILQ_NEXT(j, in_keyless);
		if (j->edition != b->edition)
			queue_bearer(b, j);
		else if (bytes_equal(buf_bytes(&j->issuer), m->issuer) &&
			 (!m->works || j->since.ns <= (int64_t)m->began_ns))
			release_bearer(j, m->works ? JWT_REFUSED : JWT_NEEDS_KEYS, NULL);
		else
			ask_for_keys(b, buf_bytes(&j->issuer));
	}
	submit_verification(b);
}

void bearers_describe(const struct bearers *b, struct about *about)
{
	about->signers = blob_bytes(b->signers);
	about->issuer_reports = blob_bytes(b->reports);
	about->wall_clock = clock_wall_ms;
}

struct bearers *bearers_new(struct http *h, void (*send)(struct flight *f))
{
	struct bearers *b = xmalloc(sizeof(*b));

	*b = (struct bearers){ h, send, .signers = blob_alloc(0), .edition = 1, .ready = fair_queue_new() };
	TAILQ_INIT(&b->keyless);
	return b;
}
