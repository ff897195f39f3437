#include "worker/http/core.h"

#include "common/fair_limit.h"

/* The kernel may buffer whole answers for a client with up to this many connections. */
#define BUFFERED_CONNECTIONS_MAX 8

#define COSTLY_MS 5
#define REST_MS 2

/* A client with less than the first part of buffered_max may overdraw that by the second part. */
#define MODEST_PART 16
#define OVERDRAFT_PART 8

/* Work may take this part of buffered_max. */
#define WORK_PART 4

/* What one client, and what all, may begin during a pause. A request counts with its body and PASSED_HEAD_BYTES. */
#define PASSED_CLIENT_BYTES_MAX ((size_t)16 * 1024)
#define PASSED_BYTES_MAX ((size_t)4 * 1024 * 1024)
#define PASSED_HEAD_BYTES 256

static void resume_connection(void *arg)
{
	struct connection *c = arg;
	bool released = c->released;

	c->released = false;
	if (released && !c->server->paused) {
		c->ops->release(c);
		return;
	}
	if (released)
		core_hold(c->server, c);
	c->ops->flush(c);
}

static void leave_held(struct server_core *s, struct connection *c)
{
	if (c->held)
		TAILQ_REMOVE(&s->held, c, in_held);
	c->held = false;
}

void core_add(struct server_core *s, struct connection *c, const struct connection_ops *ops,
    const struct source *source)
{
	c->ops = ops;
	c->server = s;
	c->requester = requester_ref(&s->requesters, source);
	c->task = (struct slice_task){
		.slices = &s->slices, .client = &c->requester->time, .run = resume_connection, .arg = c
	};
	shares_set(&s->connections, &c->requester->connections, &c->place, 1);
	sources_add(&s->sources, source);
	TAILQ_INSERT_TAIL(&s->conns, c, link);
	s->count++;
}

void core_remove(struct server_core *s, struct connection *c, const struct source *source)
{
	leave_held(s, c);
	core_withdraw_flush(s, c);
	slices_withdraw(&c->task);
	shares_set(&s->connections, NULL, &c->place, 0);
	requester_unref(&s->requesters, c->requester, &s->slices);
	TAILQ_REMOVE(&s->conns, c, link);
	sources_remove(&s->sources, source);
	s->count--;
}

void core_report_empty(struct server_core *s)
{
	if (s->stopping && s->count + s->arriving == 0)
		s->handlers->empty(s->arg);
}

void core_hold(struct server_core *s, struct connection *c)
{
	if (!c->held)
		TAILQ_INSERT_TAIL(&s->held, c, in_held);
	c->held = true;
}

void core_release(struct server_core *s, struct connection *c)
{
	leave_held(s, c);
	if (slices_enter(&c->task)) {
		c->ops->release(c);
		slices_leave(&s->slices);
	} else {
		c->released = true;
		slices_defer(&c->task);
	}
}

bool core_pauses(struct server_core *s, struct connection *c, uint64_t body_bytes)
{
	struct requester *r = c->requester;
	uint64_t bytes = PASSED_HEAD_BYTES + body_bytes;

	if (!s->paused)
		return false;
	if (r->pause != s->pauses) {
		r->pause = s->pauses;
		r->passed = 0;
	}
	if (r->connections.amount == s->connections.total || r->passed + bytes > PASSED_CLIENT_BYTES_MAX ||
	    s->passed + bytes > PASSED_BYTES_MAX)
		return true;
	r->passed += (size_t)bytes;
	s->passed += (size_t)bytes;
	return false;
}

void core_ask_flush(struct server_core *s, struct connection *c)
{
	if (c->unflushed)
		return;
	c->unflushed = true;
	s->unflushed_count++;
	TAILQ_INSERT_TAIL(&s->unflushed, c, in_unflushed);
	loop_batch_ask(s->flush);
}

void core_withdraw_flush(struct server_core *s, struct connection *c)
{
	if (!c->unflushed)
		return;
	c->unflushed = false;
	s->unflushed_count--;
	TAILQ_REMOVE(&s->unflushed, c, in_unflushed);
}

