#include "worker/api/consul/key_list.h"

#include <sys/param.h>

#include "worker/api/consul/json.h"

void key_list_reset(struct key_list *l)
{
	buf_free(&l->json);
	*l = (struct key_list){ .pretty = l->pretty };
}

void key_list_ask(const struct pager *p, struct operation *op)
{
	/* The pages show when their keys were written, but neither deletions nor the keys inside a folder. */
	const struct kv_step last_change = { .kind = STEP_LAST_CHANGE,
		.key = p->step.key,
		.limit = p->step.kind == STEP_LIST_FOLDER ? KEY_LIST_INDEX_KEYS_MAX : 0 };

	pager_ask(p, p->revision == 0 ? &last_change : NULL, op);
}

static void put_listed_records(struct key_list *l, struct pager *p, struct buf *to)
{
	struct kv_record record;

	while (pager_next_key(p, &record)) {
		buf_append_text(to, l->count++ == 0 ? "[" : ",");
		if ((p->step.flags & KV_KEYS_ONLY) != 0)
			consul_put_string(to, record.key);
		else
			consul_put_entry(to, &record);
		if (p->step.kind == STEP_RANGE)
			l->index = MAX(l->index, record.modify);
	}
	if (!p->page.more)
		buf_append_text(to, l->count == 0 ? "[]" : "]");
}

void key_list_add_page(struct key_list *l, struct pager *p, const struct kv_result *result)
{
	struct kv_step_result last_change = pager_receive(p, result);
	struct buf compact = { 0 };

	if (last_change.kind == STEP_LAST_CHANGE)
		l->index = last_change.last_change;
	l->filtered |= p->page.partial;
	put_listed_records(l, p, l->pretty ? &compact : &l->json);
	consul_put_indented(&l->json, buf_bytes(&compact), &l->depth);
	if (l->pretty && !p->page.more)
		buf_append_text(&l->json, "\n");
	buf_free(&compact);
}
