#include "worker/kv/meta.h"

static const char meta_key[] = "applied";
static const char wall_time_key[] = "time";
static const char aged_key[] = "aged";

enum err meta_load(struct table *t, struct buf *scratch, struct kv_meta *meta)
{
	enum err e;

	buf_clear(scratch);
	e = table_get(t, TABLE_META, bytes_text(meta_key), scratch);
	if (e == ERR_NOT_FOUND)
		return ERR_OK;
	return e == ERR_OK ? meta_record_get(buf_bytes(scratch), meta) : e;
}

enum err meta_store(struct table *t, struct buf *scratch, const struct kv_meta *meta)
{
	buf_clear(scratch);
	meta_record_put(scratch, meta);
	return table_put(t, TABLE_META, bytes_text(meta_key), buf_bytes(scratch));
}

/* The level is the one before the entry. So the entry that raises it sets the revision to its index, on all nodes alike,
 * and the first entry of a new cluster sets it to 1. */
uint64_t meta_next_revision(const struct kv_meta *meta, bool changes_key)
{
	if (meta->level < FEATURE_LEVEL_REVISIONS)
		return meta->applied_index + 1;
	return meta->revision + changes_key;
}

static enum err load_meta_number(struct table *t, struct buf *scratch, const char *key, uint64_t *out)
{
	struct number_record record = { 0 };
	enum err e;

	buf_clear(scratch);
	if ((e = table_get(t, TABLE_META, bytes_text(key), scratch)) == ERR_OK)
		e = number_record_get(buf_bytes(scratch), &record);
	*out = record.value;
	return e == ERR_NOT_FOUND ? ERR_OK : e;
}

static enum err store_meta_number(struct table *t, struct buf *scratch, const char *key, uint64_t number)
{
	buf_clear(scratch);
	number_record_put(scratch, &(struct number_record){ number });
	return table_put(t, TABLE_META, bytes_text(key), buf_bytes(scratch));
}

enum err wall_time_load(struct table *t, struct buf *scratch, uint64_t *wall_ms)
{
	return load_meta_number(t, scratch, wall_time_key, wall_ms);
}

enum err wall_time_store(struct table *t, struct buf *scratch, uint64_t wall_ms)
{
	return store_meta_number(t, scratch, wall_time_key, wall_ms);
}

enum err aged_floor_load(struct table *t, struct buf *scratch, uint64_t *revision)
{
	return load_meta_number(t, scratch, aged_key, revision);
}

enum err aged_floor_store(struct table *t, struct buf *scratch, uint64_t revision)
{
	return store_meta_number(t, scratch, aged_key, revision);
}

enum err mark_load(
    struct table *t, struct buf *scratch, const char *key, struct mark_record *mark, bool *there)
{
	enum err e;

	buf_clear(scratch);
	e = table_get(t, TABLE_META, bytes_text(key), scratch);
	*there = e == ERR_OK;
	if (e == ERR_NOT_FOUND)
		return ERR_OK;
	return e == ERR_OK ? mark_record_get(buf_bytes(scratch), mark) : e;
}

enum err mark_store(struct table *t, struct buf *scratch, const char *key, uint64_t index, struct bytes text)
{
	buf_clear(scratch);
	mark_record_put(scratch, &(struct mark_record){ index, text });
	return table_put(t, TABLE_META, bytes_text(key), buf_bytes(scratch));
}

enum err mark_remove(struct table *t, const char *key)
{
	return table_remove(t, TABLE_META, bytes_text(key));
}
