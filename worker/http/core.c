#include "worker/http/core.h"

#include "common/report/log.h"

#define CROWDED_IDLE_MS 60000

/* The kernel may buffer whole answers for a client with up to this many connections. */
#define BUFFERED_CONNECTIONS_MAX 8

#define COSTLY_MS 5
#define REST_MS 2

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
	c->account = account_connect(&s->accounts, source);
	c->task = (struct slice_task){
		.slices = &s->slices, .client = &c->account->time, .run = resume_connection, .arg = c
	};
	c->seat.owner = c;
	account_hold(&s->accounts, c->account, LIMIT_CONNECTIONS, &c->seat, 1);
	TAILQ_INSERT_TAIL(&s->conns, c, link);
	s->count++;
}

void core_disconnect(struct server_core *s, struct account *a, const struct source *source)
{
	/* After its last socket, the account may go at any time. */
	if (a->sockets[false] + a->sockets[true] == 1)
		slices_forget(&s->slices, &a->time);
	account_disconnect(&s->accounts, a, source);
}

void core_remove(struct server_core *s, struct connection *c, const struct source *source)
{
	leave_held(s, c);
	core_withdraw_flush(s, c);
	slices_withdraw(&c->task);
	account_hold(&s->accounts, c->account, LIMIT_CONNECTIONS, &c->seat, 0);
	core_disconnect(s, c->account, source);
	TAILQ_REMOVE(&s->conns, c, link);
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

static bool is_lone_client(const struct server_core *s, const struct account *a)
{
	return a->shares[LIMIT_CONNECTIONS].amount == s->accounts.totals[LIMIT_CONNECTIONS];
}

bool core_pauses(struct server_core *s, struct connection *c, uint64_t body_bytes)
{
	struct account *a = c->account;
	uint64_t bytes = PASSED_HEAD_BYTES + body_bytes;

	if (!s->paused)
		return false;
	if (a->pause != s->pauses) {
		a->pause = s->pauses;
		a->passed = 0;
	}
	if (is_lone_client(s, a) || a->passed + bytes > PASSED_CLIENT_BYTES_MAX ||
	    s->passed + bytes > PASSED_BYTES_MAX)
		return true;
	a->passed += (size_t)bytes;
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
	c->backlog.owner = c;
	account_hold(&s->accounts, c->account, LIMIT_WATCH_MEMORY, &c->backlog, bytes);
}

bool core_send(const struct connection *c, struct conn_io *io, const struct iovec *parts, int count)
{
	/* What the kernel holds counts in no budget. But it lets a client pause for any time, as `curl | less` does. */
	if (byte_stream_size(parts, count) >= CORE_LARGE_WRITE_BYTES && c->seat.amount > 0 &&
	    c->account->shares[LIMIT_CONNECTIONS].amount > BUFFERED_CONNECTIONS_MAX)
		conn_io_limit_kernel(io);
	return conn_io_send(io, parts, count);
}

void core_charge(struct server_core *s, struct charge *c, size_t buffered, size_t unsent, size_t backlog)
{
	if (backlog != c->backlog.amount)
		set_backlog(s, c, backlog);
	s->unsent = s->unsent - c->unsent + unsent;
	c->unsent = unsent;
	account_count(&s->accounts, c->account, LIMIT_BUFFERS, c->buffered, buffered);
	c->buffered = buffered;
}

void core_count_endless(struct server_core *s, struct charge *c, bool endless)
{
	s->endless = s->endless - c->endless + endless;
	c->account->endless = c->account->endless - c->endless + endless;
	c->endless = endless;
}

size_t core_buffered(const struct server_core *s)
{
	return s->accounts.totals[LIMIT_BUFFERS] + s->shared.bytes;
}

bool core_lacks_room(const struct server_core *s, const struct account *a)
{
	const size_t most = s->options.buffered_max, here = core_buffered(s);
	const struct limit_use use = { most, here + s->elsewhere, a->shares[LIMIT_BUFFERS].amount };

	/* Shared bodies belong to no client, so a lone one would look modest beside its own. */
	return !limit_admits(LIMIT_BUFFERS, use, 0) || (here > most && is_lone_client(s, a));
}

bool core_has_much_work(const struct server_core *s, const struct account *a)
{
	return !account_admits(
	    &s->accounts, a, LIMIT_WORK, limit_size(LIMIT_WORK, s->options.buffered_max), 0);
}

void core_unshare(struct server_core *s, struct shared_body **shared)
{
	if (*shared != NULL)
		shared_body_unref(&s->shared, *shared);
	*shared = NULL;
}

void core_share(struct server_core *s, struct shared_body **shared, struct bytes body, struct buf *movable,
    struct memory_allotment *allotment)
{
	core_unshare(s, shared);
	*shared = shared_body_ref(&s->shared, body, movable, allotment);
}

void core_log_cut(struct server_core *s, const struct account *a, enum limit which)
{
	if (log_limit_allows(&s->cut_lines[which], loop_now(s->loop), LOG_LIMIT_REFUSALS))
		log_warnx("a client was cut off client=\"%s\" limit=%s", flow_name(a->key.flow).text,
		    limit_name(which));
}

void core_give(struct server_core *s, struct exchange *x, const struct request *q)
{
	core_note(s, x, LIMIT_NONE);
	if (s->slices.waited.ns > 0)
		waits_add(&x->waits, LIMIT_HTTP_TURN, s->slices.waited);
	s->handlers->request(s->arg, x, q);
}

/* A handler may take milliseconds to copy a large body. Bodies that began together also end together, so without a rest between them
 * any other client would wait for all of them. */
void core_give_large(struct server_core *s, struct exchange *x, const struct request *q)
{
	struct instant begun = clock_now(), ended;

	core_give(s, x, q);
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
static bool is_near_connection_limit(size_t used, size_t most)
{
	return most > 0 && used >= most - most / 4;
}

struct span core_idle_time(const struct connection *c)
{
	const struct server_options *o = &c->server->options;
	const bool is_crowded =
	    is_near_connection_limit(c->server->accounts.totals[LIMIT_CONNECTIONS], o->connections_max) ||
	    is_near_connection_limit(c->account->sockets[false], o->address_connections_max);

	return is_crowded && span_to_ms(o->idle) > CROWDED_IDLE_MS ? span_ms(CROWDED_IDLE_MS) : o->idle;
}

bool core_spares_idle(const struct server_core *s, const struct conn_io *io)
{
	return core_spares_readers(s) && conn_io_awaits_client(io, conn_io_taken(io)) &&
	       !conn_io_is_unanswered(io, s->options.silence);
}
