#include <assert.h>
#include <stdlib.h>

#include "worker/kv/hash.h"
#include "worker/kv/image/mirror.h"
#include "worker/kv/state.h"

struct mirror {
	struct kv *kv;
	/* Everything below this table and key has been read. */
	enum kv_table table;
	struct buf from;
	struct buf batch; /* the next one */
	bool overrun; /* changes were dropped */
};

/* One scan of one table. */
struct mirror_slice {
	struct buf *batch;
	enum kv_table table;
	size_t until; /* the size of the batch at which it stops */
	bool stopped;
	struct buf next; /* the key at which it stopped */
};

/* `replaces`: the target has the key already. An empty record removes it. */
static void add_to_batch(
    struct buf *batch, enum kv_table table, bool replaces, struct bytes key, struct bytes record)
{
	wire_put_u8(batch, (uint8_t)table);
	wire_put_u8(batch, replaces);
	wire_put_bytes(batch, key);
	wire_put_bytes(batch, record);
}

enum err mirror_target_open(struct mirror_target *t, enum mirror_values values)
{
	enum err e = values_open(&t->values, t->table);

	t->shares_values = values == MIRROR_SHARES_VALUES;
	if (values == MIRROR_MOVES_VALUES)
		values_keep_apart(&t->values);
	return e;
}

void mirror_target_fini(struct mirror_target *t)
{
	values_fini(&t->values);
}

struct table *mirror_source(const struct kv *kv)
{
	return kv->table;
}

enum mirror_values mirror_values_of(const struct kv *kv)
{
	if (kv->values.files == NULL)
		return MIRROR_KEEPS_VALUES;
	if (kv->values.ledger.apart)
		return MIRROR_SHARES_VALUES;
	return kv->meta.level >= FEATURE_LEVEL_VALUE_FILES ? MIRROR_MOVES_VALUES : MIRROR_KEEPS_VALUES;
}

struct mirror *mirror_begin(struct kv *kv)
{
	struct mirror *m = xcalloc(1, sizeof(*m));

	assert(kv->mirror == NULL);
	m->kv = kv;
	m->table = TABLE_META + 1;
	kv->mirror = m;
	return m;
}

void mirror_end(struct mirror *m)
{
	if (m == NULL)
		return;
	m->kv->mirror = NULL;
	buf_free(&m->from);
	buf_free(&m->batch);
	free(m);
}

static bool is_mirrored(const struct mirror *m, const struct kv_change *c)
{
	if (c->table != m->table)
		return c->table < m->table;
	return bytes_compare(c->key, buf_bytes(&m->from)) < 0;
}

void mirror_note(struct mirror *m, const struct kv_change *c, struct bytes row)
{
	if (!is_mirrored(m, c))
		return;
	if (m->batch.size >= MIRROR_BACKLOG_BYTES_MAX)
		m->overrun = true;
	else
		add_to_batch(&m->batch, c->table, c->old_record.size > 0, c->key, row);
}

static bool on_mirror_record(void *arg, struct bytes key, struct bytes record)
{
	struct mirror_slice *s = arg;

	s->stopped = s->batch->size >= s->until;
	if (s->stopped)
		buf_append(&s->next, key);
	else
		add_to_batch(s->batch, s->table, false, key, record);
	return !s->stopped;
}

static enum err advance_mirror(struct mirror *m, size_t until)
{
	struct mirror_slice s = { .batch = &m->batch, .table = m->table, .until = until };
	enum err e = table_scan(m->kv->table, m->table, buf_bytes(&m->from), on_mirror_record, &s);

	buf_free(&m->from);
	m->from = s.next;
	if (!s.stopped)
		m->table++;
	return e;
}

static enum err hand_out_batch(struct mirror *m, struct buf *batch)
{
	struct buf used = *batch;

	*batch = m->batch;
	m->batch = used;
	buf_clear(&m->batch);
	return m->overrun ? ERR_TOO_LARGE : ERR_OK;
}

enum err mirror_read(struct mirror *m, size_t bytes, struct buf *batch, bool *more)
{
	size_t until = m->batch.size + bytes;
	enum err e = ERR_OK;

	while (e == ERR_OK && m->table <= TABLE_LAST && m->batch.size < until)
		e = advance_mirror(m, until);
	*more = m->table <= TABLE_LAST;
	return e == ERR_OK ? hand_out_batch(m, batch) : e;
}

enum err mirror_read_last(struct mirror *m, struct buf *batch)
{
	struct mirror_slice s = { .batch = &m->batch, .table = TABLE_META, .until = SIZE_MAX };
	enum err e;

	assert(m->table > TABLE_LAST);
	e = table_scan(m->kv->table, TABLE_META, (struct bytes){ NULL, 0 }, on_mirror_record, &s);
	return e == ERR_OK ? hand_out_batch(m, batch) : e;
}

/* The old record is read from the target, so that the hash tells what is there and not what should be. */
static enum err write_mirrored(struct mirror_target *t, struct reader *r, struct buf *old)
{
	enum kv_table table = (enum kv_table)wire_get_u8(r);
	bool replaces = wire_get_u8(r) != 0;
	struct bytes key = wire_get_bytes(r);
	struct bytes record = wire_get_bytes(r);
	bool has_values = table == TABLE_KEYS && !t->shares_values;
	enum err e;

	if (replaces) {
		buf_clear(old);
		if ((e = table_get(t->table, table, key, old)) != ERR_OK ||
		    (has_values && (e = values_release(&t->values, key, buf_bytes(old), 0)) != ERR_OK))
			return e;
		hash_subtract(&t->hash, table, key, buf_bytes(old));
		t->records--;
	}
	if (record.size == 0)
		return table_remove(t->table, table, key);
	if (has_values && (e = values_store(&t->values, key, &record)) != ERR_OK)
		return e;
	if (table != TABLE_META)
		hash_add(&t->hash, table, key, record);
	t->records++;
	return table_put(t->table, table, key, record);
}

enum err mirror_write(struct mirror_target *t, struct bytes batch)
{
	struct reader r = reader_of(batch);
	struct buf old = { 0 };
	enum err e = ERR_OK;

	while (e == ERR_OK && r.left > 0)
		e = write_mirrored(t, &r, &old);
	buf_free(&old);
	if (e != ERR_OK)
		return e;
	return t->durable && !t->shares_values ? values_commit(&t->values) : table_commit(t->table);
}

bool mirror_matches(const struct mirror *m, const struct mirror_target *t)
{
	return hash_equal(t->hash, m->kv->meta.hash);
}

/* A file that is missing is damage that the state knows of, or will find. */
enum err mirror_link_values(const struct mirror *m, struct mirror_target *t)
{
	const struct values *v = &m->kv->values;
	struct value_files *files = t->values.files;

	if (!t->shares_values)
		return ERR_OK;
	for (size_t i = 0; i < v->ledger.count; i++) {
		enum err e = files->ops->link(files, v->files, v->ledger.files[i].number);

		if (e != ERR_OK && e != ERR_NOT_FOUND)
			return e;
	}
	return files->ops->sync(files);
}

void mirror_switch(struct mirror *m, struct mirror_target *t)
{
	assert(m->batch.size == 0 && !m->kv->unwritten && t->durable);
	overlay_move(m->kv->overlay, t->table);
	if (t->shares_values) {
		m->kv->values.files = t->values.files;
		return;
	}
	values_fini(&m->kv->values);
	m->kv->values = t->values;
	m->kv->values.table = m->kv->table;
	t->values = (struct values){ 0 };
}
