#include <inttypes.h>
#include <sys/param.h>

#include "tests/sim/model_trial.h"

/* A stub has at least its place and its share of the hash. */
#define STUB_BYTES 24

/* Records, as an array in a buffer. */
struct found {
	struct buf memory;
	struct kv_record *list;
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

struct kv_record model_get(const struct model *m, struct bytes key, uint64_t revision)
{
	size_t i = model_seek(m, key);
	const struct kv_record *r = i < m->key_count ? version_at(&m->keys[i], revision) : NULL;

	return r != NULL && bytes_equal(r->key, key) ? *r : (struct kv_record){ .key = key };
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
	f.list = (struct kv_record *)f.memory.data;
	f.count = f.memory.size / sizeof(*f.list);
	return f;
}

static void keep_readable(const struct kv_principal *p, struct found *f)
{
	size_t kept = 0;

	for (size_t i = 0; i < f->count; i++)
		if (model_grants(p, RIGHT_READ, f->list[i].key))
			f->list[kept++] = f->list[i];
	f->count = kept;
}

/* ---- guards ---- */

static bool satisfies(const struct kv_record *r, const struct kv_guard *g)
{
	const uint64_t numbers[TARGET_VALUE] = { [TARGET_CREATE] = r->create,
		[TARGET_MODIFY] = r->modify,
		[TARGET_VERSION] = r->version,
		[TARGET_LEASE] = r->lease };
	int64_t difference;

	if (g->kind == GUARD_LOCK || g->kind == GUARD_FENCE)
		return r->create == g->number;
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
			*present = model_is_lock(g->key) ? f.list[i].create : f.list[i].modify;
	buf_free(&f.memory);
	return holds;
}

/* The clients send a fence only as the one guard of a txn without other steps. */
static bool guards_hold(const struct trial *t, struct bytes guards, struct kv_result *result)
{
	struct reader reader = reader_of(guards);

	for (uint32_t i = 0; reader.left > 0; i++) {
		struct kv_guard g = { 0 };

		if (!kv_guard_get(&reader, &g) || !guard_holds(t, &g, &result->present)) {
			result->failed_guard = i;
			result->error = g.kind == GUARD_FENCE ? ERR_FENCE : ERR_CONDITION;
			return false;
		}
	}
	return true;
}

/* ---- steps ---- */

void trial_refuse(struct trial *t, enum err e, uint64_t present)
{
	if (t->refusal.error == ERR_OK)
		t->refusal = (struct kv_result){ .error = (uint16_t)e, .present = present };
}

struct kv_record trial_get(const struct trial *t, struct bytes key)
{
	return model_get(t->model, key, t->point.revision);
}

static void add_version(struct trial *t, struct kv_record old, struct kv_record now)
{
	now.modify = t->point.revision;
	if (!model_is_lock(now.key))
		now.byline = now.version > 0 ? t->model->byline
					     : bytes_of(t->model->last_byline, t->model->byline.size);
	model_add(t->model, &now);
	t->point.changes++;
	t->point.key_bytes += model_bytes_of(&now) - model_bytes_of(&old);
	t->point.replaced_bytes += old.key.size + old.content_type.size + old.value.size;
	t->point.replaced_row_bytes += old.key.size + old.content_type.size +
				       (old.value.size < STUB_BYTES ? old.value.size : STUB_BYTES);
}

void trial_put(struct trial *t, struct kv_record record)
{
	struct kv_record old = trial_get(t, record.key);

	record.create = old.version > 0 ? old.create : t->point.revision;
	record.version = old.version + 1;
	add_version(t, old, record);
}

void trial_delete(struct trial *t, struct bytes key)
{
	add_version(t, trial_get(t, key), (struct kv_record){ .key = key });
}

/* Puts or deletes one key. */
static void replace(struct trial *t, const struct kv_step *s, struct kv_record old, struct buf *records)
{
	bool keeps_value = (s->options & KV_KEEP_VALUE) != 0, keeps_lease = (s->options & KV_KEEP_LEASE) != 0;

	if (old.version == 0 && (keeps_value || keeps_lease))
		trial_refuse(t, ERR_NO_KEY, 0);
	if (old.version > 0 && (s->flags & KV_PREVIOUS) != 0)
		kv_record_put(records, &old);
	if (s->kind == STEP_PUT)
		trial_put(t, (struct kv_record){ .key = old.key,
				 .content_type = keeps_value ? old.content_type : s->content_type,
				 .value = keeps_value ? old.value : s->value,
				 .lease = keeps_lease ? old.lease : s->lease,
				 .flags = keeps_value ? old.flags : s->key_flags });
	else
		trial_delete(t, old.key);
	if (!keeps_lease)
		trial_set_lifetime(t, s, old.key);
}

static void count_deleted(struct trial *t)
{
	const struct model *m = t->model;
	uint32_t most = t->point.level >= 6 ? m->large_delete_keys : m->small_delete_keys;

	if (++t->deleted <= most || most == 0 || t->refusal.error != ERR_OK)
		return;
	trial_refuse(t, ERR_TOO_LARGE, t->deleted);
	t->refusal.failed_guard = BOUND_DELETE_KEYS;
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
		if (s->kind == STEP_DELETE_RANGE)
			count_deleted(t);
		if ((s->flags & KV_KEYS_ONLY) != 0)
			r.value.size = 0;
		if (s->kind == STEP_GET || s->kind == STEP_RANGE)
			kv_record_put(records, &r);
		else
			replace(t, s, r, records);
	}
}

