#include <stdlib.h>
#include <sys/param.h>
#include <uthash.h>

#include "common/threshold.h"
#include "common/text/escape.h"
#include "worker/api/etcd/calls.h"
#include "worker/api/etcd/rpc/grpc_stream.h"
#include "worker/api/etcd/keys/watch_events.h"
#include "worker/api/etcd/keys/watch_request.h"

/*
 * Watch.Watch: any number of watches on one stream, each a flight. One watch opens at a time, and later requests wait for it. So
 * the responses come in the order of the requests, by which clients match them.
 *
 * A requested progress holds for all watches of the stream. It is sent when each of them has had a progress mark at the highest
 * revision that the stream knows of. So it is neither ahead of an event nor below one (docs/decisions/0050).
 */

/* The id in a response that is about no single watch. */
#define NO_WATCH (-1)
/* The most that one stream collects of revisions that are not complete. */
#define WATCH_HELD_BYTES_MAX ((size_t)1 << 30)
/* How long a new watch may wait for a rate limit. */
#define LIMITED_MS_MAX 30000
/* After this many watches of a series, further ones are likely to share a message to the consensus worker (docs/decisions/0031). */
#define SERIES_WATCHES_LEAST threshold(3, 1)

/* Most streams have one watch. */
#undef HASH_INITIAL_NUM_BUCKETS
#undef HASH_INITIAL_NUM_BUCKETS_LOG2
#define HASH_INITIAL_NUM_BUCKETS 2U
#define HASH_INITIAL_NUM_BUCKETS_LOG2 1U

struct etcd_watch {
	struct watch_events events;
	uint64_t flight;
	uint64_t start; /* the first revision that it wants; 0: the next one */
	bool notifies; /* it wants periodic progress */
	bool awaits_mark;
	UT_hash_handle hh;
};

struct watch_stream {
	struct grpc_stream stream;
	struct etcd_watch *watches; /* by id, once they are created */
	struct etcd_watch *opening;
	struct buf opening_request; /* its kv_watch */
	struct instant opening_since,
	    retry_at; /* the latter is INSTANT_NEVER unless a rate limit has refused the watch */
	uint64_t series; /* watches that have followed each other closely, without a cancellation */
	struct instant created_at; /* of the last one */
	int64_t next_id;
	uint64_t reach; /* the highest revision of a response or of a requested mark */
	size_t marks_due;
	bool has_named_ids; /* the client has chosen the id of a watch */
	bool wants_progress; /* the client has asked, and no marks were requested for that yet */
};

static struct etcd_watch *find_etcd_watch(const struct watch_stream *s, int64_t id)
{
	struct etcd_watch *w;

	HASH_FIND(hh, s->watches, &id, sizeof(id), w);
	return w;
}

static Etcd__WatchResponse notice_for(int64_t id)
{
	Etcd__WatchResponse response = ETCD__WATCH_RESPONSE__INIT;

	response.watch_id = id;
	return response;
}

/* --- progress --- */

static void request_marks(struct call *c)
{
	struct watch_stream *s = c->data;

	if (!s->wants_progress || s->marks_due > 0)
		return;
	s->wants_progress = false;
	for (struct etcd_watch *w = s->watches; w != NULL; w = w->hh.next) {
		w->awaits_mark = true;
		s->marks_due++;
		c->env->mark(c, w->flight);
	}
}

static void put_progress(struct call *c)
{
	struct watch_stream *s = c->data;
	bool behind = false;

	for (const struct etcd_watch *w = s->watches; w != NULL; w = w->hh.next) {
		/* A watch that starts in the future gets no progress, as in etcd: its client would resume from that, and get events from before the start. */
		if (w->start > s->reach + 1)
			return;
		behind |= w->events.revision < s->reach;
	}
	/* The marks were made at different times. The next tick asks for new ones. Asking at once might never end under many writes. */
	if (behind) {
		s->wants_progress = true;
		return;
	}
	if (s->watches != NULL)
		watch_events_put_notice(c, notice_for(NO_WATCH), s->reach);
	request_marks(c);
}

/* The watch has had its mark, or needs none any more. */
static void count_mark(struct call *c, struct etcd_watch *w)
{
	struct watch_stream *s = c->data;

	if (!w->awaits_mark)
		return;
	w->awaits_mark = false;
	if (--s->marks_due == 0)
		put_progress(c);
}

static void on_watch_mark(struct call *c, struct etcd_watch *w, uint64_t position, const struct ipc_answer *a)
{
	struct watch_stream *s = c->data;

	w->events.revision = position;
	if (a->requested != 0) {
		s->reach = MAX(s->reach, a->revision);
		count_mark(c, w);
	} else if (w->notifies && position <= a->revision) {
		s->reach = MAX(s->reach, position);
		watch_events_put_notice(c, notice_for(w->events.id), position);
	}
}

