#ifndef WORKER_KV_TOKENS_H
#define WORKER_KV_TOKENS_H

#include "worker/kv/state.h"

/* Idempotency tokens. All changes belong to the entry being applied, which is at (index, time_ms). */
struct token_use {
	uint64_t principal;
	struct bytes token;
	struct kv_hash operation;
	uint64_t index, time_ms;
	uint64_t first_index; /* set by tokens_find(): of the first use */
	bool absent; /* set by tokens_find(): there is no record */
};
/* Removes a few expired tokens. *alive is the number of tokens that remain in the table. */
enum err tokens_sweep(struct kv *kv, uint64_t time_ms, struct kv_changes *changes, uint64_t *alive);
/* Looks for an earlier use of the token. ERR_OK: it was used with the same operation; *first borrows the first result
 * until the next call here. ERR_TOKEN_REUSED: it was used with another operation. ERR_NOT_FOUND: it is not in use, or
 * has expired. Any other error is the table's. */
enum err tokens_find(struct kv *kv, struct token_use *use, struct kv_changes *changes, struct bytes *first);
/* Stores the result of the first use. */
enum err tokens_remember(
    struct kv *kv, const struct token_use *use, struct bytes result, struct kv_changes *changes);
/*
 * Call it once for an entry that compacts up to `revision`, from FEATURE_LEVEL_PURGE on. It takes the values out of the answers that
 * were remembered before, at that revision or earlier. The rest of each answer stays, so a repetition is still not applied.
 *
 * One entry rewrites a bounded number of answers. While some are left, kv_meta.forgets is set, and tokens_find() leaves their
 * values out by itself.
 */
enum err tokens_forget_values(struct kv *kv, uint64_t index, uint64_t revision, struct kv_changes *changes);
/* Is this a key of TABLE_TOKENS that counts in kv_meta.tokens? */
bool tokens_counts(struct bytes key);
/* Call it after a change of TABLE_TOKENS was written. Updates the number of tokens and the age of the oldest one. */
enum err tokens_note_change(struct kv *kv, const struct kv_change *change);

#endif
