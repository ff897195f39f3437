#ifndef WORKER_REPLICA_BASE_OPTIONS_H
#define WORKER_REPLICA_BASE_OPTIONS_H

#include "common/os/ballast.h"
#include "common/clock.h"
#include "common/os/disk.h"
#include "common/ipc/ipc.h"
#include "common/limits/limit.h"
#include "common/os/lane.h"
#include "common/report/metric.h"
#include "worker/replica/base/takeover_rule.h"
#include "worker/replica/datadir/part.h"
#include "worker/kv/table/tables.h"

/* What the caller passes to replica_open() (worker/replica/replica.h): interfaces to the outside, and options. */

struct unsent;

struct replica_env {
	struct disk *disk; /* the data directory; locked by the caller */
	/* On the same disk, of replica_ballast_bytes(). NULL: the disk never gets full. */
	struct ballast *ballast;
	struct tables *tables; /* none of them may be open */
	struct transport *transport;
	struct lane_maker *lanes;
	/* Called exactly once for each request, or several times for a stream; the answer is borrowed for the call.
	 * Never called from within replica_request(). */
	void (*answer)(void *arg, uint32_t client, const struct ipc_answer *answer);
	/* Tells how many bytes of results this client has been given that have not reached their recipients yet.
	 * NULL: answers arrive at once. When the number falls, the caller must run a turn. */
	void (*unsent)(void *arg, uint32_t client, struct unsent *out);
	/* As ipc_lend(), for a result that this client is to get. May be NULL. */
	struct ipc_loan *(*lend)(void *arg, uint32_t client, size_t size);
	/* The node can't go on, for example because a sync failed. Called once, on the loop's thread. The worker
	 * exits with this status (sysexits.h); the simulator ends this run of the node. */
	void (*fatal)(void *arg, int status, const char *why);
	/* Reports progress while replica_open() reads; `doing` is static memory. May be NULL. */
	void (*progress)(void *arg, const char *doing, uint64_t done, uint64_t total);
	/* Another member has called replica_send_vitals(). Borrows the bytes for the call. May be NULL. */
	void (*vitals)(void *arg, uint64_t incarnation, struct bytes json);
	/* The text for the answer to a status, borrowed until the next call. May be NULL. */
	const char *(*findings)(void *arg, bool for_admin);
	void *arg;
	/* Set if replica_open() returns ERR_DAMAGED: the damaged part; may be NULL. */
	enum replica_part *damaged;
	uint64_t seed; /* for random timeouts */
	struct metrics *metrics; /* what the replica counts; may be NULL */
	/* The time on lanes, called from their threads. NULL: the time stands still. */
	struct instant (*clock)(void *arg);
	/* The time of day, as clock_wall_ms(). NULL: the writes that this node proposes have none. */
	uint64_t (*wall_clock)(void *arg);
	/* Makes bytes that nobody can guess. It needs wall_clock. NULL: the node has no keys for logins. */
	void (*make_secret)(void *arg, uint8_t *out, size_t size);
};

struct unsent {
	size_t all, here; /* the bytes of all results, and of those that are still in this process */
	bool watches_full; /* the client has room for small pieces of events at most */
	bool watches_overdrawn; /* not even for those */
};

/* The cluster that a node gets in etcd's way, if it has none (worker/replica/members/etcd_formation.h). */
struct initial_cluster {
	/* A configuration of unstarted members, in the same order on all founders; NULL: there is none. */
	struct blob *members;
	/* Of this node among them; 0: they are only some members to ask, as in a repair. */
	uint64_t member_id;
	bool exists; /* the node joins it, and founds none */
	/* It has only this node and the default token. kubeadm upgrade gives every member such flags, so they fit any cluster. */
	bool is_generic;
	/* The members are those of an etcd, whose data the node has; borrowed for good. Or NULL. */
	struct takeover *takeover;
	/* If the node has taken over at an earlier start, `source` of that takeover; borrowed for good. */
	struct bytes etcd_source;
};

