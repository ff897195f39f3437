#ifndef WORKER_REPLICA_REPLICA_H
#define WORKER_REPLICA_REPLICA_H

#include "worker/replica/base/join_client.h"
#include "worker/replica/base/options.h"
#include "worker/replica/base/quota_summary.h"
#include "worker/replica/base/takeover_proof.h"

/*
 * A replica combines the raft core, the log, the state machine and the requests that wait for them. It reaches the
 * outside only through interfaces that its caller passes in: disk, tables, transport, lanes and time. The consensus
 * worker passes real ones and the simulator simulated ones; the code is the same.
 *
 * All functions here belong to one thread, the loop. Work on disk and tables is done on lanes.
 */
struct replica;

/* Derived from the size of a log segment: the size of the ballast, and that of the state's own log files. */
uint64_t replica_ballast_bytes(uint64_t segment_bytes);
uint64_t replica_state_log_bytes(uint64_t segment_bytes);
/* With less free space than this, the node is full. */
uint64_t replica_free_mark_bytes(uint64_t segment_bytes);
/* The size of a value file. The collector must be able to empty one with the space that is kept free. */
uint32_t replica_value_file_bytes(uint64_t segment_bytes);
/* How many bytes must be free on this disk, beyond the state itself, for a new node to take writes and go on doing so: the part of
 * the ballast that the disk lacks, the mark, the state's own log, and the Raft log at its budget. Blocks. */
uint64_t replica_space_for_writes(struct disk *d, uint64_t segment_bytes, uint64_t log_budget);

/* Opens the data directory and increments the start counter. Blocks on the disk. Errors: ERR_DAMAGED, ERR_IO,
 * ERR_BAD_REQUEST (wrong options; logged). */
enum err replica_open(
    struct replica **out, const struct replica_options *o, const struct replica_env *env, struct instant now);
/* Frees everything. Pending requests are not answered. Ends the lanes first. Accepts NULL. */
void replica_close(struct replica *r);

/* Takes a request. It is answered once, within its time (at most options.request), or by a stream of answers (`more`)
 * that begins within that time. `client` is the caller's number for the requester, and is passed back with the
 * answer. Borrows the fields for the call. */
void replica_request(struct replica *r, uint32_t client, const struct ipc_request *q, struct instant now);
/* Returns the principal that a credential stands for, as far as this node knows, borrowed until the next call of the replica.
 * NULL: access control is on, and the token is not known. */
struct kv_principal;
const struct kv_principal *replica_identify(const struct replica *r, struct bytes credential);
struct principals;
/* Borrowed until the next call of the replica. The version rises whenever they change. */
const struct principals *replica_principals(const struct replica *r, uint64_t *version);
/* Does the credential stand for an admin, as far as this node knows? Errors: those of permit.h. */
enum err replica_check_admin(struct replica *r, struct bytes credential);
/* The client can take this many more bytes of the stream that answers the request, or of a group of watches. */
void replica_credit(struct replica *r, uint32_t client, uint64_t id, uint32_t bytes);
/* The client wants a progress mark of a watch (MARK in common/ipc/ipc.def). */
void replica_mark(struct replica *r, uint32_t client, uint64_t id);
/* Call it before a stop. Tells all watches their positions, and forgets them. Their clients resume them from there with
 * the next consensus worker. */
void replica_suspend_watches(struct replica *r);
/* The client does not want an answer any more. */
void replica_cancel(struct replica *r, uint32_t client, uint64_t id);
/* Call it between the first answer to a backup and its first credit. The stream then stays open after the image's end. */
void replica_hold_backup(struct replica *r, uint32_t client, uint64_t id);
/* Call it after that end. The stream goes on with the records of these keys, if there are any, and ends. Takes the list, which is
 * that of image_scan_repeat(). */
void replica_repeat_backup(struct replica *r, uint32_t client, uint64_t id, struct buf keys);
/* Names the oldest revision that a list of any client still reads, or 0. Compactions spare it for those lists (docs/decisions/0071). */
void replica_spare(struct replica *r, uint64_t revision);
/* Forgets all requests of this client. */
void replica_forget(struct replica *r, uint32_t client);

/* Call it before a stop. The node no longer asks for the leadership, whatever its priority. */
void replica_renounce(struct replica *r);
/* Call it before a stop. Asks an up-to-date voter to take over the leadership. Errors: ERR_NOT_LEADER (nothing
 * to transfer), ERR_NOT_FOUND (no voter can take it), ERR_BUSY (a transfer is under way). */
enum err replica_transfer(struct replica *r, struct instant now);

/* The transport calls it when the far end of a connection has said hello. `dialed` is the address that this node
 * dialed; NULL if the peer dialed. */
void replica_on_hello(
    struct replica *r, const struct peer_hello *hello, const struct bytes *dialed, struct instant now);
/* Has a member's disk been set back? Call it when a member says hello after a restart. True: the member opened its
 * log without entries that it had acknowledged to this leader. The caller must refuse it and send it `reply`, this
 * node's hello, in which the function notes the missing entries. */
bool replica_has_forgotten(struct replica *r, const struct peer_hello *hello, struct peer_hello *reply);
/* The node that answers at a dialed address was refused. `why` is the rest of a sentence that begins with that node's
 * name; borrowed. */
void replica_on_refused(struct replica *r, const struct bytes *dialed, const char *why, struct instant now);
/* No node answers at a dialed address for now. `why` ends the sentence "cannot be reached: "; borrowed. */
void replica_on_unanswered(
    struct replica *r, const struct bytes *dialed, const char *why, struct instant now);
