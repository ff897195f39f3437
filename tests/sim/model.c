#include "tests/sim/model.h"

#include <stdlib.h>
#include <string.h>
#include <uthash.h>

#include "worker/raft/config.h"

struct model_token {
	struct blob *result;
	uint64_t index;
	UT_hash_handle hh;
};

void *model_grow(void *list, size_t count, size_t size)
{
	return (count & (count - 1)) != 0 ? list : xreallocarray(list, count == 0 ? 1 : 2 * count, size);
}

const void *model_keep(struct model *m, struct bytes b)
{
	m->kept = model_grow(m->kept, m->kept_count, sizeof(*m->kept));
	return m->kept[m->kept_count++] = memcpy(xmalloc(b.size), b.data, b.size);
}

/* ---- keys ---- */

bool model_is_lock(struct bytes name)
{
	return name.size > 0 && name.data[0] == MODEL_LOCK[0];
}

bool model_same_record(const struct kv_record *a, const struct kv_record *b)
{
	return a->create == b->create && a->modify == b->modify && a->version == b->version &&
	       a->lease == b->lease && bytes_equal(a->key, b->key) && bytes_equal(a->value, b->value) &&
	       bytes_equal(a->content_type, b->content_type) && a->flags == b->flags &&
	       a->lock_index == b->lock_index && bytes_equal(a->byline, b->byline);
}

