#include "worker/http_worker/access/passwords.h"

#include <stdlib.h>
#include <string.h>

#include "common/fair_queue.h"
#include "common/net/flow.h"
#include "common/os/lane_thread.h"
#include "worker/http_worker/access/wrong_passwords.h"
#include "worker/tls/bcrypt.h"

_Static_assert(sizeof(OPERATION_HASH_PLACEHOLDER) - 1 == BCRYPT_HASH_BYTES &&
		   BCRYPT_HASH_BYTES == KV_PASSWORD_HASH_BYTES,
    "one takes the place of the other");

/* While it runs, the loop touches only `flight`. */
struct password_job {
	struct job job; /* first */
	struct fair_item item;
	struct fair_queue *queue; /* that has the item */
	struct flight *flight; /* NULL: it has ended */
	uint64_t flow;
	struct login_attempt attempt;
	void (*dispatch)(struct flight *f);
	void (*conclude)(struct flight *f, const struct ipc_answer *a);
	bool is_login; /* otherwise it makes the hash of a new password */
	uint64_t principal, stamp;
	unsigned cost;
	char plain[OPERATION_PASSWORD_BYTES + 1], hash[BCRYPT_HASH_BYTES + 1];
	bool matches;
	struct buf write; /* the operation of a new password, while its flight reads the stored hash */
};

struct passwords {
	struct http *http;
	struct lane *lane;
	struct fair_queue *ready, *paused;
	struct fair_queue *repeated; /* wrong passwords that the next tick refuses */
	struct password_job *running;
	struct recent_table *wrong;
};

/* --- the lane --- */

/* A name without a password costs the same time, so the time does not tell which names exist. */
static void run_password_job(void *arg, struct jobs *jobs)
{
	struct password_job *j = (struct password_job *)STAILQ_FIRST(jobs);

	(void)arg;
	j->matches = j->hash[0] != '\0' && bcrypt_matches(j->plain, j->hash);
	if (j->hash[0] == '\0' || (!j->is_login && !j->matches))
		bcrypt_hash(j->plain, j->cost, j->hash);
}

static void note_password_wait(const struct password_job *j, enum limit which)
{
	waits_note(&j->flight->call->waits, which, http_now(j->flight->call->http));
}

static void queue_password_job(struct password_job *j, struct fair_queue *queue)
{
	if (j->queue != NULL)
		fair_queue_remove(j->queue, &j->item);
	j->queue = queue;
	/* Anybody can ask for a new hash, which must not hold up the logins of its address. */
	fair_queue_push(queue, j->flow ^ j->is_login, &j->item);
}

static void submit_password_job(struct passwords *p)
{
	struct fair_item *first;

	while (p->running == NULL && (first = fair_queue_first(p->ready)) != NULL) {
		struct password_job *j = first->owner;
		const enum attempt_turn turn =
		    j->is_login ? wrong_passwords_admit(p->wrong, j->attempt, http_now(p->http))
				: ATTEMPT_BEGINS;

		if (turn != ATTEMPT_BEGINS) {
			note_password_wait(j, LIMIT_WRONG_PASSWORDS);
			queue_password_job(j, turn == ATTEMPT_PAUSES ? p->paused : p->repeated);
			continue;
		}
		note_password_wait(j, LIMIT_NONE);
		fair_queue_take(p->ready, first);
		p->running = j;
		lane_submit(p->lane, &p->running->job);
	}
}

static void begin_hashing(struct passwords *p, struct flight *f)
{
	flight_enter(f, FLIGHT_HASHING);
	if (f->deadline.patient)
		f->deadline = deadline_at(f->deadline.latest);
	note_password_wait(f->password, LIMIT_BCRYPT);
	queue_password_job(f->password, p->ready);
	submit_password_job(p);
}

/* --- flights --- */

static void free_password_job(struct password_job *j)
{
	buf_free(&j->write);
	explicit_bzero(j, sizeof(*j));
	free(j);
}

static void send_with_hash(struct flight *f, const struct password_job *j)
{
	uint8_t *place = f->kept.data + f->kept.size - BCRYPT_HASH_BYTES;

	/* The client's own texts come before it. */
	for (; memcmp(place, OPERATION_HASH_PLACEHOLDER, BCRYPT_HASH_BYTES) != 0; place--)
		assert(place > f->kept.data);
	memcpy(place, j->hash, BCRYPT_HASH_BYTES);
	flight_enter(f, FLIGHT_READY);
	if (f->call->http->here)
		j->dispatch(f);
}

static void answer_login(struct http *h, const struct password_job *j)
{
	char token[LOGIN_TOKEN_BYTES + 1] = "";
	struct ipc_answer a = { .error = j->matches ? ERR_OK : ERR_UNAUTHENTICATED,
		.revision = h->env.node.revision };
	struct buf result = { 0 };

	if (j->matches) {
		logins_issue(
		    &h->logins, (struct login_payload){ j->principal, j->stamp, clock_wall_ms() }, token);
		kv_result_put(&result, &(struct kv_result){ .revision = a.revision });
	}
	a.result = buf_bytes(&result);
	a.principal = bytes_text(token);
	j->conclude(j->flight, &a);
	explicit_bzero(token, sizeof(token));
	buf_free(&result);
}

static void finish_password_job(struct passwords *p, struct password_job *j)
{
	struct flight *f = j->flight;

	if (f != NULL) {
		f->password = NULL;
		if (j->is_login)
			answer_login(p->http, j);
		else
			send_with_hash(f, j);
	}
	free_password_job(j);
}

