#include "worker/api/call.h"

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
	size_t others = c->env->held - c->counted;

	return others < c->env->held_max ? c->env->held_max - others : 0;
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