static void set_backlog(struct server_core *s, struct charge *c, size_t bytes)
{
	bool has_read = bytes < c->backlog.amount;

	if (has_read)
		TAILQ_REMOVE(&s->backlogged, c, in_backlog);
	if (c->backlog.amount == 0)
		c->backlog_begun = loop_now(s->loop);
	if (bytes > 0 && (has_read || c->backlog.amount == 0)) {
		TAILQ_INSERT_TAIL(&s->backlogged, c, in_backlog);
		c->backlog_moved = loop_now(s->loop);
	}
	shares_set(&s->backlog, &c->requester->backlog, &c->backlog, bytes);
}

bool core_send(const struct connection *c, struct conn_io *io, struct bytes head, struct bytes body)
{
	/* What the kernel holds counts in no budget. But it lets a client pause for any time, as `curl | less` does. */
	if (head.size + body.size >= (size_t)CONN_IO_KERNEL_BYTES && c->place.share != NULL &&
	    c->place.share->amount > BUFFERED_CONNECTIONS_MAX)
		conn_io_limit_kernel(io);
	return conn_io_send(io, head, body);
}

void core_charge(struct server_core *s, struct charge *c, size_t buffered, size_t unsent, size_t backlog)
{
	if (backlog != c->backlog.amount)
		set_backlog(s, c, backlog);
	s->unsent = s->unsent - c->unsent + unsent;
	c->unsent = unsent;
	s->buffered = s->buffered - c->buffered + buffered;
	c->requester->buffered = c->requester->buffered - c->buffered + buffered;
	c->buffered = buffered;
}

void core_count_endless(struct server_core *s, struct charge *c, bool endless)
{
	s->endless = s->endless - c->endless + endless;
	c->requester->endless = c->requester->endless - c->endless + endless;
	c->endless = endless;
}

bool core_lacks_room(const struct server_core *s, const struct requester *r)
{
	size_t most = s->options.buffered_max, all = s->buffered + s->elsewhere;

	if (all <= most)
		return false;
	/* Shared bodies belong to no client, so a lone one would look modest beside its own. */
	return r->buffered >= most / MODEST_PART ||
	       (r->connections.amount == s->connections.total && s->buffered > most) ||
	       all > most + most / OVERDRAFT_PART;
}

bool core_has_much_work(const struct server_core *s, const struct requester *r)
{
	return !fair_limit_admits(
	    (struct fair_limit){ s->options.buffered_max / WORK_PART, s->work, r->work }, 0);
}

static void recount_shared(struct server_core *s, size_t before)
{
	s->buffered = s->buffered - before + s->shared.bytes;
	s->unsent = s->unsent - before + s->shared.bytes;
}

void core_unshare(struct server_core *s, struct shared_body **shared)
{
	size_t before = s->shared.bytes;

	if (*shared != NULL)
		shared_body_unref(&s->shared, *shared);
	*shared = NULL;
	recount_shared(s, before);
}

void core_share(struct server_core *s, struct shared_body **shared, struct bytes body, struct buf *movable,
    struct memory_claim *claim)
{
	size_t before;

	core_unshare(s, shared);
	before = s->shared.bytes;
	*shared = shared_body_ref(&s->shared, body, movable, claim);
	recount_shared(s, before);
}

/* A handler may take milliseconds to copy a large body. Bodies that began together also end together, so without a rest between them
 * any other client would wait for all of them. */
void core_give_large(struct server_core *s, struct exchange *x, const struct request *q)
{
	struct instant begun = clock_now(), ended;

	s->handlers->request(s->arg, x, q);
	ended = clock_now();
	if (!instant_passed(instant_add(begun, span_ms(COSTLY_MS)), ended))
		return;
	s->resting = true;
	loop_timer_set(s->rest, instant_add(ended, span_ms(REST_MS)));
}

struct pace_rule core_pace_rule(const struct server_core *s)
{
	return (struct pace_rule){ s->options.silence, s->options.rate, span_times(s->sweep_every, 2) };
}

bool core_spares_readers(const struct server_core *s)
{
	return s->handlers->spares_readers != NULL && s->count <= s->options.connections_max / 4 * 3 &&
	       s->handlers->spares_readers(s->arg);
}

/* After a close, the kernel would give up on the rest, or answer the client's next frame with a reset. */
bool core_spares_idle(const struct server_core *s, const struct conn_io *io)
{
	return core_spares_readers(s) && conn_io_awaits_client(io, conn_io_taken(io)) &&
	       !conn_io_is_unanswered(io, s->options.silence);
}
