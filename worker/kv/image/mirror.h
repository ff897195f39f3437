#ifndef WORKER_KV_IMAGE_MIRROR_H
#define WORKER_KV_IMAGE_MIRROR_H

#include "worker/kv/values/values.h"

/*
 * Moves a state into another table while entries are applied to it. A mirror reads the records in slices, and notes
 * every change of a record that it has read. Both come out as batches. Written in order, the batches make the target
 * equal to the state. Another thread may write them. Batches never leave the process.
 */
struct mirror;

/* A mirror gives up when this many bytes of changes wait for mirror_read(). */
#define MIRROR_BACKLOG_BYTES_MAX ((size_t)64 * 1024 * 1024)

/* What becomes of the larger values. */
enum mirror_values {
	MIRROR_KEEPS_VALUES, /* they stay in their rows */
	MIRROR_MOVES_VALUES, /* from their rows into value files of the target */
	MIRROR_SHARES_VALUES, /* the target gets the same stubs, and at the end the same value files */
};

struct mirror_target {
	struct table *table; /* empty at first */
	struct values values;
	bool shares_values;
	bool durable; /* the caller will flush or adopt the table after each batch */
	struct kv_hash hash; /* of the records in it */
	uint64_t records;
};

/* Call it when the table is there. Errors as in values_open(). */
enum err mirror_target_open(struct mirror_target *t, enum mirror_values values);
/* The table stays. */
void mirror_target_fini(struct mirror_target *t);

/* The table that the state is in. */
struct table *mirror_source(const struct kv *kv);
enum mirror_values mirror_values_of(const struct kv *kv);
/* A state has one mirror at most, which must end before the state is closed. */
struct mirror *mirror_begin(struct kv *kv);
/* Accepts NULL. */
void mirror_end(struct mirror *m);
/* The state machine calls it for every change that it writes, and the collector for every move. `row` is what the table has now. */
void mirror_note(struct mirror *m, const struct kv_change *change, struct bytes row);

/* Replaces *batch by the changes since the last call and about `bytes` of further records. *more: some records have
 * not been read yet. ERR_TOO_LARGE: the mirror has given up. Other errors are those of the state's table. */
enum err mirror_read(struct mirror *m, size_t bytes, struct buf *batch, bool *more);
/* The same for the last batch, when all records have been read and the state is committed. Adds TABLE_META as it is. */
enum err mirror_read_last(struct mirror *m, struct buf *batch);
/* Writes and commits a batch. The error is that of the target's table. */
enum err mirror_write(struct mirror_target *t, struct bytes batch);
/* Do the target's records add up to the state hash? */
bool mirror_matches(const struct mirror *m, const struct mirror_target *t);
/* Call it after mirror_read_last(), and before that batch completes the target. Gives a target that shares the values their
 * files, durably. The error is the target's. */
enum err mirror_link_values(const struct mirror *m, struct mirror_target *t);
/* From now on the state uses the target's table. It must not have changed since the last batch. */
void mirror_switch(struct mirror *m, struct mirror_target *t);

#endif