/* --- the beginning and the end of a watch --- */

/* `why` becomes a string of protobuf, which must be UTF-8. */
static void put_cancellation(struct call *c, Etcd__WatchResponse response, struct bytes why)
{
	struct buf reason = { 0 };

	escape_text(&reason, why, "\\");
	response.canceled = true;
	response.cancel_reason = (char *)buf_text(&reason);
	watch_events_put_notice(c, response, c->env->node.revision);
	buf_free(&reason);
}

static void refuse_creation(struct call *c, struct bytes why)
{
	Etcd__WatchResponse response = notice_for(NO_WATCH);

	response.created = true;
	put_cancellation(c, response, why);
}

/* `revision` is the present one. */
static void create_etcd_watch(struct call *c, uint64_t position, uint64_t revision)
{
	struct watch_stream *s = c->data;
	struct etcd_watch *w = s->opening;
	Etcd__WatchResponse response;

	if (w->events.id == 0) {
		while (s->has_named_ids && find_etcd_watch(s, s->next_id) != NULL)
			s->next_id++;
		w->events.id = s->next_id++;
	}
	w->events.revision = position;
	s->created_at = c->env->now(c);
	s->opening = NULL;
	buf_free(&s->opening_request); /* an idle stream holds no buffer */
	HASH_ADD(hh, s->watches, events.id, sizeof(w->events.id), w);
	/* A client that has named no start resumes from this header. */
	if (w->start == 0)
		revision = position;
	s->reach = MAX(s->reach, revision);
	response = notice_for(w->events.id);
	response.created = true;
	watch_events_put_notice(c, response, revision);
}

/* A watch from now with a leader promises a linearizable start. One from revision 1 needs the floor of the first answer. */
static bool may_begin_unanswered(const struct watch_stream *s)
{
	return s->series > SERIES_WATCHES_LEAST && s->opening->start != 1 &&
	       (s->opening->start != 0 || !s->stream.grpc.needs_leader);
}

static void ask_for_opening_watch(struct call *c)
{
	struct watch_stream *s = c->data;
	struct operation *op = c->env->operation;

	operation_clear(op);
	op->kind = REQUEST_WATCH;
	op->login_rule = LOGIN_NOW;
	/* Only a stale watch outlasts the loss of the leader. */
	op->level = s->stream.grpc.needs_leader ? LEVEL_LINEARIZABLE : LEVEL_STALE;
	buf_append(&op->txn, buf_bytes(&s->opening_request));
	s->retry_at = INSTANT_NEVER;
	op->may_begin = may_begin_unanswered(s);
	s->opening->flight = grpc_ask(c, s->opening);
	if (op->begun_with != 0)
		create_etcd_watch(
		    c, s->opening->start != 0 ? s->opening->start - 1 : op->begun_with, op->begun_with);
}

/* etcd's clients never repeat a watch that was refused. Returns false if the wait would be too long. */
static bool put_off_opening_watch(struct call *c, uint32_t seconds)
{
	struct watch_stream *s = c->data;

	s->series = 0;
	s->retry_at = instant_add(c->env->now(c), span_ms((int64_t)MAX(seconds, 1) * 1000));
	return span_to_ms(instant_between(s->opening_since, s->retry_at)) <= LIMITED_MS_MAX;
}

static void open_etcd_watch(struct call *c, const Etcd__WatchCreateRequest *q)
{
	struct watch_stream *s = c->data;
	struct operation *op = c->env->operation;

	operation_clear(op);
	if (!watch_request_parse(q, c->env->progress_ms, op)) {
		refuse_creation(c, buf_bytes(&op->why));
		return;
	}
	if (q->watch_id != 0 && find_etcd_watch(s, q->watch_id) != NULL) {
		refuse_creation(c, bytes_text("mvcc: duplicate watch ID provided on the WatchStream"));
		return;
	}
	buf_clear(&s->opening_request);
	buf_append(&s->opening_request, buf_bytes(&op->txn));
	if (instant_passed(instant_add(s->created_at, span_ms(OPERATION_DEFERRED_MS)), c->env->now(c)))
		s->series = 0;
	s->series++;
	s->has_named_ids |= q->watch_id != 0;
	s->opening_since = c->env->now(c);
	s->opening = xmalloc(sizeof(*s->opening));
	*s->opening = (struct etcd_watch){ .events = { .id = q->watch_id, .fragment = q->fragment },
		.start = (uint64_t)q->start_revision,
		.notifies = q->progress_notify };
	ask_for_opening_watch(c);
}

