#include "worker/etcdfile/export.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

#include "worker/etcdfile/bolt_writer.h"
#include "worker/etcdfile/schema.h"
#include "worker/kv/access/users.h"
#include "worker/kv/hash.h"
#include "worker/kv/image/image_frame.h"
#include "worker/kv/lease/rows.h"
#include "worker/kv/record.h"

#define EXTRAS_ROW_BYTES ((size_t)256 * 1024)

struct exporter {
	struct file_work *work;
	struct spool spool;
	struct bolt_writer *bolt;
	struct image_frame_head head;
	bool has_ended; /* the image has; further records bring late values */
	struct kv_hash digest;
	struct kv_hash late, supplied; /* of the late values, at their first reading and at their second */
	struct principals *principals;
	bool has_root; /* etcd's user of that name, as an admin */
	uint64_t keys, extras_rows;
	struct buf leases; /* the ids that etcd gets, as a sorted array */
	struct buf leased; /* for each key with a lease: a struct leased_key, and its record for the extras */
	struct buf extras, scratch;
};

/* An image has the keys before the leases. This is what it takes to cut the lease off a key's row afterwards. */
struct leased_key {
	uint64_t lease;
	size_t row;
	uint32_t bare_bytes; /* of the row without the lease */
	bool is_in_extras;
	struct kv_hash share, bare_share; /* in the digest */
};

struct exporter *exporter_new(struct file_work *w, const char *directory, uint64_t reserve)
{
	struct exporter *x = xmalloc(sizeof(*x));

	*x = (struct exporter){
		.work = w, .spool = spool_of(directory, reserve), .principals = principals_new()
	};
	x->bolt = bolt_writer_new(w, &x->spool, bucket_names);
	return x;
}

void exporter_free(struct exporter *x)
{
	if (x == NULL)
		return;
	bolt_writer_free(x->bolt);
	spool_fini(&x->spool);
	principals_free(x->principals);
	buf_free(&x->leases);
	buf_free(&x->leased);
	buf_free(&x->extras);
	buf_free(&x->scratch);
	free(x);
}

static void export_row(struct exporter *x, enum bucket bucket, struct bytes key, struct bytes value)
{
	bucket_digest_add(&x->digest, bucket, value);
	bolt_writer_add(x->bolt, bucket, key, value);
}

#define BIG_ENDIAN_BYTES(number) bytes_of(&(uint64_t){ htobe64(number) }, sizeof(uint64_t))

static struct bytes make_revision_key(uint8_t room[REVISION_KEY_BYTES], uint64_t revision, uint64_t position)
{
	memcpy(room, BIG_ENDIAN_BYTES(revision).data, 8);
	room[8] = '_';
	memcpy(room + 9, BIG_ENDIAN_BYTES(position).data, 8);
	return bytes_of(room, REVISION_KEY_BYTES);
}

static void flush_extras(struct exporter *x, uint64_t row)
{
	export_row(x, BUCKET_HOLDFAST, BIG_ENDIAN_BYTES(row), buf_bytes(&x->extras));
	buf_clear(&x->extras);
}

static void export_extra(struct exporter *x, const struct image_frame_record *m)
{
	if (x->extras.size >= EXTRAS_ROW_BYTES)
		flush_extras(x, ++x->extras_rows);
	image_frame_record_put(&x->extras, m);
}

/* --- keys and leases --- */

static int compare_exported_leases(const void *a, const void *b)
{
	const uint64_t *x = a, *y = b;

	return (*x > *y) - (*x < *y);
}

static bool is_lease_exported(const struct exporter *x, uint64_t id)
{
	return x->leases.size > 0 && bsearch(&id, x->leases.data, x->leases.size / sizeof(id), sizeof(id),
					 compare_exported_leases) != NULL;
}

/* The lease is the last field, so the first *bare_bytes are the same key without one. */
static struct bytes pack_exported_key(
    struct exporter *x, struct bytes key, const struct record *r, uint32_t *bare_bytes)
{
	Etcd__KeyValue kv = ETCD__KEY_VALUE__INIT;