static void on_password_job(void *arg, struct job *job)
{
	struct password_job *j = (struct password_job *)job;
	struct passwords *p = arg;

	if (j->is_login)
		wrong_passwords_note(p->wrong, j->attempt, j->matches, http_now(p->http));
	p->running = NULL;
	submit_password_job(p);
	finish_password_job(p, j);
}

/* Like a login that has ended, an old password does not count towards a ban of its address. */
static void refuse_repeated_password(struct passwords *p, struct password_job *j)
{
	fair_queue_remove(p->repeated, &j->item);
	metric_add(p->http->worker->metrics->invalid_tokens_total, 1);
	j->flight->login = LOGIN_ENDED;
	finish_password_job(p, j);
}

void passwords_tick(struct passwords *p)
{
	struct fair_item *first;

	while ((first = fair_queue_first(p->paused)) != NULL)
		queue_password_job(first->owner, p->ready);
	submit_password_job(p);
	while ((first = fair_queue_first(p->repeated)) != NULL)
		refuse_repeated_password(p, first->owner);
}

static struct passwords *new_passwords(struct http *h)
{
	struct passwords *p = xmalloc(sizeof(*p));

	*p = (struct passwords){ .http = h,
		.ready = fair_queue_new(),
		.paused = fair_queue_new(),
		.repeated = fair_queue_new(),
		.wrong = metric_board_table(h->worker->board, BOARD_PASSWORDS) };
	p->lane = lane_thread_new(
	    h->worker->loop, "bcrypt", (struct lane_work){ run_password_job, on_password_job, p });
	return p;
}

static void replace_operation(struct flight *f, enum request_kind kind, struct bytes operation)
{
	flight_drop_kept(f->call->http->flights, f);
	f->head.kind = (uint8_t)kind;
	flight_keep(f->call->http->flights, f, bytes_of(NULL, 0), operation);
}

/* Hashes are salted, so the same password would get another one, and end its logins. Therefore the flight first reads the stored
 * hash, in its client's name, and writes that again if the password fits it (docs/decisions/0083). */
static void read_stored_hash_first(struct flight *f, struct operation *op)
{
	struct buf *write = &f->password->write;
	struct reader r = reader_of(buf_bytes(&op->txn));
	struct kv_step step;
	struct kv_txn txn;

	kv_txn_get(&r, &txn);
	r = reader_of(txn.steps);
	if (!kv_step_get(&r, &step) || step.kind == STEP_ADD_USER || op->token.size > 0)
		return;
	*write = op->txn;
	op->txn = (struct buf){ 0 };
	operation_of_step(op, REQUEST_READ,
	    &(struct kv_step){ .kind = STEP_GET_LOGIN, .flags = KV_EXTENDED, .key = step.key, .number = 1 });
	replace_operation(f, REQUEST_READ, buf_bytes(&op->txn));
}

void passwords_take(struct flight *f, struct operation *op, void (*dispatch)(struct flight *f))
{
	struct password_job *j = f->password = xmalloc(sizeof(*j));
	struct http *h = f->call->http;

	*j = (struct password_job){ .item = { .owner = j, .cost = 1 },
		.flight = f,
		.dispatch = dispatch,
		.flow = flow_of_address(&f->call->exchange->source.ip),
		.is_login = f->head.kind == REQUEST_READ,
		.cost = (unsigned)h->worker->conf->access_bcrypt_cost };
	memcpy(j->plain, op->plain, sizeof(j->plain));
	explicit_bzero(op->plain, sizeof(op->plain));
	if (h->passwords == NULL)
		h->passwords = new_passwords(h);
	if (f->head.kind == REQUEST_WRITE)
		read_stored_hash_first(f, op);
	/* Unless that has made it a read. */
	if (f->head.kind == REQUEST_WRITE)
		begin_hashing(h->passwords, f);
}

bool passwords_check_login(struct flight *f, const struct ipc_answer *a,
    void (*conclude)(struct flight *f, const struct ipc_answer *a))
{
	const struct worker *w = f->call->http->worker;
	struct password_job *j = f->password;
	struct reader r = reader_of(a->result);
	struct kv_step_result step;
	struct kv_principal login;
	struct kv_result result;

	if (!j->is_login)
		replace_operation(f, REQUEST_WRITE, buf_bytes(&j->write));
	if (a->error != ERR_OK || !kv_result_get(&r, &result) || result.error != ERR_OK)
		return false;
	r = reader_of(result.steps);
	kv_step_result_get(&r, &step);
	r = reader_of(step.records);
	if ((!kv_principal_get(&r, &login) || (login.traits & TRAIT_NO_PASSWORD) != 0) && j->is_login)
		return false;
	if (kv_password_hash_is_valid(login.password)) {
		memcpy(j->hash, login.password.data, BCRYPT_HASH_BYTES);
		j->principal = login.number;
		j->stamp = step.stamp;
	}
	/* All workers have the key of TLS tickets, which the supervisor keeps only in memory, and for some hours. */
	if (j->is_login)
		j->attempt = wrong_passwords_attempt(bytes_of(&w->ticket_key, sizeof(w->ticket_key)), j->flow,
		    flight_operation(f), j->hash, j->plain);
	j->conclude = conclude;
	begin_hashing(f->call->http->passwords, f);
	return true;
}

void passwords_drop(struct flight *f)
{
	struct password_job *j = f->password;

	f->password = NULL;
	j->flight = NULL;
	if (j == f->call->http->passwords->running)
		return;
	if (j->queue != NULL)
		fair_queue_remove(j->queue, &j->item);
	free_password_job(j);
}
