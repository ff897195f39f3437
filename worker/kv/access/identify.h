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

#endif