	kv.key = field_of(key);
	kv.value = field_of(r->value);
	kv.create_revision = (int64_t)r->create;
	kv.mod_revision = (int64_t)r->modify;
	kv.version = (int64_t)r->version;
	*bare_bytes = (uint32_t)protobuf_c_message_get_packed_size(&kv.base);
	kv.lease = (int64_t)r->lease;
	return message_pack(&kv.base, &x->scratch);
}

static void supply_exported_key(struct exporter *x, const struct image_frame_record *m)
{
	uint32_t bare_bytes;
	struct bytes value;
	struct record r;

	if (!work_ok(x->work, record_get(m->record, &r)))
		return;
	value = pack_exported_key(x, m->key, &r, &bare_bytes);
	bucket_digest_add(&x->supplied, BUCKET_KEY, value);
	if (!is_lease_exported(x, r.lease))
		value.size = bare_bytes;
	bolt_writer_supply(x->bolt, value);
}

static void export_key(struct exporter *x, struct image_frame_record m)
{
	uint8_t room[REVISION_KEY_BYTES];
	struct leased_key k = { .row = bolt_writer_next_row(x->bolt) };
	struct bytes key, value;
	struct record r;

	if (!work_ok(x->work, record_get(m.record, &r)))
		return;
	key = make_revision_key(room, r.modify, x->keys++);
	value = pack_exported_key(x, m.key, &r, &k.bare_bytes);
	if (x->spool.is_full) {
		bucket_digest_add(&x->late, BUCKET_KEY, value);
		bolt_writer_add_late(x->bolt, BUCKET_KEY, key, value.size, m.key);
	} else {
		bolt_writer_add(x->bolt, BUCKET_KEY, key, value);
	}
	bucket_digest_add(r.lease != 0 ? &k.share : &x->digest, BUCKET_KEY, value);
	if ((k.lease = r.lease) != 0)
		bucket_digest_add(&k.bare_share, BUCKET_KEY, bytes_of(value.data, k.bare_bytes));
	r.value.size = 0;
	buf_clear(&x->scratch);
	record_put(&x->scratch, &r);
	m.record = buf_bytes(&x->scratch);
	k.is_in_extras =
	    r.content_type.size > 0 || r.flags != 0 || r.lock_index != 0 || r.expires || r.byline.size > 0;
	if (k.is_in_extras)
		export_extra(x, &m);
	if (k.lease != 0) {
		buf_append(&x->leased, bytes_of(&k, sizeof(k)));
		image_frame_record_put(&x->leased, &m);
	}
}

/* No key may name a lease that etcd lacks: a put with ignore_lease would make all members panic, also at each restart. */
static void settle_leased_keys(struct exporter *x)
{
	for (struct reader r = reader_of(buf_bytes(&x->leased)); r.left > 0;) {
		struct image_frame_record m;
		const struct bytes head = wire_get_raw(&r, sizeof(struct leased_key));
		struct leased_key k;

		assert(head.data != NULL);
		memcpy(&k, head.data, sizeof(k));
		image_frame_record_get(&r, &m);
		if (!is_lease_exported(x, k.lease)) {
			bolt_writer_shorten(x->bolt, k.row, k.bare_bytes);
			k.share = k.bare_share;
			if (!k.is_in_extras)
				export_extra(x, &m);
		}
		hash_add_share(&x->digest, k.share);
	}
	buf_free(&x->leased);
}

/* etcd would delete the keys of a lease that they are to outlive. Without the lease it keeps them. */
static void export_lease(struct exporter *x, uint64_t id, struct bytes record)
{
	Etcd__StoredLease stored = ETCD__STORED_LEASE__INIT;
	struct lease_record lease;

	if (!work_ok(x->work, lease_record_get(record, &lease)) || (lease.flags & LEASE_DETACHES) != 0)
		return;
	buf_append(&x->leases, bytes_of(&id, sizeof(id)));
	stored.id = (int64_t)id;
	stored.ttl = (lease.flags & LEASE_ENDED) != 0 ? 1 : (int64_t)howmany(lease.ttl_ms, 1000);
	export_row(x, BUCKET_LEASE, BIG_ENDIAN_BYTES(id), message_pack(&stored.base, &x->scratch));
}

