#ifndef WORKER_KV_TXN_RUN_CONTEXT_H
#define WORKER_KV_TXN_RUN_CONTEXT_H

#include "worker/kv/txn/budget.h"
#include "worker/kv/access/permit.h"
#include "worker/kv/record.h"

/* The entry that a write belongs to. A read has only the permit and the slice. */
struct run_entry {
	struct kv_changes *changes;
	uint64_t index, time_ms;
	struct kv_caller caller;
	uint64_t room; /* on the disk, for a large delete */
	uint64_t id_seed; /* for new leases */
	bool for_token; /* the result will be kept, so it has a lower limit */
	struct permit permit; /* the txn has passed permit_txn() */
	struct slice *slice; /* of a read that may pause (slice.h), or NULL */
};

/*
 * A txn that is being run, for the files that carry out its steps.
 *
 * A step on leases or locks reads and writes many small records. Its functions return no errors. As with a reader
 * (common/wire.h), the first error stays in `error`; from then on nothing is found and nothing is changed.
 */
struct run {
	struct kv *kv;
	const struct kv_limits *limits;
	struct view *view;
	struct kv_changes *changes; /* NULL: a read */
	uint64_t index, time_ms;
	struct kv_caller caller;
	struct permit permit;
	struct slice *slice;
	uint64_t revision; /* of the state afterwards, assuming that a write changes a key */
	struct buf *out;
	size_t out_start;
	struct budget budget;
	enum err error;
	bool failed; /* a step has not passed its condition */
	uint64_t compacts; /* the highest revision that a STEP_COMPACT has named; 0: there was none */
	uint64_t holder; /* ERR_NOT_HOLDER: the token that holds the lock */
	uint64_t failed_rule; /* ERR_NO_PRINCIPAL of an issuer: its place, from 1 */
	struct kv_quota_refusal over_quota; /* ERR_QUOTA: why */
	uint64_t checked_lease; /* of the last put */
	uint64_t id_seed; /* rises with each id that is tried for a new lease */
	size_t ended,
	    ended_bytes; /* keys and claims that have gone with their leases, and the bytes of those keys */
	uint64_t ended_cost; /* at least what those and the expired keys take of the disk */
	const struct quota *ended_quota; /* for allowance_for_quotas() */
	bool
	    is_closed; /* a lease was too large to end beside those, or the room is used up, so nothing more ends */
	size_t kept_bytes; /* of values that puts have written again */
	size_t followed,
	    followed_ranges; /* the listed changes and the deleted ranges that lifetimes_follow() has seen */
	struct buf vacated; /* names of locks for locks_hand_over(), each as wire bytes */
};

/* Lets kv's view show the present. `result` may be NULL if no step will run. */
struct run run_begin(struct kv *kv, const struct run_entry *entry, struct buf *result);
/* If the caller may not run the txn, appends the refusal and returns false. */
bool run_admit_caller(
    struct kv *kv, struct kv_caller caller, struct bytes txn, struct permit *permit, struct buf *result);
/* The most items on a page of this step. */
size_t run_page_keys(const struct run *r, const struct kv_step *s);
/* Keeps `e` if it is the first error. True: there has been none. */
bool run_ok(struct run *r, enum err e);
/* Borrows a record until the next read or change. False: there is none. */
bool run_read(struct run *r, enum kv_table table, struct bytes key, struct bytes *record);
/* The same for TABLE_KEYS and TABLE_LOCKS, decoded. *out is zeroed if there is none. It may be of a stub. */
bool run_read_record(struct run *r, enum kv_table table, struct bytes key, struct record *out);
/* The same for TABLE_KEYS, with the value. */
bool run_read_whole(struct run *r, struct bytes key, struct record *out);
/* Like values_load(), but keeps the records of keys that are read often in memory. A row whose record is too large for that stays as it is. */
enum err run_load_hot(struct run *r, struct bytes key, struct bytes *row);
/* Appends a row of TABLE_KEYS to the result. Errors: those of values_tell(). */
enum err run_tell(struct run *r, struct bytes key, struct bytes row, bool key_only);
/* The size of the result so far, as limits count it: without its bylines. */
size_t run_result_bytes(const struct run *r);
/* Changes a record; empty bytes delete it. Neither argument may be borrowed from the changes. */
void run_write(struct run *r, enum kv_table table, struct bytes key, struct bytes record);
void run_delete(struct run *r, enum kv_table table, struct bytes key);
/* Writes the next version of a record of TABLE_KEYS or TABLE_LOCKS. It may borrow from a read. */
void run_write_version(struct run *r, enum kv_table table, struct bytes key, struct record record);

#endif
