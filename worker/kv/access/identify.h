#ifndef WORKER_KV_ACCESS_IDENTIFY_H
#define WORKER_KV_ACCESS_IDENTIFY_H

#include "worker/kv/access/principals.h"

/* Finds out who has shown a credential (enum credential_kind). An unknown certificate is anonymous. So is an unknown or expired token, login or
 * JWT, but then the result is false. */
bool principals_identify(const struct principals *all, struct bytes credential, struct kv_caller *out);
/* Appends the topics whose changes may alter who has shown this credential, or what that caller may do. TOPIC_EVERYBODY goes without
 * saying, and so do the roles of the principal. */
void principals_put_topics(const struct principals *all, struct bytes credential, struct buf *topics);
/* Is it a token or a JWT that has expired? */
bool principals_know_expired(const struct principals *all, struct bytes credential);
/* Does the verdict on this person's JWT still count? It needs no time, so the state machine asks that too. */
bool principals_accept_person(const struct principals *all, const struct kv_person *person);

/*
 * A credential can end while its principal stays as it is. Its *sign-on* is what the state needs to notice that, and has no secret.
 * It is the credential's kind as a byte, and then: nothing for a token, the u64 epoch of a login, or the u64 expiry of a JWT and its
 * kv_person without a name. It is in the log and in the state, so its format stays.
 */
/* Appends nothing for a credential that lasts as long as its principal. */
void sign_on_put(struct buf *to, struct bytes credential);
/* `wall_ms` is the time of day of the entry that asks, or 0. Without access control none ends. */
bool sign_on_has_ended(
    const struct principals *all, struct bytes sign_on, struct kv_caller caller, uint64_t wall_ms);

#endif
