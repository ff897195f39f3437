#include "worker/etcdfile/import.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "worker/etcdfile/key_census.h"
#include "worker/etcdfile/import_extras.h"
#include "worker/etcdfile/import_users.h"
#include "worker/etcdfile/schema.h"
#include "worker/kv/values/value_frame.h"

/* Clients must be able to keep revisions in a double. */
#define REVISION_MAX (UINT64_C(1) << 52)
#define NEWEST_STORAGE "3.7"
#define SHOWN_KEY_BYTES 100
#define OVERSIZED_NOTED_MOST 100
#define TTL_S_LEAST 2

/* How the state stores a key. */
#define ROW_HEAD_BYTES 48 /* the numbers of a record, and Berkeley DB's own */
#define STUB_BYTES 32
#define APART_BYTES_LEAST 128
#define TREE_PAGE_BYTES 4096
#define KEY_IN_PAGE_BYTES_MOST 1000 /* a longer one gets pages of its own */

/* --- meta --- */

struct stored_meta {
	struct file_work *work;
	uint64_t index, compacted;
};

static bool is_known_storage(struct bytes version)
{
	return version.size > 3 && version.data[3] == '.' &&
	       bytes_compare(bytes_of(version.data, 3), bytes_text(NEWEST_STORAGE)) <= 0;
}

static void on_meta_row(void *arg, struct bytes key, struct bytes value)
{
	struct stored_meta *m = arg;

	if (bytes_equal(key, bytes_text("consistent_index")))
		m->index = big_endian_of(value);
	else if (bytes_equal(key, bytes_text(META_FINISHED)) || bytes_equal(key, bytes_text(META_SCHEDULED)))
		m->compacted = MAX(m->compacted, big_endian_of(value));
	else if (bytes_equal(key, bytes_text("storageVersion")) && !is_known_storage(value))
		work_fail(m->work, ERR_VERSION,
		    "it was written by etcd %.*s, but Holdfast supports etcd's files only up "
		    "to " NEWEST_STORAGE,
		    (int)MIN(value.size, 20), (const char *)value.data);
}

static bool read_stored_meta(const struct bolt *db, struct stored_meta *m)
{
	*m = (struct stored_meta){ .work = db->work };
	if (!bolt_has_bucket(db, bucket_names[BUCKET_KEY]) || !bolt_has_bucket(db, bucket_names[BUCKET_META]))
		return work_fail(
		    db->work, ERR_DAMAGED, "it is a bbolt database, but lacks etcd's key and meta buckets");
	return bolt_walk(db, bucket_names[BUCKET_META], on_meta_row, m);
}

bool import_consistent_index(const struct bolt *db, uint64_t *index)
{
	struct stored_meta m;
	const bool good = read_stored_meta(db, &m);

	*index = m.index;
	return good;
}

static void on_alarm_row(void *arg, struct bytes key, struct bytes value)
{
	struct importer *im = arg;
	Etcd__Alarm *alarm = message_unpack(im->work, &etcd__alarm__descriptor, key);

	(void)value;
	if (alarm != NULL)
		etcd_alarms_add(&im->alarms, alarm->member_id, alarm->alarm);
	message_free(alarm);
}

/* --- keys --- */

void import_begin_revision(struct importer *im, uint64_t revision)
{
	const struct window_revision done = { .number = im->open_revision,
		.changes = builder_begin_revision(im->builder, revision) };

	im->open_revision = revision;
	if (done.changes.size == 0)
		return;
	im->meta.revision = MAX(im->meta.revision, done.number);
	if (im->on_revision != NULL && done.number >= im->past_from)
		im->on_revision(im->arg, &done);
}

static void note_oversized(struct importer *im, const char *text)
{
	for (struct reader r = reader_of(buf_bytes(im->oversized)); r.left > 0;)
		if (bytes_equal(wire_get_bytes(&r), bytes_text(text)))
			return;
	if (im->oversized_count < OVERSIZED_NOTED_MOST) {
		wire_put_bytes(im->oversized, bytes_text(text));
		im->oversized_count++;
	}
}

bool import_check_sizes(struct importer *im, struct bytes key, size_t value_bytes)
{
	char *text;

	if (key.size == 0)
		return work_fail(im->work, ERR_DAMAGED, "it has an empty key");
	if (key.size <= KV_KEY_BYTES_MAX && value_bytes <= KV_LARGE_VALUE_BYTES_MAX)
		return true;
	text =
	    xasprintf("the key %.*s%s %s; start etcd again if it is stopped, delete it in etcd, and compact",
		(int)MIN(key.size, SHOWN_KEY_BYTES), (const char *)key.data,
		key.size > SHOWN_KEY_BYTES ? "..." : "",
		key.size > KV_KEY_BYTES_MAX ? "is longer than 4 KiB" : "has a value of more than 8 MiB");
	if (im->oversized != NULL)
		note_oversized(im, text);
	else
		work_fail(im->work, ERR_TOO_LARGE, "%s", text);
	free(text);
	return false;
}

