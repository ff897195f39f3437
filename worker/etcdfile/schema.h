#ifndef WORKER_ETCDFILE_SCHEMA_H
#define WORKER_ETCDFILE_SCHEMA_H

#include <endian.h>
#include <string.h>

#include "worker/kv/hash.h"

/* The buckets of etcd's database, in the order of their names. Their numbers are big endian. */
enum bucket {
	BUCKET_ALARM, /* the key is an Alarm */
	BUCKET_AUTH, /* authEnabled, authRevision */
	BUCKET_ROLES,
	BUCKET_USERS,
	BUCKET_HOLDFAST, /* what etcd has no place for: see below */
	BUCKET_KEY, /* by revision, "_", position in it, and "t" for a deletion: a KeyValue */
	BUCKET_LEASE,
	BUCKET_META,
	BUCKET_COUNT
};
extern const char *const bucket_names[BUCKET_COUNT + 1];

#define REVISION_KEY_BYTES 17
#define AUTH_ENABLED "authEnabled"
#define AUTH_REVISION "authRevision"
#define META_FINISHED "finishedCompactRev"
#define META_SCHEDULED "scheduledCompactRev"

/*
 * The rows of BUCKET_HOLDFAST are numbered. The first has EXTRAS_FORMAT (u8), the digest (two u64), and the head of the image
 * (image.def). The others have that image's records, but of keys only those with a content type, flags or the like, and without their
 * values. That includes the keys of leases that etcd does not get. Only those have their ROW_ATTACHED here.
 * The digest is the sum of all rows that etcd's clients can change.
 */
#define EXTRAS_FORMAT 1

static inline bool bucket_is_digested(enum bucket b)
{
	return b != BUCKET_ALARM && b != BUCKET_HOLDFAST && b != BUCKET_META;
}

/* An empty row counts for nothing, because it only carries a revision: the snapshot's, or that of etcdutl's --bump-revision. */
static inline void bucket_digest_add(struct kv_hash *sum, enum bucket b, struct bytes value)
{
	if (bucket_is_digested(b) && value.size > 0)
		hash_add(sum, TABLE_SETTINGS, bytes_text(bucket_names[b]), value);
}

/* 0 if it has less than eight bytes. */
static inline uint64_t big_endian_of(struct bytes b)
{
	uint64_t number = 0;

	if (b.size >= sizeof(number))
		memcpy(&number, b.data, sizeof(number));
	return be64toh(number);
}

#endif