/* --- users and roles --- */

static int compare_permissions(const void *a, const void *b)
{
	const struct kv_grant *x = a, *y = b;
	const int order = bytes_compare(x->prefix, y->prefix);

	return order != 0 ? order : (x->prefix.data > y->prefix.data) - (x->prefix.data < y->prefix.data);
}

/* etcd searches the permissions by their keys. Messages that follow each other read as one. */
static void export_role(struct exporter *x, struct bytes name, struct bytes grants)
{
	Etcd__StoredRole role = ETCD__STORED_ROLE__INIT;
	Etcd__Permission one = ETCD__PERMISSION__INIT, *list = &one;
	struct buf sorted = { 0 }, room = { 0 }, value = { 0 };
	struct kv_grant g;

	for (struct reader r = reader_of(grants); kv_grant_get(&r, &g);)
		if (g.realm == REALM_KEYS)
			buf_append(&sorted, bytes_of(&g, sizeof(g)));
	if (sorted.size > 0)
		qsort(sorted.data, sorted.size / sizeof(g), sizeof(g), compare_permissions);
	role.name = field_of(name);
	message_pack(&role.base, &value);
	role = (Etcd__StoredRole){ .base = role.base, .n_permissions = 1, .permissions = &list };
	for (size_t i = 0; i < sorted.size / sizeof(g); i++) {
		g = kv_grant_with_end(((struct kv_grant *)sorted.data)[i], &room);
		one = (Etcd__Permission){ one.base, g.rights - 1, field_of(g.prefix), field_of(g.end) };
		buf_append(&value, message_pack(&role.base, &x->scratch));
	}
	export_row(x, BUCKET_ROLES, name, buf_bytes(&value));
	buf_free(&sorted);
	buf_free(&room);
	buf_free(&value);
}

static void export_user(struct exporter *x, const struct kv_principal *p)
{
	Etcd__StoredUser user = ETCD__STORED_USER__INIT;
	Etcd__UserOptions options = ETCD__USER_OPTIONS__INIT;
	struct buf roles = { 0 }, own = { 0 };

	if (users_name_own_role(x->principals, p, &own))
		export_role(x, buf_bytes(&own), p->grants);
	users_put_shown_roles(x->principals, p, &roles);
	x->has_root |= bytes_equal(p->name, bytes_text(KV_ROOT)) && kv_roles_have(buf_bytes(&roles), p->name);
	user.roles = xcalloc(roles.size + 1, sizeof(*user.roles));
	for (struct reader r = reader_of(buf_bytes(&roles)); r.left > 0 && !r.bad;)
		user.roles[user.n_roles++] = field_of(wire_get_bytes(&r));
	user.name = field_of(p->name);
	user.password = field_of(p->password);
	options.no_password = (p->traits & TRAIT_NO_PASSWORD) != 0;
	user.options = &options;
	export_row(x, BUCKET_USERS, p->name, message_pack(&user.base, &x->scratch));
	free(user.roles);
	buf_free(&roles);
	buf_free(&own);
}

/* The roles come first. A principal that has only a token stays out, or a certificate with its name would get its rights. */
static void export_access(struct exporter *x, const struct image_frame_record *m)
{
	const bool is_role = bytes_begins(m->key, bytes_text(ACCESS_ROLE_PREFIX));
	struct kv_principal p;

	if (!kv_user_name_is_valid(m->key) &&
	    (!work_ok(x->work, principals_set(x->principals, m->key, m->record)) || !is_role))
		return;
	if (!work_ok(x->work, principal_record_get(m->record, &p)))
		return;
	if (is_role)
		export_role(x, p.name, p.grants);
	else if ((p.traits & TRAIT_ETCD_USER) != 0 || p.password.size > 0 ||
		 bytes_equal(p.certificate, p.name))
		export_user(x, &p);
}

/* --- the image --- */