/* Pages may be half empty, and the inner ones repeat keys. */
static size_t count_tree_row(size_t key_bytes, size_t value_bytes)
{
	const size_t in_page = key_bytes <= KEY_IN_PAGE_BYTES_MOST ? key_bytes : 0;
	const size_t leaf = 2 * (in_page + ROW_HEAD_BYTES + value_bytes);

	return leaf + leaf * in_page / (TREE_PAGE_BYTES / 2) +
	       (key_bytes > in_page ? howmany(key_bytes + ROW_HEAD_BYTES, TREE_PAGE_BYTES) * TREE_PAGE_BYTES
				    : 0);
}

uint32_t import_count_put(struct importer *im, size_t key_bytes, size_t value_bytes, bool is_leased)
{
	const bool is_apart = value_bytes >= APART_BYTES_LEAST;
	const size_t key = MIN(key_bytes, KV_KEY_BYTES_MAX);
	const size_t tree = count_tree_row(key, is_apart ? STUB_BYTES : value_bytes) +
			    (is_leased ? count_tree_row(key + sizeof(uint64_t), 0) : 0);

	im->disk_bytes += tree + (is_apart ? value_frame_bytes(key, value_bytes) : 0);
	return (uint32_t)tree;
}

static void import_change(struct importer *im, uint64_t revision, bool deletes, const Etcd__KeyValue *kv)
{
	const struct kv_record r = { .key = field_bytes(kv->key),
		.create = (uint64_t)kv->create_revision,
		.modify = (uint64_t)kv->mod_revision,
		.version = (uint64_t)kv->version,
		.value = field_bytes(kv->value),
		.lease = (uint64_t)kv->lease };

	if (!deletes && (r.modify != revision || r.create == 0 || r.create > r.modify || r.version == 0 ||
			    r.version > REVISION_MAX))
		work_fail(
		    im->work, ERR_DAMAGED, "its row for revision %" PRIu64 " has invalid numbers", revision);
	if (im->work->error != ERR_OK || (deletes && r.key.size > KV_KEY_BYTES_MAX) ||
	    !import_check_sizes(im, r.key, r.value.size) || im->builder == NULL)
		return;
	if (revision >= im->past_from && revision != im->open_revision)
		import_begin_revision(im, revision);
	work_ok(im->work, deletes ? builder_delete(im->builder, r.key) : builder_put(im->builder, &r));
}

/* A watch may begin at the compaction, but must then get all changes of that revision. Older versions of etcd drop its deletions,
 * which leaves gaps between the positions. Newer ones keep them without the deleted record, and the past cannot hold that. */
static void check_compaction_row(struct importer *im, uint64_t position, bool deletes, struct bytes key)
{
	struct kv_record deleted;

	if (position != im->compaction_rows++ ||
	    (deletes && (key.size > KV_KEY_BYTES_MAX || builder_get(im->builder, key, &deleted) != ERR_OK)))
		im->past_from = MAX(im->past_from, im->meta.compacted + 1);
}

static void on_key_row(void *arg, struct bytes key, struct bytes value)
{
	const bool deletes = key.size == REVISION_KEY_BYTES + 1 && key.data[REVISION_KEY_BYTES] == 't';
	const uint64_t revision = big_endian_of(key);
	struct importer *im = arg;
	Etcd__KeyValue *kv;

	if ((key.size != REVISION_KEY_BYTES && !deletes) || key.data[8] != '_')
		work_fail(im->work, ERR_DAMAGED,
		    "a row after revision %" PRIu64 " has no revision as its key", im->meta.revision);
	im->meta.revision = MAX(im->meta.revision, revision);
	/* An empty row only raises the revision. */
	if (value.size == 0 || (kv = message_unpack(im->work, &etcd__key_value__descriptor, value)) == NULL)
		return;
	if (im->census != NULL)
		key_census_add_row(im->census, kv, deletes, revision <= im->meta.compacted,
		    deletes ? 0 : import_count_put(im, kv->key.len, kv->value.len, kv->lease != 0));
	if (im->builder != NULL && im->work->error == ERR_OK && revision == im->meta.compacted)
		check_compaction_row(
		    im, big_endian_of(bytes_of(key.data + 9, 8)), deletes, field_bytes(kv->key));
	import_change(im, revision, deletes, kv);
	message_free(kv);
}