/* A connection was refused because the far end belongs to another cluster. */
void replica_on_other_cluster(
    struct replica *r, const struct peer_hello *hello, const struct bytes *dialed, struct instant now);
/* A connection was refused because the far end's program is too old. */
void replica_on_too_old(
    struct replica *r, const struct peer_hello *hello, const struct bytes *dialed, struct instant now);
/* A node of `cluster` has answered at a peer address that only this member's options name. 0: none has. */
void replica_on_listed_node(
    struct replica *r, const char *address, uint64_t cluster, uint64_t parent, struct instant now);
/* Appends `roll` of the hello with which this node greets a dialed one now. */
void replica_put_roll(const struct replica *r, struct instant now, struct buf *out);
/* Lets the replica ask other nodes over HTTP (members/join.h). Call it once at most. False if the node must be added, and has no
 * address to ask. */
bool replica_join(struct replica *r, const struct join_client *client, struct instant now);
/* The request of that client has ended. Borrows the answer for the call. */
void replica_on_join_answer(struct replica *r, const struct join_answer *a, struct instant now);
/* Says what a node with an initial cluster waits for. The caller frees the text. */
char *replica_describe_wait(const struct replica *r);
/* A frame has arrived on an accepted connection whose hello named this incarnation. */
void replica_on_frame(struct replica *r, uint64_t incarnation, struct bytes frame, struct instant now);
/* The accepted connection from this node has closed. Nothing arrives from it until its next hello. */
void replica_on_lost(struct replica *r, uint64_t incarnation, struct instant now);
/* The dialed connection to this node has closed. */
void replica_on_unreachable(struct replica *r, uint64_t incarnation, struct instant now);

/* Changes `state_quota` of the options. */
void replica_set_state_quota(struct replica *r, uint64_t bytes);

/* Returns when this node should make a scheduled backup, given those of the other nodes; INSTANT_NEVER without a leader.
 * `own_due` is `every` after its own last one. Call it several times in each period, because it also informs the others. */
struct instant replica_backup_turn(
    struct replica *r, struct instant own_due, struct span every, struct instant now);

/* For the shipper of the continuous backup; common/ipc/ipc.def describes the messages. */
struct ipc_duty replica_shipper_reports(
    struct replica *r, const struct ipc_shipper *report, struct instant now);
void replica_read_log(struct replica *r, uint32_t client, const struct ipc_read_log *q, struct instant now);
/* Sets the metrics of the newest point that can be restored. Call it each second while the node has a target, and once after that. */
void replica_show_shipping(struct replica *r, bool has_target, struct instant now);
/* Call it before a node with a target closes its replica. Warns if the backup worker has ended, and the target lacks committed entries. */
void replica_stop_shipping(struct replica *r, bool has_worker, struct instant now);

/* For the node's diagnosis (docs/decisions/0105). It borrows until the next call of the replica. */
struct replica_facts {
	struct quota_summary quotas;
	const struct principals *principals;
	uint64_t principals_version; /* rises whenever they change */
	bool awaits_sync; /* the log has entries that are not durable yet */
};
/* Also appends a status_node. */
struct replica_facts replica_tell_facts(struct replica *r, struct buf *status, struct instant now);
/* To env.vitals() of all other members that are connected and have one. Borrows the bytes for the call. */
void replica_send_vitals(struct replica *r, struct bytes json);
/* Has this node said that it sends its own? */
bool replica_expects_vitals(const struct replica *r, uint64_t incarnation);

/* Does what is due by time. Call it at replica_deadline() at the latest. */
void replica_tick(struct replica *r, struct instant now);
struct instant replica_deadline(const struct replica *r);

/* Does the work that all other calls have only noted: sends, persists, applies, answers. Call it once, at the end of
 * every turn in which any other function here was called or a lane has finished work. */
void replica_flush(struct replica *r, struct instant now);

struct replica_view {
	uint64_t incarnation, cluster, term, leader, commit, applied, last, revision;
	unsigned level; /* the feature level of its state */
	bool leads;
	bool visits; /* it is no member, and passes its requests on (members/visit.h) */
	bool removed; /* it knows that it is no longer a member */
	bool leaderless; /* it is a member, but has known no leader for some time */
	bool lags; /* its state is too far behind to be used for answers (requests/lag.h) */
	bool quarantined; /* its own state is not trusted and not used for answers */
	size_t
	    requests; /* unanswered ones, including those of other nodes; no watches and no waits for locks */
	const char *last_lie; /* why another node's message was last refused; static; NULL: none was */
};
struct replica_view replica_view(const struct replica *r);
/* What its cluster has imported of etcd, as takeover_make_answer() tells it. */
bool replica_tell_origin(const struct replica *r, struct peer_takeover *out, struct buf *origin);
/* Does it know a leader, and have the role for which it was added? */
bool replica_is_established(const struct replica *r);
/* The cluster that this node's answers come from: its own, or the one that it passes requests to; 0: none. */
uint64_t replica_cluster(const struct replica *r);
/* The same, with the other facts that HTTP workers put into their answers. */
struct ipc_cluster replica_standing(const struct replica *r);
/* Returns the present revision if an HTTP worker may begin any stale watch by itself (docs/decisions/0031), and otherwise 0. */
uint64_t replica_watch_revision(const struct replica *r);
struct raft;
const struct raft *replica_raft(const struct replica *r); /* NULL while unformed */

#endif
