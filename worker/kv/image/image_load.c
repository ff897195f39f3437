#include <inttypes.h>
#include <stdlib.h>

#include "common/crc.h"
#include "worker/kv/hash.h"
#include "worker/kv/image/image_frame.h"
#include "worker/kv/settings.h"
#include "worker/kv/meta.h"
#include "worker/kv/tokens.h"
#include "worker/kv/values/values.h"

#define COMMIT_BYTES (1024 * 1024)

struct image_load {
	struct table *table;
	struct values values; /* of that table, from the head on */
	unsigned level_most;
	bool has_head, has_end;
	struct image_head head;
	uint64_t frames, records, bytes, tokens;
	uint32_t crc; /* of the last frame */
	struct kv_hash hash;
	enum kv_table last_table; /* TABLE_META: no record came yet */
	struct buf last_key;
	size_t uncommitted; /* bytes */
	char *why; /* NULL: nothing is wrong so far */
};

struct image_load *image_load_begin(struct table *t, unsigned level_most)
{
	struct image_load *l = xcalloc(1, sizeof(*l));

	l->table = t;
	l->level_most = level_most;
	return l;
}

void image_load_free(struct image_load *l)
{
	if (l == NULL)
		return;
	values_fini(&l->values);
	buf_free(&l->last_key);
	free(l->why);
	free(l);
}

const char *image_load_why(const struct image_load *l)
{
	return l->why == NULL ? "" : l->why;
}

bool image_load_head(const struct image_load *l, struct image_head *out)
{
	*out = l->head;
	return l->has_head;
}

static enum err refuse_frames(struct image_load *l, enum err e, const char *reason)
{
	free(l->why);
	l->why = xasprintf("frame %" PRIu64 ": %s", l->frames, reason);
	return e;
}

static enum err report_image_damage(struct image_load *l, const char *reason)
{
	return refuse_frames(l, ERR_DAMAGED, reason);
}

static enum err refuse_image_level(struct image_load *l, unsigned level)
{
	char *reason =
	    xasprintf("the state is of feature level %u, and this version knows no level above %u: "
		      "upgrade",
		level, l->level_most);
	enum err e = refuse_frames(l, ERR_VERSION, reason);

	free(reason);
	return e;
}

static bool is_size(uint32_t size)
{
	return size > 0 && size <= IMAGE_PAYLOAD_BYTES_MAX;
}

size_t image_frames_whole(struct bytes b)
{
	size_t at = 0;

	while (b.size - at >= IMAGE_FRAME_HEAD_BYTES) {
		uint32_t size = wire_load_u32(b.data + at);

		if (!is_size(size))
			return b.size;
		if (b.size - at - IMAGE_FRAME_HEAD_BYTES < size)
			break;
		at += IMAGE_FRAME_HEAD_BYTES + size;
	}
	return at;
}

static enum err open_image_values(struct image_load *l)
{
	enum err e = values_open(&l->values, l->table);

	if (l->head.level >= FEATURE_LEVEL_VALUE_FILES)
		values_keep_apart(&l->values);
	return e;
}

static enum err load_head(struct image_load *l, struct reader *r)
{
	struct image_frame_head h;
	bool whole = image_frame_head_get(r, &h);

	/* First of all, because the head of a later format may have any length. */
	if (h.format > IMAGE_FORMAT_REVISION)
		return refuse_frames(l, ERR_VERSION, "the format is unknown: upgrade Holdfast");
	if (!whole)
		return report_image_damage(l, "the header is truncated");
	if (!reader_done(r))
		return report_image_damage(l, "the header is too long");
	if (h.level > l->level_most)
		return refuse_image_level(l, h.level);
	if (h.format != image_format_of(h.level))
		return report_image_damage(l, "its format does not match its feature level");
	if (h.format < IMAGE_FORMAT_REVISION)
		h.revision = h.index;
	else if (h.revision == 0 || h.revision > h.index)
		return report_image_damage(l, "its revision is invalid");
	l->head = (struct image_head){ h.term, h.index, h.time_ms, h.tokens, h.cluster,
		{ .high = h.hash_high, .low = h.hash_low }, h.level, h.revision };
	l->has_head = true;
	return l->table == NULL ? ERR_OK : open_image_values(l);
}

/* Keys must rise: a repeated record would count twice in the hash. TABLE_META is never part of an image. */
static bool is_in_order(const struct image_load *l, enum kv_table table, struct bytes key)
{
	if (table != l->last_table)
		return table > l->last_table && table <= TABLE_LAST;
	return table != TABLE_META && bytes_compare(key, buf_bytes(&l->last_key)) > 0;
}

static enum err load_record(struct image_load *l, const struct image_frame_record *m)
{
	enum kv_table table = (enum kv_table)m->table;
	struct bytes row = m->record;
	enum err e;