static void remove_etcd_watch(struct call *c, struct etcd_watch *w)
{
	struct watch_stream *s = c->data;

	HASH_DEL(s->watches, w);
	count_mark(c, w);
	watch_events_fini(c, &w->events);
	free(w);
}

static void cancel_etcd_watch(struct call *c, int64_t id)
{
	struct etcd_watch *w = find_etcd_watch(c->data, id);

	if (w == NULL)
		return;
	c->env->cancel(c, w->flight);
	put_cancellation(c, notice_for(id), bytes_text(""));
	remove_etcd_watch(c, w);
}

/*
 * A client may start again at `compact_revision`, so that names no later revision than it must. A floor that comes from an image or from
 * a lack of room allows only the revision after it. A watch that ends above the floor, as on a quarantined node, has missed nothing.
 */
static void end_compacted_watch(struct call *c, struct etcd_watch *w, const struct ipc_answer *a)
{
	struct watch_stream *s = c->data;
	uint64_t refused = w == s->opening ? MAX(w->start, 1) : w->events.revision + 1;
	Etcd__WatchResponse response;

	if (w == s->opening)
		create_etcd_watch(c, a->revision, a->revision);
	response = notice_for(w->events.id);
	response.canceled = true;
	response.compact_revision =
	    (int64_t)MIN(refused == a->floor ? refused + 1 : MAX(refused, a->floor), INT64_MAX);
	watch_events_put_notice(c, response, 0);
	remove_etcd_watch(c, w);
}

static enum grpc_code explain_watch_error(
    const struct call *c, const struct call_answer *given, const struct answer *a, struct buf *why)
{
	const struct watch_stream *s = c->data;
	const bool is_opening = given->tag == s->opening, is_over_limit = given->is_refusal && is_opening;

	/* A client gives up if it gets etcd's own text. That is only for one that asked for a leader, when there is none. */
	if (a->error == ERR_NO_LEADER && !(s->stream.grpc.needs_leader && c->env->node.leaderless))
		return etcd_fail_with(why, GRPC_UNAVAILABLE, "this node is cut off; watch on another");
	/* A cancellation would be final, although another node can serve the watch. */
	if (a->error == ERR_FULL)
		return etcd_fail_with(why, GRPC_UNAVAILABLE, "this node's disk is full; watch on another");
	/* Likewise for an overload, which passes. A new watch beyond the limit would only end the stream again and again. */
	if (a->error == ERR_BUSY && !is_over_limit)
		return etcd_fail_with(why, GRPC_UNAVAILABLE, "this node is overloaded; watch again");
	return is_opening ? etcd_fail_for(why, a) : etcd_fail_for_running(why, a, given->by_login);
}

/* An error that another node may not have ends the stream, because clients resume only then. Others end the watch alone. */
static void fail_etcd_watch(struct call *c, struct etcd_watch *w, const struct call_answer *given)
{
	struct watch_stream *s = c->data;
	struct buf sentence = { 0 }, why = { 0 }, reason = { 0 };
	struct answer a = dialect_decode(given->kind, given->from, &sentence);
	enum grpc_code code = explain_watch_error(c, given, &a, &why);

	buf_printf(&reason, "rpc error: code = %s desc = %s", grpc_code_name(code), buf_text(&why));
	if (code == GRPC_UNAVAILABLE || code == GRPC_INTERNAL) {
		buf_append(grpc_why(c), buf_bytes(&why));
		grpc_finish(c, code);
	} else if (w == s->opening) {
		refuse_creation(c, buf_bytes(&reason));
		s->opening = NULL;
		buf_free(&s->opening_request);
		free(w);
	} else {
		put_cancellation(c, notice_for(w->events.id), buf_bytes(&reason));
		remove_etcd_watch(c, w);
	}
	buf_free(&sentence);
	buf_free(&why);
	buf_free(&reason);
}

/* --- the call --- */

static bool has_no_opening_watch(const struct call *c)
{
	return ((const struct watch_stream *)c->data)->opening == NULL;
}

static void on_watch_request(struct call *c, const void *message)
{
	const Etcd__WatchRequest *q = message;
	struct watch_stream *s = c->data;

	if (q->request_case == ETCD__WATCH_REQUEST__REQUEST_CREATE) {
		open_etcd_watch(c, q->create);
	} else if (q->request_case == ETCD__WATCH_REQUEST__REQUEST_CANCEL) {
		s->series = 0;
		cancel_etcd_watch(c, q->cancel->watch_id);
	} else if (q->request_case == ETCD__WATCH_REQUEST__REQUEST_PROGRESS) {
		s->wants_progress = true;
		request_marks(c);
	}
}

