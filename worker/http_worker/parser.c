#include "worker/http_worker/parser.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/fair_queue.h"
#include "common/net/flow.h"
#include "common/os/lane_thread.h"
#include "common/random.h"
#include "worker/http/sharing/body_room.h"
#include "worker/tls/access_token.h"

/* The lane gets further requests while it has less than both, so that small ones share a wake-up. The rest wait in their turns. */
#define SUBMITTED_MAX 8
#define SUBMITTED_BYTES_MAX ((size_t)64 * 1024)

/* Set in the tag of an exchange whose request is being parsed. The tag of a call is an aligned pointer. */
#define PARSER_TAG UINT64_C(1)

/* While it is submitted, the loop touches only `item` and `parsed.exchange`. */
struct parse_job {
	struct job job; /* first */
	struct fair_item item;
	uint64_t flow;
	struct memory_allotment allotment; /* among the buffers */
	struct parsed parsed; /* its exchange is NULL once the client is gone */
	struct instant arrived;
	struct span took;

	struct buf head, body; /* hold all that the fields below borrow */
	struct request request;
	struct limits limits;
	struct operation operation;
	struct call_env env;
};

struct parser {
	struct http *http;
	void (*done)(struct http *h, const struct parsed *p);
	struct lane *lane; /* NULL until it is needed */
	struct fair_queue *queue; /* of the jobs that are not submitted; the unit is a nanosecond */
	size_t submitted, submitted_bytes;
};

enum err parser_parse_now(const struct match *m, const struct request *q, struct operation *op)
{
	char *token = match_has(m, ROUTE_TOKEN) ? access_token_new(op->new_digest.bytes) : NULL;
	enum err e = dialect_parse(m, q, op);

	if (token != NULL)
		op->note.new_token = token;
	return e;
}

/* --- on the lane --- */

static struct parse_job *job_of_env(const struct call_env *env)
{
	return (struct parse_job *)((char *)env - offsetof(struct parse_job, env));
}

static uint64_t note_first_flight(struct call *c, void *tag)
{
	struct begun_call *begun = &job_of_env(c->env)->parsed.call;

	assert(!begun->asks);
	begun->asks = true;
	begun->tag = tag;
	return 0;
}

static struct instant arrival_of_call(const struct call *c)
{
	return job_of_env(c->env)->arrived;
}

static size_t most_room_of_call(const struct call *c)
{
	return c->env->held_max;
}

static void parse_jobs(void *arg, struct jobs *jobs)
{
	struct job *job;

	(void)arg;
	STAILQ_FOREACH (job, jobs, link) {
		struct parse_job *j = (struct parse_job *)job;
		const struct match *m = &j->parsed.match;
		struct instant begun = clock_now();

		if (m->route->parse != NULL)
			j->parsed.error = parser_parse_now(m, &j->request, &j->operation);
		else
			m->route->call->begin(&j->parsed.call.call, &j->request);
		j->took = instant_between(begun, clock_now());
	}
}

/* --- copies --- */

/* The buffer has the room, so it does not move. The copy ends with a zero. */
static struct bytes copy_into(struct buf *room, struct bytes b)
{
	size_t start = room->size;

	assert(room->cap - start > b.size);
	buf_append(room, b);
	buf_append(room, bytes_of("", 1));
	return bytes_of(room->data + start, b.size);
}

static const char *copy_text_into(struct buf *room, const char *text)
{
	return (const char *)copy_into(room, bytes_text(text)).data;
}

static size_t size_of_copies(const struct match *m, const struct request *q, const struct operation *op)
{
	const size_t parts = 7 + 2 * q->header_count;
	size_t size = parts + q->path.size + q->query.size + m->rest.size + op->credential.size +
		      strlen(op->scheme) + strlen(op->node) + strlen(op->datacenter);

	for (size_t i = 0; i < q->header_count; i++)
		size += q->headers[i].name.size + q->headers[i].value.size;
	return size;
}

static void copy_request(struct parse_job *j, const struct request *q)
{
	j->request = *q;
	j->request.path = copy_into(&j->head, q->path);
	j->request.query = copy_into(&j->head, q->query);
	for (size_t i = 0; i < q->header_count; i++) {
		j->request.headers[i].name = copy_into(&j->head, q->headers[i].name);
		j->request.headers[i].value = copy_into(&j->head, q->headers[i].value);
	}
	buf_append(&j->body, q->body);
	j->request.body = buf_bytes(&j->body);
}

/* A reload frees the configuration that the operation borrows from. */
static void copy_operation(struct parse_job *j, const struct operation *op)
{
	j->limits = *op->limits;
	j->operation = operation_like(op);
	j->operation.random = random_secret();
	j->operation.limits = &j->limits;
	j->operation.credential = copy_into(&j->head, op->credential);
	j->operation.scheme = copy_text_into(&j->head, op->scheme);
	j->operation.node = copy_text_into(&j->head, op->node);
	j->operation.datacenter = copy_text_into(&j->head, op->datacenter);
}

