#include "worker/http/exchange.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

void exchange_answer(struct exchange *x, const struct response *r)
{
	x->ops->answer(x, r);
}

bool exchange_begin(struct exchange *x, const struct response *r)
{
	return x->ops->begin(x, r);
}

bool exchange_piece(struct exchange *x, struct bytes piece)
{
	return x->ops->piece(x, piece);
}

bool exchange_move_piece(struct exchange *x, struct buf *piece)
{
	return x->ops->move_piece != NULL ? x->ops->move_piece(x, piece) : x->ops->piece(x, buf_bytes(piece));
}

void exchange_finish(struct exchange *x)
{
	x->ops->finish(x, (struct bytes){ 0 });
}

void exchange_finish_with(struct exchange *x, struct bytes trailers)
{
	x->ops->finish(x, trailers);
}

void exchange_hold(struct exchange *x, bool held)
{
	assert(x->streamed);
	x->ops->hold(x, held);
}

void exchange_break(struct exchange *x)
{
	x->ops->break_off(x);
}

void exchange_count_work(struct exchange *x, size_t bytes)
{
	if (x->ops->count_work != NULL)
		x->ops->count_work(x, bytes);
}

size_t exchange_unsent(const struct exchange *x)
{
	return x->ops->unsent(x);
}

void exchange_take_allotment(struct exchange *x, struct memory_allotment *allotment)
{
	memory_allotment_move(&x->allotment, allotment);
	x->budgeted = true;
}

bool exchange_is_plain_loopback(const struct exchange *x)
{
	return x->ops->is_plain_loopback(x);
}

void exchange_forget_token(struct exchange *x)
{
	if (x->authorization.jwts.size == 0 && x->bearer == NULL)
		return;
	authorization_wipe(&x->authorization);
	blob_unref(x->bearer);
	x->bearer = NULL;
}

static size_t count_nothing_unsent(const struct exchange *x)
{
	(void)x;
	return 0;
}

struct exchange *exchange_copy(const struct exchange *x)
{
	static const struct exchange_ops ops = { .unsent = count_nothing_unsent };
	struct exchange *copy = xmalloc(sizeof(*copy));

	*copy = *x;
	copy->ops = &ops;
	copy->names = copy->head = copy->authorization.jwts = (struct buf){ 0 };
	buf_append(&copy->authorization.jwts, buf_bytes(&x->authorization.jwts));
	copy->bearer = x->bearer != NULL ? blob_ref(x->bearer) : NULL;
	buf_append(&copy->names, buf_bytes(&x->names));
	return copy;
}

void exchange_free_copy(struct exchange *copy)
{
	buf_free(&copy->names);
	authorization_wipe(&copy->authorization);
	blob_unref(copy->bearer);
	free(copy);
}