struct bytes model_folder(const struct kv_step *s, struct bytes key)
{
	for (size_t end = s->key.size + s->value.size; bytes_begins(key, s->key) && end <= key.size; end++)
		if (bytes_equal(bytes_of(key.data + end - s->value.size, s->value.size), s->value))
			return bytes_of(key.data, end);
	return (struct bytes){ NULL, 0 };
}

static void walk_folders(
    const struct kv_step *s, const struct found *f, struct kv_step_result *said, struct buf *records)
{
	bool reverse = (s->flags & KV_REVERSE) != 0;
	struct bytes last = s->after;

	for (size_t i = 0; i < f->count; i++) {
		struct kv_record r = f->list[reverse ? f->count - 1 - i : i];
		struct bytes folder = model_folder(s, r.key);
		int order = bytes_compare(r.key, s->after);

		if (folder.size > 0)
			r = (struct kv_record){ .key = folder, .create = KV_FOLDER_CREATE };
		if (bytes_equal(r.key, last) || (s->after.size > 0 && (reverse ? order >= 0 : order <= 0)))
			continue;
		if ((said->more = s->limit > 0 && said->count == s->limit))
			return;
		said->count++;
		if ((s->flags & KV_KEYS_ONLY) != 0)
			r.value.size = 0;
		kv_record_put(records, &r);
		last = r.key;
	}
}

static bool is_selected(const struct kv_selection *w, const struct kv_record *r)
{
	return !w->count_only && r->version > 0 && r->create >= w->create_least &&
	       r->modify >= w->modify_least && (w->create_most == 0 || r->create <= w->create_most) &&
	       (w->modify_most == 0 || r->modify <= w->modify_most);
}

static bool ranks_before(const struct kv_selection *w, const struct kv_record *a, const struct kv_record *b)
{
	const int64_t orders[] = { [ORDER_KEY] = bytes_compare(a->key, b->key),
		[ORDER_VERSION] = (int64_t)(a->version - b->version),
		[ORDER_CREATE] = (int64_t)(a->create - b->create),
		[ORDER_MODIFY] = (int64_t)(a->modify - b->modify),
		[ORDER_VALUE] = bytes_compare(a->value, b->value) };

	return w->descending ? orders[w->order] > 0 : orders[w->order] < 0;
}

