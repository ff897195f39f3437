#include "worker/kv/builder.h"

#include <stdlib.h>
#include <sys/param.h>

#include "worker/kv/hash.h"
#include "worker/kv/history/window_format.h"
#include "worker/kv/image/image.h"
#include "worker/kv/lease/leases.h"
#include "worker/kv/meta.h"
#include "worker/kv/settings.h"

#define COMMIT_BYTES ((size_t)4 << 20)
#define LISTED_BYTES ((size_t)1 << 20)

struct builder {
	struct table *table;
	struct values values;
	enum err opened; /* of the values */
	size_t uncommitted;
	uint64_t revision;
	struct buf changes; /* of that revision */
	struct buf told;
	struct kv_hash hash;
	uint64_t keys, leases;
	uint16_t
	    level; /* the lowest that has all this; a restore raises it to the highest that its program knows */
	struct buf row_key, record;
	struct buf old; /* what replace_built_row() has found; empty: nothing */
};

struct builder *builder_new(struct table *t)
{
	struct builder *b = xcalloc(1, sizeof(*b));

	b->table = t;
	b->level = FEATURE_LEVEL_SHORT_REVISIONS;
	b->opened = values_open(&b->values, t);
	values_keep_apart(&b->values);
	return b;
}

void builder_free(struct builder *b)
{
	if (b == NULL)
		return;
	values_fini(&b->values);
	buf_free(&b->changes);
	buf_free(&b->told);
	buf_free(&b->row_key);
	buf_free(&b->record);
	buf_free(&b->old);
	free(b);
}

uint64_t builder_keys(const struct builder *b)
{
	return b->keys;
}

uint64_t builder_leases(const struct builder *b)
{
	return b->leases;
}

static enum err commit_built_rows(struct builder *b)
{
	b->uncommitted = 0;
	return b->table->ops->commit != NULL ? values_commit(&b->values) : ERR_OK;
}

/* Writes b->record as the row of this key, or removes the row if b->record is empty. */
static enum err replace_built_row(struct builder *b, enum kv_table table, struct bytes key)
{
	struct bytes row = buf_bytes(&b->record);
	enum err e = b->uncommitted < COMMIT_BYTES ? b->opened : commit_built_rows(b);

	buf_clear(&b->old);
	if (e != ERR_OK || ((e = table_get(b->table, table, key, &b->old)) != ERR_OK && e != ERR_NOT_FOUND))
		return e;
	if (table == TABLE_KEYS &&
	    ((e = values_release(&b->values, key, buf_bytes(&b->old), MAX(b->revision, 1))) != ERR_OK ||
		(e = values_store(&b->values, key, &row)) != ERR_OK))
		return e;
	b->uncommitted += key.size + row.size + b->old.size;
	if (b->old.size > 0)
		hash_subtract(&b->hash, table, key, buf_bytes(&b->old));
	if (row.size == 0)
		return b->old.size > 0 ? table_remove(b->table, table, key) : ERR_OK;
	hash_add(&b->hash, table, key, row);
	return table_put(b->table, table, key, row);
}

static struct bytes key_of_built_row(struct builder *b, struct row row)
{
	row_put_key(&b->row_key, row);
	return buf_bytes(&b->row_key);
}

static enum err set_attachment(struct builder *b, uint64_t lease, struct bytes key, bool attached)
{
	if (lease == 0)
		return ERR_OK;
	buf_clear(&b->record);
	if (attached)
		number_record_put(&b->record, &(struct number_record){ 0 });
	return replace_built_row(
	    b, TABLE_LEASES, key_of_built_row(b, (struct row){ ROW_ATTACHED, lease, key }));
}

static enum err replace_built_key(struct builder *b, struct bytes key, uint64_t lease)
{
	struct record was = { 0 };
	enum err e = replace_built_row(b, TABLE_KEYS, key);

	if (e != ERR_OK || (b->old.size > 0 && (e = record_get(buf_bytes(&b->old), &was)) != ERR_OK))
		return e;
	if (b->revision != 0 && b->record.size + b->old.size > 0)
		window_change_put(&b->changes,
		    &(struct window_change){ .kind = b->record.size > 0 ? WINDOW_PUT : WINDOW_DELETE,
			.key = key,
			.old_record = buf_bytes(&b->old) });
	b->keys += b->record.size > 0;
	b->keys -= b->old.size > 0;
	if (was.lease == lease || (e = set_attachment(b, was.lease, key, false)) != ERR_OK)
		return e;
	return set_attachment(b, lease, key, true);
}

