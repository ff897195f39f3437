#ifndef WORKER_REPLICA_BASE_CONTEXT_H
#define WORKER_REPLICA_BASE_CONTEXT_H

#include <stdatomic.h>

#include "common/backup_record.h"
#include "common/report/log_limit.h"
#include "worker/replica/base/formation_state.h"
#include "worker/replica/base/join_client.h"
#include "worker/replica/base/options.h"
#include "worker/replica/base/quota_summary.h"
#include "worker/replica/datadir/identity.h"
#include "worker/kv/kv.h"
#include "worker/log/wal.h"
#include "worker/raft/raft.h"

/* The B-tree and the value files on disk. */
struct state_size {
	uint64_t bytes;
	uint64_t used_bytes; /* without the garbage in value files */
	uint64_t value_bytes; /* of the live values alone */
};

#define LOAD_LANES_MAX 4

/* For requests/reads/loaders.c. */
struct load_lane {
	struct work_lane *lane;
	size_t bytes; /* its share of the results that the loop has not taken back */
};

/*
 * Why a turn visits a part (replica/parts.def). Reads and writes bring only the named reasons, and most parts sleep through them.
 * Anything else is WAKE_ALL.
 */
enum wake : uint8_t {
	WAKE_TURN = 1 << 0, /* every turn has it */
	WAKE_LOG = 1 << 1, /* the log lane has made entries durable */
	WAKE_STATE = 1 << 2, /* the state lane has returned work, or slow work waits for it */
	WAKE_APPLIED = 1 << 3, /* writes were applied */
	WAKE_STREAM = 1 << 4, /* a client has opened, credited or ended a stream of answers */
	WAKE_AUDIT = 1 << 6, /* a test checks the parts that sleep (replica/parts.h) */
	WAKE_OTHER = 1 << 7, /* only WAKE_ALL has it, and it wakes every part */
	WAKE_ALL = UINT8_MAX,
};

/* A compaction has raised kv_meta.compacted. Zeroed memory stands for none. */
struct compaction_step {
	uint64_t from, to;
};

/*
 * What the parts of a replica share. Each part is a file with its own header and its own private struct, to which
 * this struct has a pointer. Facts that several parts read are kept here. Each is written by only one part, which is
 * named beside it.
 *
 * Only the loop's thread may use this struct, except for fields that belong to a lane.
 */
struct replica {
	struct replica_env env;
	struct replica_options o; /* its texts are copies */
	struct instant opened;
	struct instant now; /* the time of the current turn; set by every call from outside */
	uint64_t next_number; /* for unused_number() and r->pendings */
	uint8_t wakes, next_wakes; /* enum wake, of this turn and of the next; set by wake_parts() */
	size_t works_over; /* what all lanes have done, and the loop has not taken over (base/work.c) */
	struct schedule *schedule; /* replica/parts.c */