/* Returns false if the piece is malformed. */
static bool receive_etcd_piece(struct call *c, struct etcd_watch *w, const struct ipc_answer *a)
{
	struct watch_stream *s = c->data;
	struct reader r = reader_of(a->result);
	struct kv_events piece;

	if (!kv_events_get(&r, &piece))
		return false;
	if (w == s->opening) {
		create_etcd_watch(c, piece.revision, a->revision);
	} else if (piece.events.size == 0) {
		on_watch_mark(c, w, piece.revision, a);
	} else {
		s->reach = MAX(s->reach, piece.revision);
		if (a->shared == 0)
			return watch_events_receive(c, &w->events, piece);
		return watch_events_receive_shared(
		    c, &w->events, piece, shared_pieces_take(&c->env->shared_pieces, a));
	}
	return true;
}

/* There is room for a page again soon, and clients resume only after Unavailable. */
static enum grpc_code explain_lack_of_room(struct call *c)
{
	if (c->held <= (size_t)KV_PAGE_BYTES_MAX && call_room(c) == 0)
		return etcd_fail_with(
		    grpc_why(c), GRPC_UNAVAILABLE, "this node has no memory for events now; watch again");
	return etcd_fail_with(grpc_why(c), GRPC_RESOURCE_EXHAUSTED,
	    "the events of one revision need more than the %zu bytes that this node has for them; read the "
	    "keys again",
	    MIN(call_room(c), WATCH_HELD_BYTES_MAX));
}

/* Patroni ignores a cancellation, and would trust its cache for as long as the stream is open. */
static void finish_spent_watch_stream(struct call *c, enum err last)
{
	const struct watch_stream *s = c->data;

	/* The stream of an unknown caller ends with the error of its judgement. */
	if (last == ERR_UNAUTHENTICATED && !s->stream.judged)
		return;
	if (c->state == CALL_OPEN && s->watches == NULL && s->opening == NULL && grpc_stream_is_drained(c))
		grpc_finish(c, GRPC_OK);
}

static void answer_watch_stream(struct call *c, const struct call_answer *given)
{
	struct etcd_watch *w = given->tag;
	const bool is_opening = w == ((struct watch_stream *)c->data)->opening;
	enum err e = (enum err)given->from->error;

	if (e == ERR_LIMITED && is_opening && put_off_opening_watch(c, given->from->retry_s))
		return;
	/* A start at 1 has the same position as one at 2, so the consensus worker takes it after a compaction at 2. */
	if (e == ERR_OK && is_opening && w->start == 1 && given->from->floor > 1) {
		c->env->cancel(c, w->flight);
		e = ERR_COMPACTED;
	}
	if (e == ERR_COMPACTED || e == ERR_OTHER_CLUSTER)
		end_compacted_watch(c, w, given->from);
	else if (e != ERR_OK && !grpc_expire(c))
		fail_etcd_watch(c, w, given);
	else if (e == ERR_OK && !receive_etcd_piece(c, w, given->from))
		grpc_finish(c, etcd_fail_for(grpc_why(c), &(struct answer){ .error = ERR_INTERNAL }));
	else if (e == ERR_OK && w->events.partial.size > 0 &&
		 c->held > MIN(call_room(c), WATCH_HELD_BYTES_MAX))
		grpc_finish(c, explain_lack_of_room(c));
	grpc_stream_pump(c);
	finish_spent_watch_stream(c, e);
}

static const struct stream_method watch_method = { &etcd__watch_request__descriptor, has_no_opening_watch,
	on_watch_request, answer_watch_stream, .ends_with_input = false };

static void begin_watch_stream(struct call *c, const struct request *q)
{
	c->many_watches = true;
	grpc_stream_begin(c, q, &watch_method, sizeof(struct watch_stream));
}

static void tick_watch_stream(struct call *c)
{
	const struct watch_stream *s = c->data;

	request_marks(c);
	if (s->opening != NULL && instant_passed(s->retry_at, c->env->now(c)))
		ask_for_opening_watch(c);
	grpc_stream_tick(c);
}

static void end_watch_stream(struct call *c)
{
	struct watch_stream *s = c->data;
	struct etcd_watch *w = s->watches, *next;

	HASH_CLEAR(hh, s->watches);
	for (; w != NULL; w = next) {
		next = w->hh.next;
		watch_events_fini(c, &w->events);
		free(w);
	}
	free(s->opening);
	buf_free(&s->opening_request);
	grpc_stream_end(c);
}

const struct call_ops etcd_watch_call = {
	.begin = begin_watch_stream,
	.input = grpc_stream_input,
	.answer = grpc_stream_answer,
	.flows = grpc_stream_pump,
	.tick = tick_watch_stream,
	.stop = grpc_stream_stop,
	.head = grpc_render_head,
	.trailers = grpc_render_trailers,
	.end = end_watch_stream,
};
