#include "tests/sim/model.h"

/* A transaction that the model runs. */
struct trial {
	struct model *model;
	struct model_point point; /* after it; its steps see this revision */
	uint64_t before; /* the revision of the state that it found */
	uint64_t guarded; /* the revision that its guards see */
	uint64_t oldest; /* the lowest revision that a step has read */
	bool future; /* a step has named a revision above `before` */
};

/* Records, as an array in a buffer. */
struct found {
	struct buf memory;
	const struct kv_record *list;
	size_t count;
};

static void try_txn(struct trial *t, struct bytes encoded, struct buf *out);

/* ---- finding keys ---- */

/* NULL: the key was absent. */
static const struct kv_record *version_at(const struct model_key *k, uint64_t revision)
{
	for (size_t i = k->count; i-- > 0;)
		if (k->versions[i].modify <= revision)
			return k->versions[i].version > 0 ? &k->versions[i] : NULL;
	return NULL;
}

bool model_is_within(struct bytes name, enum kv_scope scope, struct bytes key, struct bytes to)
{
	if (scope == SCOPE_INTERVAL)
		return to.size == 0 || bytes_compare(name, to) < 0;
	if (scope == SCOPE_PREFIX && name.size > key.size)
		name.size = key.size;
	return bytes_equal(name, key);
}

static struct found find(
    const struct model *m, uint64_t revision, enum kv_scope scope, struct bytes key, struct bytes to)
{
	struct found f = { 0 };

	for (size_t i = model_seek(m, key);
	     i < m->key_count && model_is_within(m->keys[i].name, scope, key, to); i++) {
		const struct kv_record *r = version_at(&m->keys[i], revision);

		if (r != NULL)
			buf_append(&f.memory, bytes_of(r, sizeof(*r)));
	}
	f.list = (const struct kv_record *)f.memory.data;
	f.count = f.memory.size / sizeof(*f.list);
	return f;
}

/* ---- guards ---- */

static bool satisfies(const struct kv_record *r, const struct kv_guard *g)
{
	const uint64_t numbers[TARGET_VALUE] = {
		[TARGET_CREATE] = r->create, [TARGET_MODIFY] = r->modify, [TARGET_VERSION] = r->version
	};
	int64_t difference;

	if (g->kind == GUARD_MODIFY)
		return r->modify == g->number;
	if (g->kind != GUARD_COMPARE)
		return (r->version > 0) == (g->kind == GUARD_EXISTS);
	if (g->target != TARGET_VALUE)
		difference = (int64_t)(numbers[g->target] - g->number);
	else if (r->version > 0)
		difference = bytes_compare(r->value, g->value);
	else
		return false;
	if (difference == 0)
		return g->relation == RELATION_EQUAL;
	return g->relation == RELATION_UNEQUAL ||
	       g->relation == (difference < 0 ? RELATION_LESS : RELATION_GREATER);
}

static bool guard_holds(const struct trial *t, const struct kv_guard *g, uint64_t *present)
{
	struct found f = find(t->model, t->guarded, (enum kv_scope)g->scope, g->key, g->to);
	bool holds = f.count > 0 || satisfies(&(struct kv_record){ 0 }, g);

	for (size_t i = 0; holds && i < f.count; i++)
		if (!(holds = satisfies(&f.list[i], g)))
			*present = f.list[i].modify;
	buf_free(&f.memory);
	return holds;
}

static bool guards_hold(const struct trial *t, struct bytes guards, struct kv_result *result)
{
	struct reader reader = reader_of(guards);

	for (uint32_t i = 0; reader.left > 0; i++) {
		struct kv_guard g = { 0 };

		if (!kv_guard_get(&reader, &g) || !guard_holds(t, &g, &result->present)) {
			result->failed_guard = i;
			return false;
		}
	}
	return true;
}

/* ---- steps ---- */

/* Puts or deletes one key. */
static void replace(struct trial *t, const struct kv_step *s, struct kv_record old, struct buf *records)
{
	struct kv_record now = { .key = old.key, .modify = t->point.revision };

	if (s->kind == STEP_PUT) {
		now.create = old.version > 0 ? old.create : now.modify;
		now.version = old.version + 1;
		now.content_type = s->content_type;
		now.value = s->value;
	}
	if (old.version > 0 && (s->flags & KV_PREVIOUS) != 0)
		kv_record_put(records, &old);
	model_add(t->model, &now);
	t->point.changes++;
	t->point.replaced_bytes += old.key.size + old.content_type.size + old.value.size;
}

