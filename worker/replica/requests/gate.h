#ifndef WORKER_REPLICA_REQUESTS_GATE_H
#define WORKER_REPLICA_REQUESTS_GATE_H

#include "worker/replica/base/context.h"
#include "worker/replica/requests/pending.h"

/*
 * Access control on the loop (docs/decisions/0034). The gate finds out who makes a request, and keeps refused writes out of the
 * log. For operations, the state machine has the last word. For all other requests, the gate has.
 *
 * This node may lag behind a new token or a revocation. So before the gate refuses a request or admits an admin, it gets a read
 * index and waits until that is applied. While access control is on, it also does so regularly. If that has failed for
 * [access] grace, the node is not *current*, and shows nothing of its own state.
 *
 * A node that joins or repairs itself cannot know whether access control is on. It shows its status, and nothing that is for
 * admins. Only an INSPECT that is marked `open` passes.
 */
void gate_init(struct replica *r);
void gate_fini(struct replica *r);

/* Replaces r->principals. Takes the list. */
void gate_take_principals(struct replica *r, struct principals *all);
/* Takes the changes of a batch of entries (apply_batch.access) into r->principals. */
void gate_take_changes(struct replica *r, struct bytes copy);
/* Call it when Raft has started. A founder takes requests before it has applied entry 1, so it takes that entry's admins now. */
void gate_foresee_founding(struct replica *r);

/* May this request be routed? If not, it was answered, waits, or is routed again under another caller. */
bool gate_passes(struct replica *r, struct pending *p);
/* May a STATUS, PROBE, BACKUP or HOT be served at once? If not, it must wait for gate_passes(). */
bool gate_is_open(struct replica *r, const struct ipc_request *q);
/* Call it with the encoded result of an operation. True: the request was refused, or is routed again under another caller. */
bool gate_takes_result(struct replica *r, struct pending *p, struct bytes result);
bool gate_permits_watch(struct replica *r, struct bytes credential, const struct kv_watch *watch);
bool gate_hides_authors(struct replica *r, struct bytes credential);
/* If the encoded kv_watch has WATCH_READABLE, and is otherwise valid with one range, returns a valid one without that flag. Its ranges
 * are those of permit_readable(). Otherwise returns NULL. */
struct blob *gate_narrow_watch(struct replica *r, struct bytes credential, struct bytes encoded);
/* Errors: those of permit.h. */
enum err gate_judge_admin(struct replica *r, struct bytes credential);

/* For a node that starts with stored keys of logins. They may have been revoked meanwhile, and an entry names no epoch. So a request
 * with a login waits until the gate has caught up once. */
void gate_doubt_logins(struct replica *r);
bool gate_doubts_logins(const struct replica *r);

/* Does this node know whether access control is on? */
bool gate_can_judge(const struct replica *r);
/* Always true while access control is off. */
bool gate_is_current(const struct replica *r);
/* Like the opposite, but it leaves a node time for its first read index. */
bool gate_ends_watches(const struct replica *r);
#define GATE_OUTDATED                                                                                        \
	"this node has been cut off or behind for longer than [access] grace, so it cannot tell who may "    \
	"read: ask another node"

/* --- between nodes --- */

/* Returns a credential that another node has sent, or none. Only a token proves itself; the rest counts from members only. */
struct bytes gate_believe(const struct replica *r, uint64_t from, struct bytes credential);
/* For a request whose credential was not believed: may it run without one? If not, it was answered or waits.
 * `relays`: this node cannot use its own state for it. */
bool gate_admits_remote(struct replica *r, struct pending *p, bool relays);
/* The credential to send with a CHANGE or a TRANSFER; borrowed. */
struct bytes gate_vouch(const struct replica *r, const struct pending *p);
/* The leader's check of that credential. Errors: those of permit.h. */
enum err gate_check_admin(struct replica *r, uint64_t from, struct bytes credential);

/* --- turns --- */

/* Call both once a turn: the first before requests are routed, the second after. */
void gate_release(struct replica *r);
void gate_question(struct replica *r);
void gate_read_done(struct replica *r, const struct raft_read_done *done);
void gate_leader_changed(struct replica *r);
struct instant gate_deadline(const struct replica *r);
/* Does it wait for a read index, or for entries to be applied? */
bool gate_is_busy(const struct replica *r);

#endif