enum err builder_put(struct builder *b, const struct kv_record *r)
{
	const struct record record = { .create = r->create,
		.modify = r->modify,
		.version = r->version,
		.lease = r->lease,
		.content_type = r->content_type,
		.value = r->value };

	if (r->value.size > (size_t)KV_VALUE_BYTES_MAX)
		b->level = MAX(b->level, FEATURE_LEVEL_LARGE_VALUES);
	buf_clear(&b->record);
	record_put(&b->record, &record);
	return replace_built_key(b, r->key, r->lease);
}

enum err builder_delete(struct builder *b, struct bytes key)
{
	buf_clear(&b->record);
	return replace_built_key(b, key, 0);
}

enum err builder_get(struct builder *b, struct bytes key, struct kv_record *out)
{
	struct reader r;
	enum err e;

	buf_clear(&b->old);
	buf_clear(&b->told);
	if ((e = table_get(b->table, TABLE_KEYS, key, &b->old)) != ERR_OK ||
	    (e = values_tell(
		 &b->values, key, buf_bytes(&b->old), false, &(struct audience){ 0 }, &b->told)) != ERR_OK)
		return e;
	r = reader_of(buf_bytes(&b->told));
	return kv_record_get(&r, out) ? ERR_OK : ERR_DAMAGED;
}

struct built_list {
	uint64_t lease;
	struct range range;
	struct buf *keys;
};

static bool on_listed_built_row(void *arg, struct bytes key, struct bytes record)
{
	const struct built_list *l = arg;
	const struct row row = l->lease != 0 ? row_of_key(key) : (struct row){ ROW_ATTACHED, 0, key };

	(void)record;
	if (row.kind != ROW_ATTACHED || row.number != l->lease || !range_has(l->range, row.name))
		return false;
	wire_put_bytes(l->keys, row.name);
	return l->keys->size < LISTED_BYTES;
}

enum err builder_list(struct builder *b, uint64_t lease, struct range range, struct buf *keys)
{
	const struct bytes from =
	    lease != 0 ? key_of_built_row(b, (struct row){ ROW_ATTACHED, lease, range.from }) : range.from;

	return table_scan(b->table, lease != 0 ? TABLE_LEASES : TABLE_KEYS, from, on_listed_built_row,
	    &(struct built_list){ lease, range, keys });
}

struct bytes builder_begin_revision(struct builder *b, uint64_t revision)
{
	const struct bytes changes = buf_bytes(&b->changes);

	b->changes.size = 0;
	b->revision = revision;
	return changes;
}

enum err builder_set(struct builder *b, enum kv_table table, struct bytes key, struct bytes record)
{
	if (table == TABLE_ACCESS)
		b->level = MAX(b->level, FEATURE_LEVEL_ROLES);
	buf_clear(&b->record);
	buf_append(&b->record, record);
	return replace_built_row(b, table, key);
}

enum err builder_set_origin(struct builder *b, const struct kv_origin *origin)
{
	buf_clear(&b->record);
	kv_origin_put(&b->record, origin);
	return replace_built_row(b, TABLE_SETTINGS, bytes_text(SETTING_ORIGIN));
}

struct kv_hash builder_hash(const struct builder *b)
{
	return b->hash;
}

/* --- leases --- */

enum err builder_find_lease(struct builder *b, uint64_t id)
{
	buf_clear(&b->old);
	return table_get(b->table, TABLE_LEASES, key_of_built_row(b, lease_row(id)), &b->old);
}

enum err builder_revoke(struct builder *b, uint64_t id)
{
	enum err e = builder_set(b, TABLE_LEASES, key_of_built_row(b, lease_row(id)), bytes_of(NULL, 0));

	b->leases -= b->old.size > 0;
	return e;
}

static enum err detach_built_key(struct builder *b, uint64_t id, struct bytes key)
{
	struct kv_record r;
	const enum err e = builder_get(b, key, &r);

	if (e != ERR_OK || r.lease != id)
		return e != ERR_OK ? e : ERR_DAMAGED;
	r.lease = 0;
	return builder_put(b, &r);
}

enum err builder_detach(struct builder *b, uint64_t id, uint64_t *keys)
{
	struct buf listed = { 0 };
	enum err e;

