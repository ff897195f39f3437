#ifndef WORKER_KV_LEASE_SESSIONS_H
#define WORKER_KV_LEASE_SESSIONS_H

#include "worker/kv/txn/run_context.h"

/* A session is a lease with a description and a lock delay (docs/decisions/0057). It holds the keys that are attached to it. */

/* Checks the fields of a STEP_OPEN_SESSION. */
bool session_is_valid(const struct kv_step *s);

/* Like lease_is_alive(), but false for other leases. */
bool session_is_alive(struct run *r, uint64_t id, struct lease_record *out);
/* Appends the kv_session of a session that is alive to the result. */
void session_append(struct run *r, uint64_t id);

/* Sets kv_meta.sessions_index from the table. Call it when the state is opened. */
enum err sessions_load_index(struct kv *kv);
/* Keeps that field up to date. Call it after each change of TABLE_LEASES has been written. */
enum err sessions_note_change(struct kv *kv, const struct kv_change *change);

/* Call it once, when a session ends. */
void session_close(struct run *r, uint64_t id);
/* Call it for each key that an ended lease lets go. Begins the lock delay, if it has one. */
void session_delay_key(struct run *r, const struct lease_record *lease, struct bytes key);
bool session_is_key_delayed(struct run *r, struct bytes key);

/* The steps of these names (steps.def). They return r->error. */
enum err step_open_session(struct run *r, const struct kv_step *s);
enum err step_get_session(struct run *r, const struct kv_step *s, struct kv_step_result *result);
enum err step_list_sessions(struct run *r, const struct kv_step *s, struct kv_step_result *result);

#endif
