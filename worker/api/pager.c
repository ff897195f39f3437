#include "worker/api/pager.h"

void pager_init(struct pager *p, const struct kv_step *step, enum read_level level)
{
	struct reader names;

	*p = (struct pager){ .step = *step, .level = level };
	wire_put_bytes(&p->names, step->key);
	wire_put_bytes(&p->names, step->to);
	wire_put_bytes(&p->names, step->value);
	names = reader_of(buf_bytes(&p->names));
	p->step.key = wire_get_bytes(&names);
	p->step.to = wire_get_bytes(&names);
	p->step.value = wire_get_bytes(&names);
}

void pager_fini(struct pager *p)
{
	buf_free(&p->names);
	buf_free(&p->after);
}

void pager_rewind(struct pager *p)
{
	buf_free(&p->after);
	p->revision = p->after_lease = 0;
}

void pager_follow_present(struct pager *p)
{
	p->step.flags &= (uint8_t)~KV_REVISION;
	p->revision = p->step.revision = 0;
	p->level = LEVEL_STALE;
}

static bool keeps_revision(const struct pager *p)
{
	return p->step.kind == STEP_RANGE || p->step.kind == STEP_LIST_FOLDER;
}

void pager_ask(const struct pager *p, const struct kv_step *extra, struct operation *op)
{
	struct kv_step step = p->step;

	op->kind = REQUEST_READ;
	op->level = p->level;
	if (p->revision != 0 && keeps_revision(p)) {
		/* The past is the same on every node, so later pages need no round with the leader. */
		op->level = LEVEL_STALE;
		step.flags |= KV_REVISION;
		step.revision = step.revision != 0 ? step.revision : p->revision;
	}
	step.after = buf_bytes(&p->after);
	if (p->after_lease != 0)
		step.lease = p->after_lease;
	operation_begin_steps(op);
	kv_step_put(&op->txn, &step);
	if (extra != NULL)
		kv_step_put(&op->txn, extra);
	operation_end(op);
}

static struct kv_step_result next_step_result(struct reader *steps)
{
	struct kv_step_result step;

	return steps->left > 0 && kv_step_result_get(steps, &step) ? step : (struct kv_step_result){ 0 };
}

struct kv_step_result pager_receive(struct pager *p, const struct kv_result *result)
{
	struct reader steps = reader_of(result->steps);

	if (p->revision == 0)
		p->revision = result->revision;
	p->page = next_step_result(&steps);
	p->records = reader_of(p->page.records);
	p->leases_read = 0;
	return next_step_result(&steps);
}

bool pager_has_lost_revision(const struct pager *p, const struct answer *a)
{
	return a->error == ERR_COMPACTED && p->step.revision == 0;
}

bool pager_next_key(struct pager *p, struct kv_record *out)
{
	if (p->records.left == 0 || !kv_record_get(&p->records, out))
		return false;
	if (p->records.left == 0 && p->page.more) {
		buf_clear(&p->after);
		buf_append(&p->after, out->key);
	}
	if ((p->step.flags & KV_SIZES) != 0) {
		struct reader size = reader_of(out->value);

		out->value = (struct bytes){ NULL, wire_get_u32(&size) };
	}
	/* A page of the past may end at a key that did not exist then. */
	return !keeps_revision(p) || out->version != 0 || kv_record_is_folder(out);
}

bool pager_next_session(struct pager *p, struct kv_session *out)
{
	if (p->records.left == 0 || !kv_session_get(&p->records, out))
		return false;
	p->after_lease = out->lease;
	return out->create != 0;
}

bool pager_next_lease(struct pager *p, struct kv_lease_end *out)
{
	if (p->records.left == 0)
		return false;
	kv_lease_end_get(&p->records, out);
	p->after_lease = out->id;
	return !p->records.bad && p->leases_read++ < p->page.count;
}