/* Takes the first of the remaining records, again and again. */
static void try_select(
    const struct kv_step *s, struct found *f, struct kv_step_result *said, struct buf *records)
{
	struct reader reader = reader_of(s->value);
	struct kv_selection w;

	kv_selection_get(&reader, &w);
	said->count = f->count;
	for (uint64_t told = 0;; told++) {
		struct kv_record *first = NULL;

		for (size_t i = 0; i < f->count; i++)
			if (is_selected(&w, &f->list[i]) &&
			    (first == NULL || ranks_before(&w, &f->list[i], first)))
				first = &f->list[i];
		if (first == NULL || (said->more = s->limit > 0 && told == s->limit))
			return;
		if ((s->flags & KV_KEYS_ONLY) != 0)
			first->value.size = 0;
		kv_record_put(records, first);
		first->version = 0;
	}
}

static enum kv_scope scope_of(const struct kv_step *s)
{
	if (s->kind == STEP_PUT || s->kind == STEP_DELETE || s->kind == STEP_GET)
		return SCOPE_KEY;
	return (s->flags & KV_INTERVAL) != 0 ? SCOPE_INTERVAL : SCOPE_PREFIX;
}

/* Returns the last revision at which a node may find the version that a key had at `revision`. */
static uint64_t last_revision_of(const struct trial *t, const struct kv_record *version, uint64_t revision)
{
	const struct model_key *k = &t->model->keys[model_seek(t->model, version->key)];

	for (size_t i = 0; i < k->count; i++)
		if (k->versions[i].modify > revision)
			return k->versions[i].modify - 1;
	return t->before;
}

static void try_on_keys(
    struct trial *t, const struct kv_step *s, struct kv_step_result *said, struct buf *records)
{
	uint64_t revision = s->revision != 0 ? s->revision : t->point.revision;
	struct found f = find(t->model, revision, scope_of(s), s->key, s->to);

	if (t->viewer != NULL && (s->kind == STEP_RANGE || s->kind == STEP_COUNT || s->kind == STEP_USAGE)) {
		said->partial = !model_grants(t->viewer, RIGHT_READ, s->key);
		keep_readable(t->viewer, &f);
	}
	t->reach.named = MIN(t->reach.named, revision);
	t->reach.needed = MIN(t->reach.needed, s->kind == STEP_GET && s->revision != 0 && f.count > 0
						   ? last_revision_of(t, &f.list[0], revision)
						   : revision);
	if (s->kind == STEP_PUT) {
		said->count = f.count == 0;
		replace(t, s, f.count > 0 ? f.list[0] : (struct kv_record){ .key = s->key }, records);
	} else if (s->kind == STEP_SELECT) {
		try_select(s, &f, said, records);
	} else if (s->kind == STEP_LIST_FOLDER) {
		walk_folders(s, &f, said, records);
	} else if (s->kind == STEP_USAGE) {
		model_usage_page(s, f.list, f.count, said, records);
	} else if (s->kind == STEP_COUNT) {
		said->count = f.count;
	} else {
		walk(t, s, &f, said, records);
	}
	if (s->kind == STEP_GET && s->revision != 0 && f.count > 0)
		said->more =
		    model_item(model_at_revision(t->model, f.list[0].modify), ITEM_TTL, 0, s->key) != NULL;
	buf_free(&f.memory);
}

static void append_revision(struct trial *t, struct bytes *key)
{
	struct buf name = { 0 };

	buf_append(&name, *key);
	buf_printf(&name, "%020" PRIu64, t->point.revision);
	*key = bytes_of(model_keep(t->model, buf_bytes(&name)), name.size);
	buf_free(&name);
}

