#ifndef TESTS_COMMON_KV_DRIVE_H
#define TESTS_COMMON_KV_DRIVE_H

#include "worker/kv/kv.h"

/*
 * Drives a state machine for tests: applies and commits entries one by one, with the log time that the test sets.
 * Errors of the table fail the test.
 */
struct drive {
	struct table *table; /* borrowed */
	struct kv *kv;
	struct kv_changes *changes;
	uint64_t time_ms;
	struct kv_caller caller;
	uint64_t wall_ms; /* of its commands; 0: they have none */
	uint64_t room, allowance; /* of its commands; 0: they name none */
	struct buf txn, command, out;
	struct kv_result result; /* of the last entry or read; borrows from out */
};

void drive_start(struct drive *d, struct table *t);
void drive_stop(struct drive *d);
/* Closes and opens the state machine, as after a restart. */
void drive_reopen(struct drive *d);

/* Applies one entry with exactly this command, and commits if asked to. */
const struct kv_result *drive_command(struct drive *d, struct bytes command, bool commit);
/* Applies one entry with a configuration that raises the feature level. The members are opaque here. */
void drive_raise(struct drive *d, unsigned level);
/* Applies one entry with these steps, guards and alternative steps, and clears the buffers. `token` may be empty. */
const struct kv_result *drive_write(
    struct drive *d, struct bytes token, struct buf *guards, struct buf *steps, struct buf *otherwise);
const struct kv_result *drive_put(struct drive *d, const char *key, const char *value);
/* Reads with these steps, and clears the buffer. */
const struct kv_result *drive_read(struct drive *d, struct buf *steps);
/* Reads in one slice, and forgets the read if that has missed the cache. */
enum err drive_read_cached(struct drive *d, struct bytes txn);
/* Gets a key's record; false if there is none. */
bool drive_get(struct drive *d, struct bytes key, struct kv_record *out);

/* Takes the results of the steps one by one. */
struct kv_step_result drive_step(const struct kv_result *r, size_t number);

/* The keys of a page as "a b c"; valid until the next call. */
const char *drive_keys(struct kv_step_result page);
/* Reads one page and returns its keys. */
const char *drive_range(struct drive *d, const char *prefix, const char *after, uint32_t limit, bool *more);
/* Appends a step with a nested transaction, and clears the buffers. */
void drive_nest(struct buf *into, struct buf *guards, struct buf *steps);

/* Computes the state hash from the records in the table. */
struct kv_hash drive_hash(struct table *t);
/* Asserts that the stored hash equals the computed one. */
void drive_check_hash(struct drive *d);

/* All records of one of the state's tables as bytes, for comparisons. */
void drive_dump(struct table *t, enum kv_table number, struct buf *out);

#endif