	/* Facts. */
	struct identity identity; /* replica/start.c */
	struct raft *raft; /* NULL while the node has no cluster (replica/start.c) */
	/* The term and the last entry with which this run began (replica/start.c). */
	struct raft_pos opened_at;
	/* The last sync that raft has not timed, and when it returned: of the identity or of the log's clean mark (base/slow_disk.h). */
	struct span other_sync;
	struct instant other_sync_at;
	struct kv_meta meta; /* as of the last apply that the loop has taken over (state/applier.c) */
	struct compaction_step last_compaction; /* that this run has applied; likewise */
	int64_t token_growth; /* likewise */
	struct principals *principals; /* likewise (requests/gate.c) */
	uint64_t principals_version; /* rises whenever they change */
	uint64_t submitted; /* the last index submitted to the state lane (state/applier.c) */
	/* The index of the last write that this node has answered to a client (replica/apply.c). */
	uint64_t acknowledged;
	/* As of the collector's last step; zeros before its first (state/collector_driver.c). */
	struct state_size state_size;
	struct quota_summary quota_summary; /* state/quota_gauges.c */
	enum formation_state formation_state; /* formation_move() */
	char *formation_why; /* explains that state to people; may be NULL; likewise */
	/* Why its own state must not be used; NULL: it may be used (replica/agreement.c). */
	char *quarantined;
	/* No majority has the same state at this index; 0: there is no dispute (replica/agreement.c). */
	uint64_t disputed;
	bool
	    is_unconfirmed; /* the others have ended that dispute, but this state has not been compared yet; likewise */
	/* The cluster that this node passes its requests to without being a member; 0: none (members/visit.c). */
	uint64_t visits;
	bool has_lost_writes; /* that has barred this member (members/lost_writes.c) */
	size_t founder_count; /* that its options name; may be 0 (members/formation.c, etcd_formation.c) */
	uint64_t parent; /* as in this node's hello (replica/start.c) */
	uint64_t founds; /* as in this node's hello (members/etcd_formation.c) */
	enum formation_state way; /* to a cluster: one of the first four states (members/formation.c) */
	struct raft_view seen; /* the leader and term at the end of the last turn (replica/replica.c) */
	struct instant led_since; /* when this node was last elected (replica/replica.c) */
	struct instant
	    transfer_asked; /* when it last began a transfer on request (requests/admin/transfer.c) */
	uint64_t
	    refused_number; /* the last that a leader has refused, if no client's request had it (requests/passing/remote.c) */
	bool hello_due; /* what this node says about itself has changed (members/hello.c) */
	bool peers_due; /* the list of peers to dial may have changed (members/hello.c) */
	const char *last_lie; /* why a message was last refused; NULL: none was (base/lies.c) */
	struct log_limit lie_lines, doubt_lines; /* base/lies.c */

	/* On disk. */
	struct wal *wal; /* the log; only for log/, persist.c and start.c, and used on the log lane */
	struct table *table; /* the state in use */
	struct instant backfill_since; /* when that was opened or replaced, or its backfill last advanced */
	struct kv *kv; /* the state machine on that table; only for state/, and used on the state lane */
	struct work_lane *state_lane; /* only for state/queue.c */
	struct work_lane *log_lane, *maintenance_lane, *image_lane, *fetch_lane, *space_lane;
	struct work_lane *prefetch_lane; /* state/prefetcher.c */
	struct load_lane load_lanes[LOAD_LANES_MAX];
	size_t load_lane_count;
	uint64_t table_switches; /* how often `kv` has gone on to another table; used on the state lane */
	_Atomic(struct lane_failure *) lane_failure; /* lanes_note(); owned */
	bool failed; /* the node can't go on: fatal() was called */

	/* Appends the status of this node (replica/status.c, which depends on all parts). */
	void (*put_status)(struct replica *r, struct buf *out);
	/* Explains what a node without a leader waits for and what to do about it; NULL if nothing in particular. The
	 * caller frees the text (replica/status.c). */
	char *(*describe_wait)(const struct replica *r);
	struct metrics *metrics; /* the caller's, or if it has none, the replica's own */
	struct buf frame, frame_loans; /* a rope; reused for every frame that is sent */