static void try_step(struct trial *t, struct kv_step *s, struct buf *out)
{
	struct kv_step_result said = { .kind = s->kind };
	struct buf records = { 0 };

	if (s->revision > t->before)
		trial_refuse(t, ERR_FUTURE, 0);
	if ((s->options & KV_SEQUENTIAL) != 0)
		append_revision(t, &s->key);
	if (s->kind == STEP_TXN) {
		try_txn(t, s->value, &records);
	} else if (s->kind == STEP_COMPACT) {
		said.more = t->point.level >= 7 && s->revision <= model_last(t->model)->compacted;
		if (t->point.level >= FEATURE_LEVEL_PURGE &&
		    (s->revision >= t->point.compacted || t->point.compacted_at == 0))
			t->point.compacted_at = t->point.index;
		if (s->revision > t->point.compacted)
			t->point.compacted = s->revision;
		said.count = t->point.compacted;
	} else if (s->kind == STEP_SELECT || s->kind == STEP_LIST_FOLDER || s->kind == STEP_USAGE) {
		try_on_keys(t, s, &said, &records);
	} else if (s->kind == STEP_SET || s->kind == STEP_DELETE_IF || s->kind == STEP_CHECK) {
		trial_conditional_step(t, s, &said, &records);
	} else if (s->kind >= STEP_SET_QUOTA && s->kind <= STEP_SET_ALARM) {
		trial_quota_step(t, s, &said, &records);
	} else if (s->kind >= STEP_PUT_PRINCIPAL && s->kind != STEP_OPEN_SESSION) {
		trial_access_step(t, s, &said, &records);
	} else if (s->kind >= STEP_GRANT) {
		trial_lease_step(t, s, &said, &records);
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
	struct kv_result result = { .revision = t->told != 0 ? t->told : t->point.revision };
	struct buf steps = { 0 };
	struct kv_step step;
	struct kv_txn txn;

	kv_txn_get(&reader, &txn);
	reader = reader_of(txn.steps);
	if (!guards_hold(t, txn.guards, &result)) {
		reader = reader_of(txn.otherwise);
		result.otherwise = reader.left > 0;
		result.error = result.otherwise ? ERR_OK : result.error;
	}
	while (reader.left > 0 && kv_step_get(&reader, &step))
		try_step(t, &step, &steps);
	result.steps = buf_bytes(&steps);
	kv_result_put(out, &result);
	buf_free(&steps);
}

static bool put_refusal(struct trial *t, uint64_t revision, struct buf *result)
{
	if (t->refusal.error == ERR_OK)
		return false;
	t->refusal.revision = revision;
	buf_clear(result);
	kv_result_put(result, &t->refusal);
	return true;
}

/* The results of the steps stay. The error is the first field, with its low byte first. */
static void put_conflict(struct buf *result)
{
	result->data[0] = ERR_CONFLICT;
}

static struct trial try_write(struct model *m, const struct kv_principal *viewer, struct bytes txn,
    const struct model_point *next, uint64_t revision, uint64_t told, struct buf *result)
{
	struct trial t = { .model = m, .viewer = viewer, .point = *next, .before = model_last(m)->revision };

	t.point.revision = revision;
	t.told = told;
	t.guarded = next->level >= FEATURE_LEVEL_REVISIONS ? t.before : t.before + 1;
	buf_clear(result);
	trial_load_items(&t);
	try_txn(&t, txn, result);
	trial_finish(&t);
	trial_judge_quotas(&t);
	return t;
}

bool model_write(struct model *m, const struct kv_principal *viewer, struct bytes txn,
    struct model_point *next, struct buf *result)
{
	struct trial t = try_write(m, viewer, txn, next, model_last(m)->revision + 1, 0, result);

	if (put_refusal(&t, next->revision, result)) {
		model_undo(m, t.before);
		next->alarm = t.point.alarm;
		return false;
	}
	/* Its steps have seen the revision that it would have made, but its results name the old one. */
	if (t.failed) {
		model_undo(m, t.before);
		try_write(m, viewer, txn, next, t.before + 1, t.before, result);
		model_undo(m, t.before);
		put_conflict(result);
		return false;
	}
	/* It has changed no key, so once more without a new revision. */
	if (t.point.changes == next->changes)
		t = try_write(m, viewer, txn, next, next->revision, 0, result);
	*next = t.point;
	m->large_deletes += m->small_delete_keys > 0 && t.deleted > m->small_delete_keys;
	return true;
}

struct model_reach model_read(struct model *m, const struct kv_principal *viewer, struct bytes txn,
    uint64_t revision, struct buf *result)
{
	struct trial t = { m, { .revision = revision }, .before = revision, .guarded = revision,
		.reach = { revision, revision }, .viewer = viewer };

	try_txn(&t, txn, result);
	if (!put_refusal(&t, revision, result) && t.failed)
		put_conflict(result);
	return t.reach;
}