static void export_record(struct exporter *x, const struct image_frame_record *m)
{
	if (x->has_ended) {
		supply_exported_key(x, m);
		return;
	}
	if (m->table == TABLE_KEYS) {
		export_key(x, *m);
		return;
	}
	/* These follow from etcd's keys. They come after all leases. */
	if (m->table == TABLE_LEASES && row_of_key(m->key).kind == ROW_ATTACHED &&
	    is_lease_exported(x, row_of_key(m->key).number))
		return;
	export_extra(x, m);
	if (m->table == TABLE_ACCESS)
		export_access(x, m);
	else if (m->table == TABLE_LEASES && row_of_key(m->key).kind == ROW_LEASE)
		export_lease(x, row_of_key(m->key).number, m->record);
}

/* etcdutl takes the revision from the last row of the keys, to show it and to bump it, but no living key may be that new. So that row
 * is the deletion of the empty key, which no request can name and no watch covers. */
static void export_revision(struct exporter *x, uint64_t revision)
{
	uint8_t room[REVISION_KEY_BYTES + 1] = { [REVISION_KEY_BYTES] = 't' };

	export_row(x, BUCKET_META, bytes_text(META_FINISHED), make_revision_key(room, revision, 0));
	export_row(x, BUCKET_META, bytes_text(META_SCHEDULED), make_revision_key(room, revision, 0));
	make_revision_key(room, revision, x->keys);
	export_row(x, BUCKET_KEY, bytes_of(room, sizeof(room)), bytes_text(""));
}

static void finish_export(struct exporter *x)
{
	const uint8_t enabled = principals_enforced(x->principals) != 0;

	settle_leased_keys(x);
	export_revision(x, x->head.format < IMAGE_FORMAT_REVISION ? x->head.index : x->head.revision);
	/* etcdutl 3.6 shows it in `snapshot status`. Earlier versions do not read it. */
	export_row(x, BUCKET_META, bytes_text("storageVersion"), bytes_text("3.6.0"));
	export_row(x, BUCKET_AUTH, bytes_text(AUTH_ENABLED), bytes_of(&enabled, 1));
	export_row(
	    x, BUCKET_AUTH, bytes_text(AUTH_REVISION), BIG_ENDIAN_BYTES(principals_revision(x->principals)));
	flush_extras(x, ++x->extras_rows);
	wire_put_u8(&x->extras, EXTRAS_FORMAT);
	wire_put_u64(&x->extras, x->digest.high);
	wire_put_u64(&x->extras, x->digest.low);
	image_frame_head_put(&x->extras, &x->head);
	flush_extras(x, 0);
}

bool exporter_put(struct exporter *x, struct bytes frames, struct buf *again)
{
	const bool had_ended = x->has_ended;

	for (struct reader all = reader_of(frames); all.left > 0 && !all.bad;) {
		const uint32_t size = wire_get_u32(&all);
		struct reader r = reader_of(wire_get_raw(&all, sizeof(uint32_t) + size));
		struct image_frame_record m;
		uint8_t mark;

		wire_get_u32(&r); /* the CRC */
		mark = wire_get_u8(&r);
		if (mark == IMAGE_HEAD)
			image_frame_head_get(&r, &x->head);
		while (mark == IMAGE_RECORD && r.left > 0 && image_frame_record_get(&r, &m))
			export_record(x, &m);
		if (mark == IMAGE_END) {
			finish_export(x);
			bolt_writer_plan(x->bolt, again);
			x->has_ended = true;
		}
		assert(!r.bad);
	}
	return x->has_ended && !had_ended;
}

bool exporter_lacks_root(const struct exporter *x)
{
	return principals_enforced(x->principals) != 0 && !x->has_root;
}

bool exporter_waits(const struct exporter *x)
{
	return !x->has_ended || bolt_writer_waits(x->bolt);
}

bool exporter_read(struct exporter *x, size_t bytes, struct buf *out)
{
	const bool more = bolt_writer_read(x->bolt, bytes, out);

	if (!more && !hash_equal(x->late, x->supplied))
		work_fail(x->work, ERR_DAMAGED, "a value has changed since it was first read");
	return more;
}
