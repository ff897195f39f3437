#include "worker/replica/base/answer_streams.h"

#include <assert.h>

struct answer_streams {
	struct answer_stream *open;
};

void answer_streams_init(struct replica *r)
{
	r->answer_streams = xcalloc(1, sizeof(*r->answer_streams));
}

void answer_streams_fini(struct replica *r)
{
	HASH_CLEAR(by_key, r->answer_streams->open); /* the streams themselves belong to their owners */
}

struct answer_stream *answer_streams_find(const struct replica *r, uint32_t client, uint64_t id)
{
	uint64_t key[2] = { client, id };
	struct answer_stream *s;

	HASH_FIND(by_key, r->answer_streams->open, key, sizeof(key), s);
	return s;
}

void answer_stream_open(struct replica *r, struct answer_stream *s, const struct answer_stream_kind *kind,
    uint32_t client, uint64_t id)
{
	assert(s->kind == NULL);
	*s = (struct answer_stream){ .kind = kind, .key = { client, id }, .payer = s };
	HASH_ADD(by_key, r->answer_streams->open, key, sizeof(s->key), s);
}

bool answer_stream_is_open(const struct answer_stream *s)
{
	return s->kind != NULL;
}

static void forget_stream(struct replica *r, struct answer_stream *s)
{
	assert(answer_stream_is_open(s));
	HASH_DELETE(by_key, r->answer_streams->open, s);
	s->kind = NULL;
}

static void feed_if_due(struct replica *r, struct answer_stream *s)
{
	if (!s->begun || s->busy || s->credit <= 0)
		return;
	/* Before the call, because feed() may send its piece at once, and that clears the flag. */
	s->busy = true;
	s->kind->feed(r, s);
}

void answer_stream_begin(struct replica *r, struct answer_stream *s, struct bytes first)
{
	answer_stream_begin_with(r, s, (struct ipc_answer){ .result = first });
}

void answer_stream_begin_with(struct replica *r, struct answer_stream *s, struct ipc_answer a)
{
	assert(answer_stream_is_open(s));
	a.id = s->key[1];
	a.more = 1;
	a.revision = s->revision;
	s->begun = true;
	r->env.answer(r->env.arg, (uint32_t)s->key[0], &a);
	feed_if_due(r, s->payer);
}

void answer_stream_send(struct replica *r, struct answer_stream *s, struct bytes piece, bool last)
{
	struct ipc_answer a = { .id = s->key[1],
		.more = !last,
		.revision = s->revision,
		.requested = s->requested,
		.shared = s->shared,
		.group = s->payer != s ? s->payer->key[1] : 0,
		.result = piece };

	assert(answer_stream_is_open(s) && s->begun);
	s->requested = false;
	s->shared = 0;
	s->payer->credit -= (int64_t)piece.size;
	s->payer->busy = false;
	if (last)
		forget_stream(r, s);
	r->env.answer(r->env.arg, (uint32_t)s->key[0], &a);
	if (!last)
		feed_if_due(r, s->payer);
}

void answer_stream_end(struct replica *r, struct answer_stream *s, struct ipc_answer a)
{
	a.id = s->key[1];
	forget_stream(r, s);
	r->env.answer(r->env.arg, (uint32_t)s->key[0], &a);
}

struct ipc_answer answer_stream_error(const struct answer_stream *s, enum err e, const char *why)
{
	return (struct ipc_answer){
		.error = (uint16_t)e, .revision = s->revision, .floor = s->floor, .text = bytes_text(why)
	};
}

void answer_stream_break(struct replica *r, struct answer_stream *s, enum err e, const char *why)
{
	answer_stream_end(r, s, answer_stream_error(s, e, why));
}

static void cancel_stream_of_client(struct replica *r, struct answer_stream *s)
{
	const struct answer_stream_kind *kind = s->kind;

	forget_stream(r, s);
	kind->cancelled(r, s);
}

void answer_streams_credit(struct replica *r, uint32_t client, uint64_t id, uint32_t bytes)
{
	struct answer_stream *s = answer_streams_find(r, client, id);

	if (s == NULL)
		return;
	s->payer->credit += bytes;
	feed_if_due(r, s->payer);
}

void answer_streams_cancel(struct replica *r, uint32_t client, uint64_t id)
{
	struct answer_stream *s = answer_streams_find(r, client, id);

	if (s != NULL)
		cancel_stream_of_client(r, s);
}

void answer_streams_forget(struct replica *r, uint32_t client)
{
	struct answer_stream *s, *next;

	HASH_ITER (by_key, r->answer_streams->open, s, next)
		if (s->key[0] == client)
			cancel_stream_of_client(r, s);
}

size_t answer_streams_count(const struct replica *r)
{
	return HASH_CNT(by_key, r->answer_streams->open);
}