size_t model_seek(const struct model *m, struct bytes key)
{
	size_t low = 0, high = m->key_count;

	while (low < high) {
		size_t middle = (low + high) / 2;

		if (bytes_compare(m->keys[middle].name, key) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

size_t model_changes_until(const struct model *m, uint64_t revision)
{
	size_t low = 0, high = m->change_count;

	while (low < high) {
		size_t middle = (low + high) / 2;

		if (m->changes[middle].record.modify <= revision)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

static void add_change(struct model *m, const struct model_key *k, const struct kv_record *version)
{
	struct model_change c = { .record = *version };

	if (k->count > 0 && k->versions[k->count - 1].version > 0)
		c.previous = k->versions[k->count - 1];
	m->changes = model_grow(m->changes, m->change_count, sizeof(*m->changes));
	m->changes[m->change_count++] = c;
}

void model_add(struct model *m, const struct kv_record *version)
{
	size_t i = model_seek(m, version->key);
	struct model_key *k;

	if (i == m->key_count || !bytes_equal(m->keys[i].name, version->key)) {
		m->keys = model_grow(m->keys, m->key_count, sizeof(*m->keys));
		memmove(m->keys + i + 1, m->keys + i, (m->key_count++ - i) * sizeof(*m->keys));
		m->keys[i] = (struct model_key){ .name = version->key };
	}
	k = &m->keys[i];
	add_change(m, k, version);
	k->versions = model_grow(k->versions, k->count, sizeof(*k->versions));
	k->versions[k->count++] = *version;
}

void model_undo(struct model *m, uint64_t revision)
{
	size_t kept = 0;

	for (size_t i = 0; i < m->key_count; i++) {
		struct model_key k = m->keys[i];

		while (k.count > 0 && k.versions[k.count - 1].modify > revision)
			k.count--;
		if (k.count > 0)
			m->keys[kept++] = k;
		else
			free(k.versions);
	}
	m->key_count = kept;
	m->change_count = model_changes_until(m, revision);
}

/* ---- points ---- */

const struct model_point *model_last(const struct model *m)
{
	return &m->points[m->point_count - 1];
}

const struct model_point *model_at_index(const struct model *m, uint64_t index)
{
	uint64_t i = index < MODEL_RESTORE_STEP ? index : index % MODEL_RESTORE_STEP + 1;

	return i < m->point_count && m->points[i].index == index ? &m->points[i] : NULL;
}

const struct model_point *model_at_revision(const struct model *m, uint64_t revision)
{
	size_t low = 0, high = m->point_count - 1;

	while (low < high) {
		size_t middle = (low + high) / 2;

		if (m->points[middle].revision < revision)
			low = middle + 1;
		else
			high = middle;
	}
	return m->points[low].revision == revision ? &m->points[low] : NULL;
}

static void add_point(struct model *m, const struct model_point *p)
{
	m->points = model_grow(m->points, m->point_count, sizeof(*m->points));
	m->points[m->point_count++] = *p;
}

/* ---- entries ---- */

static void put_reduced_result(struct bytes result, bool keeps_values, struct buf *out);

/* It loses either its values or its authors. */
static void put_reduced_step(struct kv_step_result step, bool keeps_values, struct buf *out)
{
	struct buf records = { 0 };
	struct kv_record record;

	if (step.kind == STEP_TXN) {
		put_reduced_result(step.records, keeps_values, &records);
	} else if (step.kind < STEP_GRANT || step.kind == STEP_SELECT || step.kind == STEP_LIST_FOLDER ||
		   step.kind == STEP_SET || step.kind == STEP_DELETE_IF || step.kind == STEP_CHECK) {
		for (struct reader r = reader_of(step.records); r.left > 0 && kv_record_get(&r, &record);) {
			step.compacted |= record.value.size > 0 && !keeps_values;
			record.value.size = keeps_values ? record.value.size : 0;
			if (keeps_values && record.byline.size > 0)
				record.byline.size = BYLINE_HEAD_BYTES;
			kv_record_put(&records, &record);
		}
	} else {
		buf_append(&records, step.records);
	}
	step.records = buf_bytes(&records);
	kv_step_result_put(out, &step);
	buf_free(&records);
}

static void put_reduced_result(struct bytes result, bool keeps_values, struct buf *out)
{
	struct reader reader = reader_of(result);
	struct kv_step_result step;
	struct buf steps = { 0 };
	struct kv_result head;

	kv_result_get(&reader, &head);
	for (reader = reader_of(head.steps); reader.left > 0 && kv_step_result_get(&reader, &step);)
		put_reduced_step(step, keeps_values, &steps);
	head.steps = buf_bytes(&steps);
	kv_result_put(out, &head);
	buf_free(&steps);
}

void model_forget_values(struct bytes result, struct buf *out)
{
	put_reduced_result(result, false, out);
}

void model_withhold_authors(
    const struct model_access *a, const struct kv_principal *viewer, struct buf *result)
{
	struct buf shown = { 0 };

	if (model_sees_authors(a, viewer))
		return;
	put_reduced_result(buf_bytes(result), true, &shown);
	buf_free(result);
	*result = shown;
}

static void set_model_byline(struct model *m, struct byline b)
{
	struct buf encoded = { 0 };

	byline_put(&encoded, &b);
	m->byline = bytes_of(model_keep(m, buf_bytes(&encoded)), encoded.size);
	buf_free(&encoded);
}

void model_mark_expiry(struct model *m)
{
	if (m->byline.size == 0 || m->caller != PRINCIPAL_NODE)
		return;
	set_model_byline(m, (struct byline){ .wall_ms = byline_of(m->byline).wall_ms, .is_expiry = true });
	memcpy(m->last_byline, m->byline.data, m->byline.size);
}

static struct kv_person person_of_entry(const struct kv_command *c)
{
	struct reader r = reader_of(c->person);
	struct kv_person person;

	kv_person_get(&r, &person);
	return person;
}

static void sign_entry(struct model *m, const struct model_point *next, const struct kv_command *c)
{
	struct byline b = { .wall_ms = c->wall_ms };
	struct buf signature = { 0 };

	m->byline = bytes_of(NULL, 0);
	if (next->level < FEATURE_LEVEL_BYLINES)
		return;
	for (size_t i = 1; i < MODEL_PRINCIPALS; i++)
		if (c->principal != 0 && next->access->list[i].number == c->principal)
			b.author = next->access->list[i].name;
	if (c->person.size > 0) {
		buf_append(&signature, person_of_entry(c).name);
		buf_append(&signature, bytes_of("\0" MODEL_ISSUER, sizeof(MODEL_ISSUER)));
		b.author = buf_bytes(&signature);
	}
	set_model_byline(m, b);
	buf_free(&signature);
	m->last_byline = (uint8_t *)model_keep(m, m->byline);
}

static void replay(const struct model_token *t, const struct model_point *now, struct buf *result)
{
	struct reader reader = reader_of(blob_bytes(t->result));
	struct buf whole = { 0 };
	struct kv_result first;

	kv_result_get(&reader, &first);
	first.replayed = 1;
	kv_result_put(&whole, &first);
	if (t->index < now->compacted_at && first.revision <= now->compacted)
		model_forget_values(buf_bytes(&whole), result);
	else
		buf_append(result, buf_bytes(&whole));
	buf_free(&whole);
}

static enum err judge_write(
    const struct model_access *a, const struct kv_principal *p, struct bytes txn, const struct model_token *t)
{
	return model_judge(
	    a, p, txn, t != NULL && p != NULL && (t->index < p->written || t->index < a->since));
}

static bool write_for_viewer(struct model *m, const struct kv_principal *viewer, struct bytes txn,
    struct model_point *next, struct buf *result)
{
	const struct model_access *before = next->access;
	const bool is_done = model_write(m, viewer, txn, next, result);

	/* A refusal has no records. */
	if (is_done || result->data[0] == ERR_CONFLICT)
		model_withhold_authors(before, viewer, result);
	return is_done;
}

static void apply_write(struct model *m, struct model_point *next, struct buf *result)
{
	struct reader reader = reader_of(blob_bytes(next->entry));
	const struct kv_principal *p;
	struct buf name = { 0 };
	struct model_token *t;
	struct kv_command c;
	enum err e;

	kv_command_get(&reader, &c);
	m->room = (c.flags & KV_ROOM) != 0 ? c.room : KV_DELETE_ROOM_MAX;
	m->caller = c.principal;
	sign_entry(m, next, &c);
	p = model_by_caller(next->access, (struct kv_caller){ c.principal, c.generation });
	if (c.person.size > 0 && next->access->since != 0 &&
	    !model_accepts_stamp(next->access, person_of_entry(&c).stamp))
		p = NULL;
	wire_put_u64(&name, c.principal);
	buf_append(&name, c.token);
	HASH_FIND(hh, m->tokens, name.data, (unsigned)name.size, t);
	if (m->excess_cost != 0) {
		kv_result_put(result,
		    &(struct kv_result){
			.error = ERR_ALLOWANCE, .revision = next->revision, .present = m->excess_cost });
	} else if ((e = judge_write(next->access, p, c.txn, t)) != ERR_OK) {
		kv_result_put(
		    result, &(struct kv_result){ .error = (uint16_t)e, .revision = next->revision });
	} else if (t != NULL) {
		replay(t, next, result);
		model_withhold_authors(next->access, model_viewer(next->access, p), result);
	} else if (write_for_viewer(m, model_viewer(next->access, p), c.txn, next, result) &&
		   c.token.size > 0) {
		const void *kept = model_keep(m, buf_bytes(&name));

		t = xcalloc(1, sizeof(*t));
		t->result = blob_new(buf_bytes(result));
		t->index = next->index;
		HASH_ADD_KEYPTR(hh, m->tokens, kept, (unsigned)name.size, t);
	}
	buf_free(&name);
}

void model_apply(struct model *m, const struct entry *e)
{
	struct model_point next = *model_last(m);
	struct buf result = { 0 };

	next.index++;
	next.time_ms = e->time_ms;
	next.entry = e->type == ENTRY_WRITE ? blob_ref(e->data) : NULL;
	if (next.level < FEATURE_LEVEL_REVISIONS)
		next.revision = next.counted_from = next.index;
	if (e->type == ENTRY_WRITE)
		apply_write(m, &next, &result);
	else if (e->type == ENTRY_CONFIG && raft_members_of(blob_bytes(e->data)).level > next.level)
		next.level = raft_members_of(blob_bytes(e->data)).level;
	if (e->type == ENTRY_CONFIG)
		model_set_members(m, &next, blob_bytes(e->data));
	next.result = blob_new(buf_bytes(&result));
	add_point(m, &next);
	buf_free(&result);
}

/* All tokens go: the clients of a restored cluster use other ones. */
void model_go_back(struct model *m, uint64_t index)
{
	struct model_token *t, *next;

	HASH_ITER (hh, m->tokens, t, next) {
		HASH_DEL(m->tokens, t);
		blob_unref(t->result);
		free(t);
	}
	for (; model_last(m)->index > index; m->point_count--) {
		blob_unref(model_last(m)->entry);
		blob_unref(model_last(m)->result);
	}
	model_undo(m, model_last(m)->revision);
}

void model_restore(struct model *m, uint64_t index, uint64_t base, struct bytes members)
{
	struct model_point next = *model_at_index(m, index);

	model_go_back(m, index);
	next.index = base;
	next.counted_from = next.revision = next.index;
	next.level = FEATURE_LEVEL_MOST;
	next.entry = next.result = NULL;
	next.members = (struct bytes){ model_keep(m, members), members.size };
	model_restore_items(m, &next);
	add_point(m, &next);
}

void model_init(struct model *m)
{
	*m = (struct model){ 0 };
	add_point(m, &(struct model_point){ .revision = 1, .counted_from = 1, .access = &model_no_access });
}

void model_fini(struct model *m)
{
	model_go_back(m, 0);
	while (m->kept_count > 0)
		free(m->kept[--m->kept_count]);
	free(m->kept);
	free(m->keys);
	free(m->changes);
	free(m->points);
}