static struct parse_job *new_parse_job(
    struct http *h, struct exchange *x, const struct match *m, const struct request *q)
{
	struct parse_job *j = xcalloc(1, sizeof(*j));

	buf_reserve_exactly(&j->head, size_of_copies(m, q, &h->operation));
	copy_request(j, q);
	copy_operation(j, &h->operation);
	j->item.owner = j;
	j->flow = flow_of_address(&x->source.ip);
	j->arrived = http_now(h);
	j->env = (struct call_env){ .node = h->env.node,
		.operation = &j->operation,
		.held_max = h->env.held_max,
		.ask = note_first_flight,
		.room = most_room_of_call,
		.now = arrival_of_call };
	j->parsed = (struct parsed){ .exchange = x, .match = *m, .request = &j->request };
	j->parsed.match.rest = copy_into(&j->head, m->rest);
	j->parsed.call.call = (struct call){ .env = &j->env,
		.match = j->parsed.match,
		.secure = x->tls,
		.note.foreign_host = h->operation.note.foreign_host };
	return j;
}

/* The query may have a token, and the body a password. */
static void free_parse_job(struct parse_job *j)
{
	memory_allotment_release(&j->allotment);
	buf_wipe(&j->head);
	buf_wipe(&j->body);
	buf_free(&j->head);
	buf_free(&j->body);
	operation_free(&j->operation);
	free(j);
}

/* --- on the loop --- */

static void submit_parse_jobs(struct parser *p)
{
	struct fair_item *first;

	while (p->submitted < SUBMITTED_MAX && p->submitted_bytes < SUBMITTED_BYTES_MAX &&
	       (first = fair_queue_first(p->queue)) != NULL) {
		struct parse_job *j = first->owner;

		waits_add(
		    &j->parsed.exchange->waits, LIMIT_PARSER, instant_between(j->arrived, http_now(p->http)));
		fair_queue_take(p->queue, first);
		p->submitted++;
		p->submitted_bytes += j->body.size;
		lane_submit(p->lane, &j->job);
	}
}

static void discard_begun_call(struct call *c)
{
	if (c->data != NULL)
		c->match.route->call->end(c);
	buf_free(&c->out);
}

static void on_job_parsed(void *arg, struct job *job)
{
	struct parse_job *j = (struct parse_job *)job;
	struct parser *p = arg;
	struct http *h = p->http;
	const struct operation own = h->operation;

	p->submitted--;
	p->submitted_bytes -= j->body.size;
	fair_queue_charge(p->queue, j->flow, (uint64_t)j->took.ns);
	submit_parse_jobs(p);
	if (j->parsed.exchange == NULL) {
		discard_begun_call(&j->parsed.call.call);
	} else {
		h->operation = j->operation;
		p->done(h, &j->parsed);
		j->operation = h->operation;
		h->operation = own;
	}
	free_parse_job(j);
}

struct parser *parser_new(struct http *h, void (*done)(struct http *h, const struct parsed *p))
{
	struct parser *p = xmalloc(sizeof(*p));

	*p = (struct parser){ .http = h, .done = done, .queue = fair_queue_new() };
	return p;
}

/* A large body has its room among the bodies. */
static bool allot_room_to_job(struct http *h, struct parse_job *j)
{
	memory_allotment_assign(&j->allotment, &h->buffers, j->flow);
	return memory_allotment_try(
	    &j->allotment, sizeof(*j) + j->head.size + MIN(j->body.size, BODY_FREE_BYTES));
}

bool parser_take(struct parser *p, struct exchange *x, const struct match *m, const struct request *q)
{
	struct parse_job *j = new_parse_job(p->http, x, m, q);

	if (!allot_room_to_job(p->http, j)) {
		free_parse_job(j);
		return false;
	}
	/* A route that gets a password wipes its body, which is now the copy. */
	if (q->body.size > 0)
		explicit_bzero((uint8_t *)q->body.data, q->body.size);
	if (p->lane == NULL)
		p->lane = lane_thread_new(
		    p->http->worker->loop, "parser", (struct lane_work){ parse_jobs, on_job_parsed, p });
	x->tag = (uintptr_t)j | PARSER_TAG;
	fair_queue_push(p->queue, j->flow, &j->item);
	submit_parse_jobs(p);
	return true;
}

bool parser_drop(struct parser *p, uint64_t tag)
{
	struct parse_job *j =
	    (struct parse_job *)(uintptr_t)(tag & ~PARSER_TAG); /* NOLINT(performance-no-int-to-ptr) */

	if ((tag & PARSER_TAG) == 0)
		return false;
	j->parsed.exchange = NULL;
	if (j->item.flow != NULL) {
		fair_queue_remove(p->queue, &j->item);
		free_parse_job(j);
	}
	return true;
}
