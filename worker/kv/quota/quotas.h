#ifndef WORKER_KV_QUOTA_QUOTAS_H
#define WORKER_KV_QUOTA_QUOTAS_H

#include "worker/kv/record.h"

/*
 * The quotas in memory, so that judging a write costs no read (docs/decisions/0074). They are rows of TABLE_SETTINGS, and follow
 * the changes that are written.
 *
 * The *state quota* is [state] quota: it bounds the bytes of all keys, and has the alarm. It is apart from a quota that an admin
 * sets on the empty prefix.
 */
struct quotas;

#define QUOTA_ROW_STATE "quota" /* all rows begin with this */
#define QUOTA_ROW_ALARM "quota-alarm"
#define QUOTA_ROW_PREFIX "quota:" /* and the prefix */

struct quota_growth {
	int64_t bytes, keys;
};

/* Borrowed until the next change is written. */
struct quota {
	struct bytes row_key, prefix; /* both borrow from `text` */
	struct quota_record record; /* borrows from `encoded` */
	struct buf encoded;
	/* The quota with the longest prefix that begins this one, or else the state quota; NULL: there is neither. */
	struct quota *outer;

	/* For quota_follow(). Zeroed between its calls. */
	struct quota_growth growth; /* under the prefix */
	struct quota_growth counted; /* the part of that which lies before `record.uncounted` */
	struct quota *next_touched;
	bool is_touched;

	uint8_t text[];
};

struct quotas *quotas_new(void);
void quotas_free(struct quotas *all);
/* These two keep kv->quotas and kv->meta.quotas. Errors: those of the table, and of decoding a record. */
enum err quotas_load(struct kv *kv);
enum err quotas_note_change(struct kv *kv, const struct kv_change *change);

/* Is this key of TABLE_SETTINGS a quota or the alarm? */
bool quota_is_row(struct bytes key);

/* These return NULL if there is none. */
struct quota *quota_of_state(const struct quotas *all);
struct quota *quota_of_prefix(const struct quotas *all, struct bytes prefix);
/* The innermost quota that bounds a key. The others follow by `outer`. */
struct quota *quota_around(const struct quotas *all, struct bytes key);
/* The state quota, if there is one, and then the others in the order of their prefixes. */
struct quota *quota_at(const struct quotas *all, size_t position);
const struct alarm_record *quotas_alarm(const struct quotas *all);

/* Is `quota` the same as `inner`, or one of its outer ones? `inner` may be NULL. */
bool quota_encloses(const struct quota *quota, const struct quota *inner);
/* Is there room for another quota of this prefix? */
bool quotas_have_room(const struct quotas *all, struct bytes prefix);
/* A quota as clients get it. Borrows the prefix. */
struct kv_quota quota_to_message(struct bytes prefix, const struct quota_record *record);

#endif
