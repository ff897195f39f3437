#ifndef CTL_DATA_REVERT_PLAN_H
#define CTL_DATA_REVERT_PLAN_H

#include "ctl/client/doc.h"

/*
 * The transactions that put keys back as they were at a revision. Step N of each is guarded by its compare N. A plan has all
 * its values before the first is written, because the writes may push their revision out of the window. Full transactions
 * wait in temporary files. A failure ends the process.
 *
 * The steps that free bytes or keys come first. So a quota that has room for the result has room for each transaction.
 */

/* A node's default limits, less the frame of the body. */
#define TRANSACTION_KEYS_MOST 1000
#define TRANSACTION_BYTES_MOST ((3u << 20) - 1024)

enum revert_action {
	REVERT_RESTORE, /* the key is absent now */
	REVERT_CHANGE,
	REVERT_DELETE,
	REVERT_SKIP, /* it differs, but its old lease or time to live cannot be had again, or it is held or overwritten */
	REVERT_ACTIONS
};

/* One key that differs. Borrowed. The records are as a get in a transaction returns them, or NULL if the key is absent.
 * That of a key to delete may lack its value. */
struct revert_change {
	enum revert_action action;
	const json_t *name; /* has `key` or `key64` */
	const json_t *old, *present;
	const char *note; /* for people; NULL: none */
};

/* Transactions, in the order of their keys. */
struct revert_queue {
	FILE *earlier; /* NULL: there is only `last` */
	json_t *last; /* the transaction that is being filled; NULL: none */
	size_t last_bytes;
};

/* Set the first nine fields, and zero the rest. */
struct revert_plan {
	struct bytes key;
	bool is_prefix;
	struct bytes namespace; /* unless it is empty, only its keys below the prefix count */
	const char *author; /* unless it is NULL, only its changes are undone */
	const char *issuer; /* of the author; "" for a principal */
	bool detaches; /* keys that would be skipped become permanent */
	long long to; /* at least 1, which is the empty store */
	long long
	    shown_deletions; /* beyond this many, the values of keys that are only deleted are not read */
	void (*on_change)(void *arg, const struct revert_change *c);
	void *arg;

	long long from; /* the present revision, as the plan has read it */
	long long keys[REVERT_ACTIONS], transactions;
	long long matches; /* the keys of a prefix or of patterns that were compared */
	long long held; /* of the skipped keys: those that a session holds now */
	long long overwritten; /* and those that somebody else has changed after the author */

	json_t *leases; /* by id: what look_up_lease() has found */
	struct revert_queue shrinking, others;
};

/* Returns a new object that has only the key of this one. */
json_t *revert_copy_name(const json_t *record);
/* Adds a key, and calls on_change() if it differs. A record is NULL if the key is absent at its revision. With an
 * `overwriter` it is skipped, and that is the note. */
void revert_plan_key(
    struct revert_plan *p, const json_t *name, json_t *old, const json_t *present, const char *overwriter);
/* Call it after the last key. */
void revert_plan_seal(struct revert_plan *p);
/* Returns the body of the next transaction, which the caller owns. NULL: there are no more. */
json_t *revert_plan_next(struct revert_plan *p);
void revert_plan_free(struct revert_plan *p);

#endif
