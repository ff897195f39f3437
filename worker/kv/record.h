#ifndef WORKER_KV_RECORD_H
#define WORKER_KV_RECORD_H

#include "common/wire.h"
#include "worker/kv/kv.h"
#include "worker/kv/values/value_files.h"

/*
 * The encoding of records in the tables, the same on every node. Each record begins with a format (u8), whose numbers
 * are never reused. Numbers that are mostly small are written as varints (common/varint.h). Golden
 * bytes in tests/unit keep the encoding stable. Reading returns ERR_VERSION for an unknown format and ERR_DAMAGED for a
 * malformed record; fields of type bytes are borrowed.
 */

/* TABLE_KEYS: format, create, modify, version, lease, flags, attributes as (tag u8, size, bytes) up to tag 0, value.
 * New attributes get new tags; a reader skips tags that it does not know. TABLE_LOCKS has the same records, with the
 * token as `create`. */
struct record {
	uint64_t create, modify, version;
	uint64_t lease; /* 0: none */
	uint64_t flags; /* the client's */
	struct bytes content_type;
	struct bytes value; /* empty in a stub */
	size_t value_size; /* also in a stub; record_put() ignores it */
	bool expires; /* the key has a ROW_KEY_DEADLINE */
	uint64_t lock_index; /* as in kv_record */
	struct bytes
	    byline; /* encoded; locks have none. It is the first attribute, for record_find_byline() */
};
void record_put(struct buf *b, const struct record *r);
/* Returns the byline within an encoded record that is no stub, and sets the offset of its attribute. Empty: it has none. */
struct bytes record_find_byline(struct bytes record, size_t *tag_at);
/* Also reads a stub. */
enum err record_get(struct bytes from, struct record *out);
/* What a key counts for quotas and for STEP_USAGE: all that its client can make long. */
static inline uint64_t record_usage(struct bytes key, const struct record *r)
{
	return key.size + r->content_type.size + r->value_size;
}

/* The reader to whom records are told. */
struct audience {
	bool hides_authors;
	size_t byline_bytes; /* what bylines have added to those records */
};
/* Appends an encoded record as the kv_record that clients get. ERR_DAMAGED for a stub, unless `key_only`. */
enum err record_tell(
    struct bytes key, struct bytes encoded, bool key_only, struct audience *to, struct buf *out);
/* The same for a record or a stub, with the size of the value in its place (KV_SIZES). */
enum err record_tell_size(struct bytes key, struct bytes row, struct audience *to, struct buf *out);
/* Appends the kv_record of a deletion. */
void record_tell_deletion(
    struct bytes key, uint64_t revision, struct bytes byline, struct audience *to, struct buf *out);

struct stub;
/* Like record_tell() for a stub, with room for the value. Sets *value_at to the offset of that room. */
enum err record_tell_around_value(
    struct bytes key, const struct stub *stub, struct audience *to, struct buf *out, size_t *value_at);

/* TABLE_KEYS, in place of a record whose value lies in a value file (values.h): another format, offset and size (u32 each),
 * the share (u64 each, the low half first), file, head. A stub never leaves its node. */
struct stub {
	struct value_place place; /* of the value */
	struct kv_hash share; /* of the record in the state hash */
	struct bytes head; /* the encoded record without its value */
};
/* The `file` of a stub whose value has no place yet. No row has such a stub. */
#define STUB_NOWHERE 0
void stub_put(struct buf *b, const struct stub *s);
enum err stub_get(struct bytes from, struct stub *out);
/* A row is a stub or a record, or empty. */
bool row_is_stub(struct bytes row);
/* Returns the size of the record, which is the same on every node. */
size_t row_record_bytes(struct bytes row);
/* The same for a row of TABLE_KEYS, as the limits of an operation count it. Otherwise a refusal would tell the length of an author's name. */
size_t row_bytes_without_byline(struct bytes row);

/* TABLE_TOKENS under (1, principal, token): format, time, index, hash of the operation, first result. */
struct token_record {
	uint64_t time_ms, index;
	struct kv_hash operation;
	struct bytes result;
};
void token_record_put(struct buf *b, const struct token_record *r);
enum err token_record_get(struct bytes from, struct token_record *out);

/* TABLE_TOKENS under (2, index): format, time, key of the token record. These records list the tokens by age. */
struct age_record {
	uint64_t time_ms;
	struct bytes token_key;
};
void age_record_put(struct buf *b, const struct age_record *r);
enum err age_record_get(struct bytes from, struct age_record *out);

/* TABLE_MEMBERS: format, index of the entry, its data. */
struct members_record {
	uint64_t index;
	struct bytes members;
};
void members_record_put(struct buf *b, const struct members_record *r);
enum err members_record_get(struct bytes from, struct members_record *out);