	if (m->key.size > KV_TABLE_KEY_BYTES_MAX || m->record.size == 0)
		return report_image_damage(l, "a record has an invalid size");
	if (table == TABLE_KEYS && row_is_stub(row))
		return report_image_damage(l, "a record lacks its value");
	if (!is_in_order(l, table, m->key))
		return report_image_damage(l, "records are not sorted by table and key");
	l->last_table = table;
	buf_clear(&l->last_key);
	buf_append(&l->last_key, m->key);
	l->records++;
	l->bytes += m->key.size + m->record.size;
	l->uncommitted += m->key.size + m->record.size;
	l->tokens += table == TABLE_TOKENS && tokens_counts(m->key);
	if (table == TABLE_KEYS && (e = values_store(&l->values, m->key, &row)) != ERR_OK)
		return e;
	hash_add(&l->hash, table, m->key, row);
	return l->table == NULL ? ERR_OK : table_put(l->table, table, m->key, row);
}

static enum err load_records(struct image_load *l, struct reader *r)
{
	enum err e = ERR_OK;

	while (e == ERR_OK && r->left > 0) {
		struct image_frame_record m;

		if (!image_frame_record_get(r, &m))
			return report_image_damage(l, "a record is truncated");
		e = load_record(l, &m);
	}
	/* The values need no sync yet: after a crash, nobody opens this table. */
	if (e == ERR_OK && l->table != NULL && l->uncommitted >= COMMIT_BYTES) {
		l->uncommitted = 0;
		e = table_commit(l->table);
	}
	return e;
}

static enum err load_end(struct image_load *l, struct reader *r)
{
	struct image_frame_end end;

	image_frame_end_get(r, &end);
	if (!reader_done(r))
		return report_image_damage(l, "the end marker has the wrong length");
	if (end.records != l->records || end.bytes != l->bytes || l->head.tokens != l->tokens)
		return report_image_damage(l, "the number of records differs from the declared count");
	l->has_end = true;
	return ERR_OK;
}

static enum err load_payload(struct image_load *l, struct bytes payload)
{
	struct reader r = reader_of(payload);
	uint8_t mark = wire_get_u8(&r);

	if (l->has_end)
		return report_image_damage(l, "it comes after the end marker");
	if (l->has_head != (mark != IMAGE_HEAD))
		return report_image_damage(
		    l, l->has_head ? "it is a second header" : "the header is missing");
	switch ((enum image_frame_mark)mark) {
	case IMAGE_HEAD:
		return load_head(l, &r);
	case IMAGE_RECORD:
		return load_records(l, &r);
	case IMAGE_END:
		return load_end(l, &r);
	}
	return report_image_damage(l, "its kind is unknown");
}

/* Loads the first frame of `r`. */
static enum err load_frame(struct image_load *l, struct reader *r)
{
	uint32_t size = wire_get_u32(r), crc = wire_get_u32(r);
	struct bytes payload = wire_get_raw(r, is_size(size) ? size : 0);

	l->frames++;
	if (r->bad || payload.size == 0)
		return report_image_damage(l, "it is truncated, or is not a frame");
	l->crc = crc32c(l->crc, payload);
	if (l->crc != crc)
		return report_image_damage(l, "its checksum is wrong, or a frame before it is missing");
	return load_payload(l, payload);
}

enum err image_load_frames(struct image_load *l, struct bytes frames)
{
	struct reader r = reader_of(frames);
	enum err e = ERR_OK;

	while (e == ERR_OK && r.left > 0)
		e = load_frame(l, &r);
	return e;
}

/* Writes the records of TABLE_META that kv_open() expects in a state from an image. */
static enum err write_image_meta(struct values *v, struct buf *scratch, const struct kv_meta *meta)
{
	const struct bytes nothing = { NULL, 0 };
	struct table *t = v->table;
	enum err e;

	if ((e = meta_store(t, scratch, meta)) == ERR_OK &&
	    (e = mark_store(t, scratch, MARK_COPY, meta->applied_index, nothing)) == ERR_OK)
		e = values_commit(v);
	return e;
}

enum err image_load_end(struct image_load *l)
{
	struct kv_meta meta = {
		.applied_term = l->head.term,
		.applied_index = l->head.index,
		.time_ms = l->head.time_ms,
		.tokens = l->head.tokens,
		.hash = l->hash,
		.level = l->head.level,
		.revision = l->head.revision,
	};
	struct buf scratch = { 0 };
	uint64_t level;
	enum err e;

	if (!l->has_end)
		return report_image_damage(l, "the end marker is missing");
	if (!hash_equal(l->hash, l->head.hash))
		return report_image_damage(l, "the hash differs from the one in its header");
	if (l->table == NULL)
		return ERR_OK;
	e = setting_read(l->table, &scratch, SETTING_LEVEL, &level);
	if (e == ERR_DAMAGED || e == ERR_VERSION)
		e = report_image_damage(l, "the feature level cannot be read");
	else if (e == ERR_OK && level != l->head.level)
		e = report_image_damage(l, "its feature level differs from the one in its header");
	if (e == ERR_OK)
		e = write_image_meta(&l->values, &scratch, &meta);
	buf_free(&scratch);
	return e;
}