	/* The parts (replica/parts.def, state/state.c). */
	struct nodes *nodes;
	struct entry_times *entry_times;
	struct state_queue *state_queue;
	struct maintenance *maintenance;
	struct space *space;
	struct compaction *compaction;
	struct segments *segments;
	struct log_readers *readers;
	struct retention *retention;
	struct window_saver *window_saver;
	struct write_behind *write_behind;
	struct rebuild *rebuild;
	struct scrubber *scrubber;
	struct collector_driver *collector_driver;
	struct backfiller *backfiller;
	struct purger *purger;
	struct purges *purges;
	struct scan *scan;
	struct answer_streams *answer_streams;
	struct backup *backup;
	struct backup_rota *backup_rota;
	struct shipping *shipping;
	struct present_search *present;
	struct base_debt *base_debt;
	struct log_stream *log_stream;
	struct image_sender *image_sender;
	struct image_receiver *image_receiver;
	struct pendings *pendings;
	struct prompts *prompts;
	struct read_accounts *read_accounts;
	struct read_asks *read_asks;
	struct reads *reads;
	struct fetches *waiting_fetches; /* for the fetch lane; NULL: none */
	bool is_fetching;
	atomic_size_t paused_read_bytes; /* state/read_progress.c */
	struct watches *watches;
	struct gate *gate;
	struct token_clock *token_clock;
	struct waiters *waiters;
	struct reaper *reaper;
	struct renewals *renewals;
	struct quota_keeper *quota_keeper;
	struct hash_secret *hash_secret;
	struct backup_memory *backup_memory;
	enum backup_record seen_backup; /* the highest of this turn; snapshot/ sets it for backup_memory.h */
	struct throttle *throttle;
	struct write_turns *write_turns;
	struct room *room;
	struct lag_watch *lag;
	struct interest *interest;
	struct suspended_search *suspended_searches;
	struct forwarders *forwarders;
	struct health *health;
	struct requests *requests;
	struct founding *founding;
	struct formation *formation;
	struct etcd_formation *etcd_formation;
	struct join *join;
	struct peer_meter *peer_meter;
	struct visit *visit;
	struct leaderless *leaderless;
	struct removal *removal;
	struct login_keys *login_keys;
	struct membership *membership;
	struct change_queue *change_queue;
	struct level_watch *level_watch;
	struct other_clusters *other_clusters;
	struct old_peers *old_peers;
	struct late_call *late_call;
	struct outage *outage;
	struct priority *priority;
	struct persistence *persistence;
	struct applier *applier;
	struct leader_clock *lane_clock; /* the last one that the state lane got (state/leader_clock.c) */
	struct entries *
	    unapplied; /* committed, and behind `submitted`: the first has not found space yet (replica/apply.c) */
	struct agreement *agreement;
	struct gauges *gauges;
};

/* Has the rest of this turn, and the next one, visit the parts that wait for these reasons. It causes no turn by itself. */
static inline void wake_parts(struct replica *r, enum wake reasons)
{
	r->wakes |= (uint8_t)reasons;
	r->next_wakes |= (uint8_t)reasons;
}

/* The node can't go on. Calls env.fatal() once, with the exit status of the process. */
void fail_with(struct replica *r, int status, const char *why);
/* Calls fail_with() for error `e` of `what`, for example "the log". If it is damage that other nodes can repair,
 * leaves a note for the next start. */
void fail_by(struct replica *r, enum err e, const char *what);

/*
 * Between an error on a lane and the end of the process, the lanes still run. None of them may do anything then:
 * nothing may build on the rest of a failed write, sync or commit, and a second sync or commit could succeed without
 * it. lanes_note() notes an error, and lanes_error() returns the first one or ERR_OK. `part` is the part of the node
 * that it concerns, and `what` a constant text as for fail_by(). For use on lanes.
 */
void lanes_note(struct replica *r, enum replica_part part, const char *what, enum err e);
enum err lanes_error(struct replica *r);
/* Calls fail_by() for the first error that was noted. There must be one. */
void fail_by_lanes(struct replica *r);

/* Sends r->frame to this node and empties it. False if it could not be sent (transport_send()). */
bool send_frame(struct replica *r, uint64_t to);

/* For a request or a question of this node. Both come from one counter, so their numbers tell which was first. Never 0, nor
 * a number of an earlier run. */
uint64_t unused_number(struct replica *r);

/* Does this node take part in raft? A removed or barred node keeps its log, but stays silent. */
static inline bool takes_part(const struct replica *r)
{
	return r->formation_state == FORMATION_MEMBER;
}

/* Is it a member of the newest or the committed configuration? Another node may be one that this node does not know
 * yet. This node must have a cluster. */
bool is_known_member(const struct replica *r, uint64_t incarnation);
/* For advice: the flag with which a node of this one's kind joins a cluster. Static memory. */
const char *join_flag(const struct replica *r);
/* The same for the flag that confirms a new cluster. */
const char *new_cluster_flag(const struct replica *r);
/* Is this node the leader? */
bool leads(const struct replica *r);

/* The time on lanes. Always 0 if the caller passed no clock. */
struct instant lane_now(const struct replica *r);

#endif