/* TABLE_LEASES, ROW_LEASE: format, and these in their order. */
struct lease_record {
	uint64_t ttl_ms;
	uint64_t until_ms; /* a long lease ends at this log time at the latest; 0: it is short */
	uint64_t written; /* the index of the last entry that wrote this record */
	uint64_t owner; /* the principal that made it */
	uint64_t flags; /* enum lease_flag */
	uint64_t delay_ms; /* only with LEASE_SESSION: its lock delay */
};
enum lease_flag {
	LEASE_DETACHES = 1 << 0,
	LEASE_WAITS = 1 << 1, /* it was made for a lock that it does not hold yet */
	LEASE_ENDED = 1 << 2, /* but some of its keys or locks are left */
	LEASE_UNCLEAN = 1 << 3, /* how it ended */
	LEASE_SESSION = 1 << 4, /* until it ends, it has a ROW_SESSION */
	LEASE_PUBLIC = 1 << 5, /* it was public when it was last written (leases.c) */
	LEASE_OF_USER = 1 << 6, /* one of etcd's users made it while access control was on */
};
void lease_record_put(struct buf *b, const struct lease_record *r);
enum err lease_record_get(struct bytes from, struct lease_record *out);

/* TABLE_LEASES, ROW_CLAIM: format, and these in their order. */
struct claim_record {
	uint64_t arrival; /* the index at which the lease began to wait; 0: it holds the lock */
	uint64_t ticket, delay_ms;
	struct kv_caller caller; /* that asked last; its generation, unless 0, is written after `own` */
	bool own; /* the lease was made for this lock */
	struct bytes sign_on; /* of that caller, while it waits; written with its size, unless it is empty */
	struct bytes value; /* while it waits */
};
void claim_record_put(struct buf *b, const struct claim_record *r);
enum err claim_record_get(struct bytes from, struct claim_record *out);

/* TABLE_LEASES, ROW_SESSION: format, the kv_session. */
void session_record_put(struct buf *b, const struct kv_session *r);
enum err session_record_get(struct bytes from, struct kv_session *out);

/* TABLE_TOMBSTONES: format, and these in their order. */
#define TOMBSTONE_LEVELS 4
#define TOMBSTONE_SLOTS 32
struct tombstone_record {
	uint64_t revisions[TOMBSTONE_LEVELS][TOMBSTONE_SLOTS];
};
void tombstone_record_put(struct buf *b, const struct tombstone_record *r);
enum err tombstone_record_get(struct bytes from, struct tombstone_record *out);

/* TABLE_ACCESS under the name: format, the kv_principal. */
void principal_record_put(struct buf *b, const struct kv_principal *r);
enum err principal_record_get(struct bytes from, struct kv_principal *out);

/* TABLE_SETTINGS, a quota (quota/quotas.h): format, and these in their order. The numbers are as in kv_quota. */
struct quota_record {
	uint64_t number, max_bytes, max_keys, used_bytes, used_keys;
	struct bytes uncounted; /* the use leaves out the keys from this one on; empty: it is complete */
};
void quota_record_put(struct buf *b, const struct quota_record *r);
enum err quota_record_get(struct bytes from, struct quota_record *out);

/* TABLE_SETTINGS, the alarm: format, and these in their order. */
struct alarm_record {
	uint64_t
	    wanted; /* it ends when the state quota has room for this many bytes; KV_UNLIMITED: an admin has raised it */
	uint64_t member; /* that the admin has named */
};
void alarm_record_put(struct buf *b, const struct alarm_record *r);
enum err alarm_record_get(struct bytes from, struct alarm_record *out);

/* The other rows of TABLE_SETTINGS, TABLE_LEASES and TABLE_ACCESS: format, value. */
struct number_record {
	uint64_t value;
};
void number_record_put(struct buf *b, const struct number_record *r);
enum err number_record_get(struct bytes from, struct number_record *out);

/* TABLE_META: format and the numbers of kv_meta in their order, 8 bytes each, the hash's low half first. Above feature
 * level 0 the format has another number, at which the first version stops. It would otherwise report that level's
 * configurations as damage. From FEATURE_LEVEL_REVISIONS on, a third format ends with the revision. */
void meta_record_put(struct buf *b, const struct kv_meta *m);
enum err meta_record_get(struct bytes from, struct kv_meta *out);

/* TABLE_META, marks of the whole state: format, the applied index when the mark was made, its text.
 * TABLE_ACCESS, the hash secret: format, the index at which access control was switched on, the secret.
 * TABLE_ACCESS, an issuer: format, the index of the entry that last wrote it, the kv_issuer. */
struct mark_record {
	uint64_t index;
	struct bytes text;
};
void mark_record_put(struct buf *b, const struct mark_record *r);
enum err mark_record_get(struct bytes from, struct mark_record *out);

/* TABLE_META, about all value files (ledger.h): format, and these in their order. */
struct value_head_record {
	uint64_t last; /* the highest number that a file has had */
	uint64_t floor; /* the values that revisions up to this one have replaced may be gone */
};
void value_head_record_put(struct buf *b, const struct value_head_record *r);
enum err value_head_record_get(struct bytes from, struct value_head_record *out);

/* TABLE_META, about one value file: format, and these in their order. */
struct value_file_record {
	uint64_t size;
	uint64_t live; /* the bytes of the frames that rows point to */
	uint64_t replaced; /* the last revision that replaced or removed one of its values; 0: none */
};
void value_file_record_put(struct buf *b, const struct value_file_record *r);
enum err value_file_record_get(struct bytes from, struct value_file_record *out);

#endif
