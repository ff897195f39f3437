#include "worker/etcdfile/import_extras.h"

#include "worker/etcdfile/schema.h"
#include "worker/kv/image/image_frame.h"
#include "worker/kv/record.h"

struct extras_reading {
	struct importer *im;
	enum bucket bucket; /* that is being digested */
	struct kv_hash digest;
	bool is_final, is_current;
	struct image_frame_head head;
	struct buf record;
};

static void on_digested_row(void *arg, struct bytes key, struct bytes value)
{
	struct extras_reading *x = arg;

	(void)key;
	bucket_digest_add(&x->digest, x->bucket, value);
}

static void read_extras_head(struct extras_reading *x, struct reader *r)
{
	const uint8_t format = wire_get_u8(r);
	const uint64_t high = wire_get_u64(r), low = wire_get_u64(r);

	x->is_current = x->is_final && high == x->digest.high && low == x->digest.low;
	image_frame_head_get(r, &x->head);
	if (x->is_current && (format != EXTRAS_FORMAT || x->head.format > IMAGE_FORMAT_REVISION ||
				 x->head.level > FEATURE_LEVEL_MOST))
		work_fail(x->im->work, ERR_VERSION, "it was written by a later version of Holdfast; upgrade");
}

/* The value of a key stands only in etcd's bucket. */
static bool complete_extra_key(struct extras_reading *x, struct image_frame_record *m)
{
	struct kv_record plain;
	struct record r;

	if (record_get(m->record, &r) != ERR_OK || r.content_type.size > KV_CONTENT_TYPE_BYTES_MAX ||
	    builder_get(x->im->builder, m->key, &plain) != ERR_OK)
		return false;
	r.value = plain.value;
	buf_clear(&x->record);
	record_put(&x->record, &r);
	m->record = buf_bytes(&x->record);
	return true;
}

static bool take_extra_record(struct extras_reading *x, struct image_frame_record *m)
{
	if (m->table == TABLE_META || m->table > TABLE_LAST || m->key.size == 0 ||
	    m->key.size > KV_TABLE_KEY_BYTES_MAX || m->record.size == 0 ||
	    m->record.size > KV_LARGE_VALUE_BYTES_MAX)
		return false;
	return x->im->builder == NULL ||
	       ((m->table != TABLE_KEYS || complete_extra_key(x, m)) &&
		   work_ok(x->im->work, builder_set(x->im->builder, m->table, m->key, m->record)));
}

static void on_extras_row(void *arg, struct bytes key, struct bytes value)
{
	struct extras_reading *x = arg;
	struct reader r = reader_of(value);
	struct image_frame_record m;

	if (big_endian_of(key) == 0)
		read_extras_head(x, &r);
	while (x->is_current && x->im->work->error == ERR_OK && !reader_done(&r))
		if (!image_frame_record_get(&r, &m) || !take_extra_record(x, &m))
			work_fail(x->im->work, ERR_DAMAGED, "its holdfast bucket has a malformed record");
}

bool import_extras(struct importer *im, const struct bolt *db, bool is_final)
{
	struct extras_reading x = { .im = im, .is_final = is_final };

	for (x.bucket = 0; is_final && x.bucket < BUCKET_COUNT; x.bucket++)
		if (bucket_is_digested(x.bucket))
			bolt_walk(db, bucket_names[x.bucket], on_digested_row, &x);
	bolt_walk(db, bucket_names[BUCKET_HOLDFAST], on_extras_row, &x);
	buf_free(&x.record);
	im->cluster = x.head.cluster;
	if (!x.is_current || im->work->error != ERR_OK)
		return false;
	if (im->builder != NULL && (builder_hash(im->builder).high != x.head.hash_high ||
				       builder_hash(im->builder).low != x.head.hash_low))
		return work_fail(
		    im->work, ERR_DAMAGED, "its records do not match the state hash that Holdfast wrote");
	im->meta.applied_term = x.head.term;
	im->meta.applied_index = x.head.index;
	im->meta.time_ms = x.head.time_ms;
	im->meta.tokens = x.head.tokens;
	im->meta.level = x.head.level;
	return true;
}