/* Borrowed for replica_open(). */
struct replica_options {
	const char *id;
	const char *peer; /* the address for other nodes, host:port */
	const char *http; /* the address for clients, with scheme */
	const char *build; /* the program's version, which other nodes are told */
	const char *members; /* [cluster] members, "n1=host:port, n2=..."; "" if empty */
	const char *first_admins; /* [access] first_admin; NULL is empty */
	uint64_t
	    etcd_settings; /* that a cluster gets if this node founds it in etcd's way: enum cluster_setting */
	bool joins; /* it waits for other nodes to give it a cluster; its first write forms none */
	const char *peer_urls, *client_urls; /* as in struct raft_listing; NULL is empty */
	struct initial_cluster initial; /* comes before `joins` and `members` */
	unsigned learners_max; /* for MEMBER_RESERVE */
	bool awaits_past; /* see past_is_awaited() */
	/* If damage is found at work and there are other voters, leave a note for the next start
	 * (datadir/repair_note.h). */
	bool repairs;
	/* Why the state was set aside; another node's will replace it. NULL: it was not. */
	const char *state_lost;
	/* A node with the id of a member may replace that member after this much silence; 0: never. */
	struct span replace_after;
	bool new_cluster; /* form a cluster of one node, even if another cluster knows this id */
	struct span listen_first; /* before it founds a cluster alone; 0: the default */
	struct span election, heartbeat, prompt; /* as in struct raft_options */
	const char *zone; /* NULL is empty */
	unsigned priority; /* as in struct raft_priority */
	struct span priority_delay; /* members/priority.h */
	struct span request; /* the longest time that a request may wait */
	uint64_t segment_bytes;
	/* The limit for all files of the log, and the additional limit while images need the log; 0: the default. */
	uint64_t log_budget, image_budget;
	uint32_t requests_max; /* the most requests in progress */
	uint64_t request_bytes_max;
	uint64_t result_bytes; /* bytes of results on their way to clients; 0: the default */
	/* Bytes of results that the state lane produces before the loop takes them; 0: the default. */
	size_t lane_bytes;
	unsigned load_lanes; /* that read the values of large results; 0: one */
	/* The bytes of a result whose values the state lane reads itself; 0: the default. */
	size_t placeholders_from;
	size_t rebuild_bytes; /* what a rebuild of the state reads at a time; 0: the default */
	struct span scrub; /* from one scrub of the state to the next; 0: there are none */
	uint64_t slice_work; /* of a read on the state lane (worker/kv/read.h); 0: the default */
	size_t scrub_bytes; /* what a scrub reads at a time; 0: the default */
	size_t collector_bytes; /* what the collector of value files reads at a time; 0: the default */
	size_t listed_changes; /* an entry with more is large (worker/kv/kv.h); 0: the default */
	uint64_t cache_bytes; /* entries kept in memory for lagging followers */
	struct span write_behind; /* how long the state may put off a commit; 0: it commits each batch */
	/* The limits of the window of recent changes (worker/kv/history/window.h); 0: the default. */
	struct span window_age;
	struct span window_step; /* revisions age out this often; 0: continuously */
	uint64_t window_memory, window_disk, window_disk_least;
	uint64_t login_source; /* as in struct ipc_login_key */
	struct span access_grace; /* how old this node's knowledge of the principals may be; 0: the default */
	uint64_t image_rate; /* bytes per second for an image to another node; 0: unlimited */
	/* Limits for the entries in one message, on their way to one follower, and uncommitted; 0: the default. */
	size_t message_bytes_max, window_bytes_max, uncommitted_bytes_max;
	/* The states of all nodes are compared at each multiple of this index. Must be the same on every node. 0: the
	 * default. */
	uint64_t hash_every;
	uint64_t state_quota; /* [state] quota, which counts while this node leads; 0: none */
	uint32_t quota_count_keys; /* that one entry counts for a new quota; 0: the default */
	unsigned level_most; /* the highest feature level that this program knows */
};

#endif