bool import_each_key(struct importer *im, uint64_t lease, struct range range,
    bool (*visit)(struct importer *im, const void *arg, struct bytes key), const void *arg)
{
	struct buf keys = { 0 }, next = { 0 };
	bool all = true;

	/* No key is longer, and a table takes no longer one. */
	range.from.size = MIN(range.from.size, KV_KEY_BYTES_MAX + 1);
	while (all && work_ok(im->work, builder_list(im->builder, lease, range, &keys)) && keys.size > 0) {
		struct bytes key = { NULL, 0 };

		for (struct reader r = reader_of(buf_bytes(&keys)); all && r.left > 0;)
			all = visit(im, arg, key = wire_get_bytes(&r));
		buf_clear(&next);
		buf_append(&next, key);
		buf_extend(&next, 1);
		range.from = buf_bytes(&next);
		buf_clear(&keys);
	}
	buf_free(&keys);
	buf_free(&next);
	return all && im->work->error == ERR_OK;
}

/* --- leases --- */

bool import_lease(struct importer *im, int64_t id, int64_t ttl_s)
{
	if (id == 0 || ttl_s > (int64_t)(KV_GRANT_TTL_MS_MAX / 1000))
		return work_fail(
		    im->work, ERR_DAMAGED, "its lease %" PRId64 " has an invalid id or time to live", id);
	im->disk_bytes += count_tree_row(sizeof(id), STUB_BYTES);
	return im->builder == NULL || work_ok(im->work, builder_grant(im->builder, (uint64_t)id,
							    (uint64_t)MAX(ttl_s, TTL_S_LEAST) * 1000));
}

static void on_lease_row(void *arg, struct bytes key, struct bytes value)
{
	struct importer *im = arg;
	Etcd__StoredLease *lease = message_unpack(im->work, &etcd__stored_lease__descriptor, value);

	(void)key;
	if (lease != NULL)
		import_lease(im, lease->id, lease->ttl);
	message_free(lease);
}

static bool detach_orphans(struct importer *im)
{
	uint64_t lease = 0;

	while (work_ok(im->work, builder_next_missing_lease(im->builder, &lease)) && lease != 0)
		work_ok(im->work, builder_detach(im->builder, lease, &im->orphans));
	return im->work->error == ERR_OK;
}

/* --- all of it --- */

bool import_database(struct importer *im, const struct bolt *db, bool is_final)
{
	struct stored_meta stored;

	if (!read_stored_meta(db, &stored))
		return false;
	im->meta = (struct kv_meta){
		.applied_term = 1, .revision = MAX(stored.compacted, 1), .compacted = stored.compacted
	};
	im->index = stored.index;
	/* Holdfast's files lack the deletions of the compaction's revision, and their positions do not show it. */
	im->past_from = MAX(stored.compacted + bolt_has_bucket(db, bucket_names[BUCKET_HOLDFAST]), 2);
	if (!import_users(im, db) || !bolt_walk(db, bucket_names[BUCKET_ALARM], on_alarm_row, im) ||
	    !bolt_walk(db, bucket_names[BUCKET_KEY], on_key_row, im) ||
	    !bolt_walk(db, bucket_names[BUCKET_LEASE], on_lease_row, im))
		return false;
	if (im->builder != NULL)
		import_begin_revision(im, 0);
	if (im->census != NULL) {
		im->digest.revision = im->meta.revision;
		im->compacted_digest.revision = im->meta.compacted;
		im->disk_bytes -= key_census_finish(im->census, &im->digest.sum, &im->compacted_digest.sum);
	}
	if (bolt_has_bucket(db, bucket_names[BUCKET_HOLDFAST]))
		im->extras = import_extras(im, db, is_final) ? EXTRAS_TAKEN : EXTRAS_OUTDATED;
	if (MAX(im->meta.revision, MAX(im->meta.applied_index, im->meta.applied_term)) > REVISION_MAX)
		return work_fail(im->work, ERR_TOO_LARGE, "its revision is above 2^52, the limit");
	return im->work->error == ERR_OK && (im->builder == NULL || detach_orphans(im));
}

uint64_t import_digest_keys(struct importer *im)
{
	uint64_t sum = im->digest.sum, unused;

	if (im->meta.revision != im->digest.revision)
		key_census_finish(im->census, &sum, &unused);
	return sum;
}

bool import_finish(struct importer *im)
{
	im->meta.applied_index = MAX(im->meta.applied_index, im->meta.revision);
	return (im->extras == EXTRAS_TAKEN ||
		   import_write_users(im, principals_enforced(im->principals) != 0)) &&
	       work_ok(im->work, builder_finish(im->builder, im->meta));
}

void import_fini(struct importer *im)
{
	principals_free(im->principals);
	key_census_free(im->census);
	etcd_alarms_fini(&im->alarms);
	buf_free(&im->doubt);
	buf_free(&im->settled);
}
