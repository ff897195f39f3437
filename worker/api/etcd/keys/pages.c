#include "worker/api/etcd/keys/pages.h"

void pages_fini(struct pages *p)
{
	buf_free(&p->key);
	buf_free(&p->to);
	buf_free(&p->after);
}

void pages_ask(struct pages *p, struct unary_call *c, unsigned what, uint64_t limit)
{
	struct kv_step count = { .kind = STEP_COUNT, .key = buf_bytes(&p->key), .to = buf_bytes(&p->to) },
		       page;

	count.revision = p->asked != 0 ? p->asked : p->present;
	count.flags = (uint8_t)((p->flags & KV_INTERVAL) | (count.revision != 0 ? KV_REVISION : 0));
	page = count;
	page.kind = STEP_RANGE;
	page.flags |= p->flags;
	page.after = buf_bytes(&p->after);
	page.limit = limit < KV_PAGE_KEYS_MAX ? (uint32_t)limit : 0;
	c->asks = true;
	c->op->kind = REQUEST_READ;
	c->op->may_refuse = true;
	/* The past is the same on every node, so later pages need no round with the leader. */
	c->op->level = p->present == 0 ? p->level : LEVEL_STALE;
	operation_begin_steps(c->op);
	if ((what & PAGES_RECORDS) != 0)
		kv_step_put(&c->op->txn, &page);
	if ((what & PAGES_COUNT) != 0)
		kv_step_put(&c->op->txn, &count);
	operation_end(c->op);
}

enum grpc_code pages_take(struct pages *p, struct unary_call *c, const struct answer *a, uint64_t *count)
{
	struct kv_step_result step;

	if (a->error == ERR_COMPACTED && p->asked == 0)
		return etcd_fail_with(&c->op->why, GRPC_UNAVAILABLE,
		    "the revision of this range was dropped while it was read ([window]); repeat it");
	if (a->error != ERR_OK)
		return etcd_fail_for(&c->op->why, a);
	if (p->present == 0)
		p->present = a->result.revision;
	p->more = false;
	p->records = reader_of((struct bytes){ NULL, 0 });
	for (struct reader r = reader_of(a->result.steps); r.left > 0 && kv_step_result_get(&r, &step);) {
		/* /v1 would list the keys that are granted. etcd's clients could not tell that from the whole. */
		if (step.partial) {
			c->op->refusal = ERR_FORBIDDEN;
			return etcd_fail(&c->op->why, ETCD_PERMISSION_DENIED);
		}
		if (step.kind == STEP_COUNT) {
			*count = step.count;
		} else {
			p->records = reader_of(step.records);
			p->more = step.more;
		}
	}
	return GRPC_OK;
}

bool pages_next(struct pages *p, struct kv_record *out)
{
	if (p->records.left == 0 || !kv_record_get(&p->records, out))
		return false;
	if (p->records.left == 0 && p->more) {
		buf_clear(&p->after);
		buf_append(&p->after, out->key);
	}
	/* A page of the past may end at a key that did not exist then. */
	return out->version != 0;
}