	do {
		buf_clear(&listed);
		e = builder_list(b, id, (struct range){ 0 }, &listed);
		for (struct reader r = reader_of(buf_bytes(&listed)); e == ERR_OK && r.left > 0; ++*keys)
			e = detach_built_key(b, id, wire_get_bytes(&r));
	} while (e == ERR_OK && listed.size > 0);
	buf_free(&listed);
	return e;
}

enum err builder_grant(struct builder *b, uint64_t id, uint64_t ttl_ms)
{
	/* The log time of the state is 0. To the leader, a lease that was written at index 0 would look like a revocation. */
	const struct lease_record lease = { .ttl_ms = ttl_ms,
		.until_ms = ttl_ms < KV_LONG_LEASE_MS ? 0 : ttl_ms,
		.written = 1,
		.flags = LEASE_PUBLIC };
	enum err e;

	if (id > KV_LEASE_ID_MAX)
		b->level = MAX(b->level, FEATURE_LEVEL_NEGATIVE_LEASES);
	buf_clear(&b->record);
	lease_record_put(&b->record, &lease);
	e = replace_built_row(b, TABLE_LEASES, key_of_built_row(b, lease_row(id)));
	b->leases += b->old.size == 0;
	return e;
}

static bool on_first_attachment(void *arg, struct bytes key, struct bytes record)
{
	struct row row = row_of_key(key);

	(void)record;
	*(uint64_t *)arg = row.kind == ROW_ATTACHED ? row.number : 0;
	return false;
}

enum err builder_next_missing_lease(struct builder *b, uint64_t *id)
{
	enum err e;

	do {
		struct bytes from =
		    key_of_built_row(b, (struct row){ .kind = ROW_ATTACHED, .number = *id + 1 });
		const bool was_last = *id == UINT64_MAX;

		*id = 0;
		if (was_last)
			return ERR_OK;
		if ((e = table_scan(b->table, TABLE_LEASES, from, on_first_attachment, id)) != ERR_OK ||
		    *id == 0)
			return e;
		e = builder_find_lease(b, *id);
	} while (e == ERR_OK);
	return e == ERR_NOT_FOUND ? ERR_OK : e;
}

/* --- the image --- */

static enum err set_built_setting(struct builder *b, const char *name, uint64_t value)
{
	buf_clear(&b->record);
	number_record_put(&b->record, &(struct number_record){ value });
	return replace_built_row(b, TABLE_SETTINGS, bytes_text(name));
}

enum err builder_finish(struct builder *b, struct kv_meta meta)
{
	enum err e = meta.compacted != 0 ? set_built_setting(b, SETTING_COMPACTED, meta.compacted) : ERR_OK;

	meta.level = MAX(meta.level, b->level);
	if (e != ERR_OK || (e = set_built_setting(b, SETTING_LEVEL, meta.level)) != ERR_OK)
		return e;
	meta.hash = b->hash;
	return (e = meta_store(b->table, &b->record, &meta)) != ERR_OK ? e : commit_built_rows(b);
}

static enum err scan_no_records(struct table *t, enum kv_table table, struct bytes from,
    bool (*visit)(void *arg, struct bytes key, struct bytes record), void *arg)
{
	(void)t, (void)table, (void)from, (void)visit, (void)arg;
	return ERR_OK;
}

enum err builder_write(struct builder *b, uint64_t cluster, uint64_t revision,
    void (*sink)(void *arg, struct bytes piece), void *arg)
{
	/* Nothing changes during the scan, so nothing is put aside. */
	static const struct table_ops empty_ops = { .scan = scan_no_records };
	struct table aside = { &empty_ops };
	struct image_scan *scan = NULL;
	struct kv *kv = NULL;
	enum err e;

	if ((e = builder_finish(b,
		 (struct kv_meta){ .applied_term = 1, .applied_index = revision, .revision = revision })) ==
		ERR_OK &&
	    (e = kv_open(&kv, b->table)) == ERR_OK)
		e = image_scan_begin(&scan, kv, &aside, cluster);
	for (bool more = true; e == ERR_OK && more;) {
		buf_clear(&b->record);
		e = image_scan_read(scan, IMAGE_FRAME_BYTES, &b->record, &more);
		if (e == ERR_OK && image_scan_differs(scan))
			e = ERR_DAMAGED;
		if (e == ERR_OK)
			sink(arg, buf_bytes(&b->record));
	}
	image_scan_end(scan);
	kv_close(kv);
	return e;
}
