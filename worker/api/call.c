#include "worker/api/call.h"

#include <sys/param.h>

void call_render(struct call *c, const struct call_answer *a)
{
	struct about about = c->env->about(c);
	struct response *out = c->env->response;

	c->note.retry_s = a->from->retry_s;
	dialect_render(&c->match, a->kind, &c->note, a->from, &about, out);
	c->state = out->stream && !c->head_only ? CALL_BEGUN : CALL_ANSWERED;
}

size_t call_room(const struct call *c)
{
	return MIN(c->env->room(c), c->env->held_max);
}

bool call_reserve(struct call *c, size_t bytes)
{
	if (c->reserved > 0 && bytes <= c->reserved)
		return true;
	c->reserved = MAX(bytes, 1);
	if (c->env->reserve(c))
		return true;
	/* With twice the room each time, all attempts together cost at most twice the last. */
	c->reserved = MIN(2 * c->reserved, c->env->held_max);
	return false;
}

void call_release(struct call *c)
{
	c->reserved = 0;
}

static void begin_single(struct call *c, const struct request *q)
{
	(void)q;
	c->env->ask(c, NULL);
}

static void answer_single(struct call *c, const struct call_answer *a)
{
	if (!c->begun) {
		call_render(c, a);
	} else if (a->from->error != ERR_OK) {
		c->state = CALL_BROKEN;
	} else {
		buf_append(&c->out, a->from->result);
		c->state = a->from->more != 0 ? CALL_OPEN : CALL_FINISHED;
	}
}

const struct call_ops call_single = { .begin = begin_single, .answer = answer_single };