/* Lists or deletes the records, as far as the step goes. */
static void walk(struct trial *t, const struct kv_step *s, const struct found *f, struct kv_step_result *said,
    struct buf *records)
{
	bool reverse = (s->flags & KV_REVERSE) != 0;

	for (size_t i = 0; i < f->count; i++) {
		struct kv_record r = f->list[reverse ? f->count - 1 - i : i];
		int order = bytes_compare(r.key, s->after);

		if (s->after.size > 0 && (reverse ? order >= 0 : order <= 0))
			continue;
		if ((said->more = s->limit > 0 && said->count == s->limit))
			return;
		said->count++;
		if ((s->flags & KV_KEYS_ONLY) != 0)
			r.value.size = 0;
		if (s->kind == STEP_GET || s->kind == STEP_RANGE)
			kv_record_put(records, &r);
		else
			replace(t, s, r, records);
	}
}

static enum kv_scope scope_of(const struct kv_step *s)
{
	if (s->kind == STEP_PUT || s->kind == STEP_DELETE || s->kind == STEP_GET)
		return SCOPE_KEY;
	return (s->flags & KV_INTERVAL) != 0 ? SCOPE_INTERVAL : SCOPE_PREFIX;
}

static void try_on_keys(
    struct trial *t, const struct kv_step *s, struct kv_step_result *said, struct buf *records)
{
	uint64_t revision = s->revision != 0 ? s->revision : t->point.revision;
	struct found f = find(t->model, revision, scope_of(s), s->key, s->to);

	if (revision < t->oldest)
		t->oldest = revision;
	if (s->kind == STEP_PUT) {
		said->count = f.count == 0;
		replace(t, s, f.count > 0 ? f.list[0] : (struct kv_record){ .key = s->key }, records);
	} else if (s->kind == STEP_COUNT) {
		said->count = f.count;
	} else {
		walk(t, s, &f, said, records);
	}
	buf_free(&f.memory);
}

static void try_step(struct trial *t, const struct kv_step *s, struct buf *out)
{
	struct kv_step_result said = { .kind = s->kind };
	struct buf records = { 0 };

	t->future = t->future || s->revision > t->before;
	if (s->kind == STEP_TXN) {
		try_txn(t, s->value, &records);
	} else if (s->kind == STEP_COMPACT) {
		if (s->revision > t->point.compacted)
			t->point.compacted = s->revision;
		said.count = t->point.compacted;
	} else {
		try_on_keys(t, s, &said, &records);
	}
	said.records = buf_bytes(&records);
	kv_step_result_put(out, &said);
	buf_free(&records);
}

/* ---- transactions ---- */

static void try_txn(struct trial *t, struct bytes encoded, struct buf *out)
{
	struct reader reader = reader_of(encoded);
	struct kv_result result = { .revision = t->point.revision };
	struct buf steps = { 0 };
	struct kv_step step;
	struct kv_txn txn;

	kv_txn_get(&reader, &txn);
	reader = reader_of(txn.steps);
	if (!guards_hold(t, txn.guards, &result)) {
		reader = reader_of(txn.otherwise);
		result.otherwise = reader.left > 0;
		result.error = result.otherwise ? ERR_OK : ERR_CONDITION;
	}
	while (reader.left > 0 && kv_step_get(&reader, &step))
		try_step(t, &step, &steps);
	result.steps = buf_bytes(&steps);
	kv_result_put(out, &result);
	buf_free(&steps);
}

static void refuse_future(uint64_t revision, struct buf *result)
{
	buf_clear(result);
	kv_result_put(result, &(struct kv_result){ .error = ERR_FUTURE, .revision = revision });
}

bool model_write(struct model *m, struct bytes txn, struct model_point *next, struct buf *result)
{
	struct trial t = { .model = m, .point = *next, .before = model_last(m)->revision };

	t.point.revision = t.before + 1;
	t.guarded = next->level >= FEATURE_LEVEL_REVISIONS ? t.before : t.point.revision;
	try_txn(&t, txn, result);
	if (t.future) {
		model_undo(m, t.before);
		refuse_future(next->revision, result);
		return false;
	}
	/* It has changed no key, so once more without a new revision. */
	if (t.point.changes == next->changes) {
		t.point = *next;
		buf_clear(result);
		try_txn(&t, txn, result);
	}
	*next = t.point;
	return true;
}

uint64_t model_read(struct model *m, struct bytes txn, uint64_t revision, struct buf *result)
{
	struct trial t = { m, { .revision = revision }, revision, revision, revision, false };

	try_txn(&t, txn, result);
	if (t.future)
		refuse_future(revision, result);
	return t.oldest;
}
