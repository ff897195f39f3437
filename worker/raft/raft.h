#ifndef WORKER_RAFT_RAFT_H
#define WORKER_RAFT_RAFT_H

#include "common/clock.h"
#include "common/err.h"
#include "worker/raft/config.h"
#include "worker/raft/message.h"

/*
 * The consensus algorithm of Ongaro's thesis ("Consensus: Bridging Theory and Practice", cited as §), without side
 * effects: no I/O, no clock, no threads, no callbacks; random numbers come from a seed. The caller passes inputs by
 * the functions below, and carries out what raft_ready() returns:
 *
 * 	while (raft_ready(r, &rd)) {
 * 		send(rd.messages);			may leave at once
 * 		install(rd.install, rd.rebase, rd.base);	the state from an image; part of the same ticket
 * 		persist(rd.ticket, rd.hard, rd.entries);	starts; then raft_persisted(r, ticket)
 * 		hold(rd.ticket, rd.promises);		leave only when that ticket is durable
 * 		apply(rd.committed);			in order; already durable on this node
 * 		raft_advance(r);
 * 	}
 *
 * The safety of the algorithm depends on the order of these lines. Persisting is always asynchronous. Each
 * raft_ready() that has something to persist returns a new ticket, one higher than the last, and tickets become
 * durable in order. Completions are identified by tickets and never by log positions: a vote changes no position, and
 * an overwritten entry has the same index as its replacement (E10, D1).
 *
 * Implemented are pre-votes (§9.6), check-quorum and leader stickiness (§6.2, §4.2.3), the leader's disk write in
 * parallel (§10.2.1), pipelined appends in a window (§10.2.2), fast back-off after a conflict (§3.5), a no-op at the
 * start of each term, ReadIndex on leader and followers (§6.4), leadership transfer (§3.10), learners and changes of
 * members by joint configurations (§4), and images for members that need entries which the log no longer has (§5).
 * Beyond the thesis, there are nodes whose disk is slow (raft_set_sync()) or is full (raft_set_space()), and nodes
 * whose state is not trusted (raft_quarantine()).
 */
struct raft;

/* Messages raise a node's term by at most this much in one election timeout (docs/decisions/0027). */
#define RAFT_TERM_STEP (UINT64_C(1) << 24)
/* A new member has seen no election, and its cluster may have begun at a distant term. It takes one up to this at once. */
#define RAFT_FIRST_TERM_MAX (UINT64_C(1) << 52)
/* While this many reads wait for a leader's confirmation, it ignores those of other nodes, as if they had been lost. */
#define RAFT_READS_MAX 65536

struct raft_options {
	uint64_t self; /* this node's incarnation */
	uint64_t start; /* its start counter */
	struct span election, heartbeat;
	size_t message_bytes_max; /* of the entries in one append */
	size_t window_bytes_max; /* of the unanswered appends to one follower */
	/* The most that may be unapplied here, as all is that is uncommitted or not durable; further proposals are refused (C14). */
	size_t uncommitted_bytes_max;
	/* Together with uncommitted_bytes_max this bounds the log's memory. A follower ignores entries beyond the
	 * sum, as if they had been lost, until it has applied those that are committed. */
	size_t cache_bytes; /* applied entries kept in memory for lagging followers */
	/* While a majority answers within this time, rounds for reads go to it alone (rounds.h), and entries go to it
	 * first (thrift.h). 0: always to all. */
	struct span prompt;
	uint64_t seed;
};

/* Consecutive entries of one term. A run ends where the next begins. */
struct raft_run {
	uint64_t term, first;
};

/* What this node's log and state contain at the start. Borrowed for raft_new(), which takes references. */
struct raft_start {
	struct raft_hard hard;
	struct raft_pos base; /* the position before the log's first entry */
	struct raft_pos last;
	uint64_t last_time_ms;
	const struct raft_run *runs; /* of the entries base + 1 to last */
	size_t run_count;
	uint64_t applied; /* the last index in the state, which is therefore committed */
	/* The ENTRY_CONFIG entries, beginning with the one in force at `applied`, which may lie before the log's
	 * beginning. A quarantined node may have none, or begin with a guess at index 0 (raft_lacks_config()). */
	const struct entries *configs;
	const struct entries *tail; /* the entries applied + 1 to last */
	bool quarantined; /* as after raft_quarantine(): then `applied` is base.index and `tail` is empty */
};

/* ERR_DAMAGED: there is no configuration, or one can't be read. */
enum err raft_new(
    struct raft **out, const struct raft_options *o, const struct raft_start *s, struct instant now);
void raft_free(struct raft *r);

/* ---- inputs ---- */

/* Handles timeouts and heartbeats. Call it at raft_deadline() at the latest. */
void raft_tick(struct raft *r, struct instant now);
struct instant raft_deadline(const struct raft *r);

/* Why no correct node can have sent this message, in static memory; NULL if one may have. */
const char *raft_find_lie(const struct raft *r, const struct raft_message *m);
/* The same for any message that only the leader of `term` sends. */
const char *raft_find_leader_lie(const struct raft *r, uint64_t from, uint64_t term);

/* Handles a message from m->from; borrowed. It must have passed raft_find_lie(), and its configurations must be
 * readable. Messages for other nodes are ignored. */
void raft_receive(struct raft *r, const struct raft_message *m, struct instant now);

/* Appends an entry with this data to the leader's log; takes a reference. The position doesn't tell the outcome yet:
 * a later leader may overwrite the entry. Errors: ERR_NOT_LEADER; ERR_BUSY: too many bytes are uncommitted; ERR_FULL:
 * the disk of this node, or of too many voters, has no space for an ENTRY_WRITE. */
enum err raft_propose(
    struct raft *r, enum entry_type type, struct blob *data, struct instant now, struct raft_pos *pos);

/* Like raft_propose(), for a write that frees space. It is refused for space only if this node has NONE. */
enum err raft_propose_from_reserve(
    struct raft *r, struct blob *data, struct instant now, struct raft_pos *pos);

enum raft_change_kind {
	/* adds a learner that is promoted to voter and replaces the member of that name; for a known member, sets its
	 * addresses. With a member id, it replaces the member of that id too. The successor of a learner for good is one itself. */
	RAFT_ADD,
	RAFT_ADD_LEARNER, /* the same, but it stays a learner; it cannot be or replace a voter */
	RAFT_PROMOTE, /* lets the learner with this incarnation become a voter when it has caught up */
	RAFT_REMOVE, /* removes the member of this name or member id; the other fields are ignored */
	RAFT_DESCRIBE, /* replaces the attributes of the member with this incarnation, but not its roles */
	/* Raises the cluster's feature level to m->level, which all members must have announced. */
	RAFT_RAISE,
};

/* Begins a change of members (§4) by proposing its first configuration. The next steps follow automatically, also
 * under another leader. The change is complete when the entry at `pos` is committed; if nothing has to change, `pos`
 * is the current configuration's. Errors: ERR_NOT_LEADER; ERR_CHANGING: another change is under way, or this leader
 * has committed nothing yet (M1, M2), or is new and still waits for the new voters' answers; ERR_NO_QUORUM: a majority of them has
 * not answered within the last election timeout (M13); ERR_CONFLICT: it is the last voter, or an incarnation that was removed; ERR_NOT_FOUND;
 * ERR_TOO_LARGE; ERR_VERSION: the new member, or at RAFT_RAISE a current one, has not announced the feature level. */
enum err raft_change(struct raft *r, enum raft_change_kind kind, const struct raft_member *m,
    struct instant now, struct raft_pos *pos);
/* For a leader: false while another change is under way, or it has committed nothing yet. */
bool raft_may_change(const struct raft *r);

/* Asks for the index that the state must have applied before it can answer a linearizable read (§6.4). The index
 * arrives as a raft_read_done with this number. It may never arrive, because messages are lost and leaders change;
 * then ask again with a new number. ERR_NO_LEADER: there is nobody to ask. */
enum err raft_read(struct raft *r, uint64_t number, struct instant now);

/* Tells the leader that a client of this member waits for the entry at `index`, so it must not be held back (thrift.h). */
void raft_await(struct raft *r, uint64_t peer, uint64_t index);

/* Transfers leadership (§3.10) to this voter, or if `target` is 0 to an up-to-date one, preferably with free disk space and a
 * high priority. The target receives the rest of the log and is then told to start an election. Until it leads, or
 * the transfer's time is up (T2), proposals return ERR_NOT_LEADER. Errors: ERR_NOT_LEADER; ERR_BUSY: another
 * transfer is under way; ERR_NOT_FOUND: there is no such other voter, or its disk is full and this node's is not. */
enum err raft_transfer(struct raft *r, uint64_t target, struct instant now);

/* Is such a transfer under way? A quarantined leader is always about to make one. */
bool raft_is_handing_over(const struct raft *r);

/*
 * Tells the core when the disk began the sync that is under way; INSTANT_NEVER: there is none. Call it before each raft_tick().
 * While a sync takes longer than an election timeout, the node starts no election. A leader then transfers its leadership
 * to a voter whose disk is much faster, and steps down if that fails. Without such a voter it goes on leading (E16).
 */
void raft_set_sync(struct raft *r, struct instant since, struct instant now);

/*
 * Tells the core how much space is left on this node's disk; initially enough. While it is SHORT, a leader proposes
 * no writes and transfers its leadership to a voter with space; a follower waits longer before it starts an election.
 * At NONE, the node also ignores writes from other leaders, as if they had been lost. No-ops and configurations are
 * always accepted, so that the cluster can still elect leaders and serve reads.
 */
void raft_set_space(struct raft *r, enum raft_space space, struct instant now);

struct raft_priority {
	uint64_t id;
	unsigned priority;
};
/*
 * Tells the core the priorities of this node and of the members that it hears; copies. A leader prefers a successor of a higher one.
 * A node with 0 leaves the first elections to voters with more, unless its log is newer than theirs (E20). The core never seeks the
 * leadership for a priority: its caller knows better whether the node is healthy.
 */
void raft_set_priorities(struct raft *r, unsigned own, const struct raft_priority *list, size_t count);

/* Lets the leader send this member the entries up to `index`, although its space is SHORT. It lasts for this term. */
void raft_feed(struct raft *r, uint64_t peer, uint64_t index);
/* Does this node lead a member whose space is SHORT? */
bool raft_has_short_peer(const struct raft *r);

/* Everything up to this ticket is durable. */
void raft_persisted(struct raft *r, uint64_t ticket, struct instant now);

/* The state contains everything up to this index, so older entries may be dropped from memory. */
void raft_applied(struct raft *r, uint64_t index);

/* Passes the entries that a raft_fetch asked for; takes references. The list is empty if the log has been truncated
 * or compacted in the meantime. */
void raft_fetched(struct raft *r, uint64_t peer, const struct entries *entries);

/* ---- images, §5 ---- */

/* The log was compacted on disk and now begins after `base`. The state must contain `base` durably; on a quarantined
 * node it is enough that `base` is committed and durable. A `base` before the log's beginning has no effect. */
void raft_compact(struct raft *r, struct raft_pos base);

/*
 * From now on this node's state is not trusted, until raft_install() replaces it. No entries are handed out to be
 * applied. The node still appends, acknowledges and votes, but is no target of a transfer, and stands only when the others have
 * elected nobody for some timeouts (E18). As a leader it takes no entries, asks for no images, and transfers its leadership. It steps
 * down if nobody has taken over or stored more of its log within an election timeout, even if it is the only voter.
 */
void raft_quarantine(struct raft *r, struct instant now);
bool raft_is_quarantined(const struct raft *r);

struct raft_image {
	struct raft_pos pos; /* the last entry that it contains */
	uint64_t time_ms; /* of that entry */
	uint64_t config_index; /* the configuration in force at `pos`: its entry's data, borrowed */
	struct blob *config;
	/* In which its sender led, so everything in it was committed by then; at least pos.term (asserted). */
	uint64_t term;
};

/* As raft_find_lie(). An image must pass this before raft_install(). */
const char *raft_find_image_lie(const struct raft *r, const struct raft_image *image);

/*
 * Replaces the state by an image that is complete and durable, but not in use yet. Returns false and does nothing if
 * the image is not newer than what is applied (S1), or on a quarantined node, if it ends before the log's beginning.
 *
 * If the log contains image->pos, the entries after it stay. On a quarantined node this holds even if more had been
 * applied. Otherwise all entries are removed, and the log restarts after pos.
 *
 * The next raft_ready() has `install` set. Until its ticket is durable, no entries are handed out to be applied;
 * those that follow come after pos. Call raft_applied() when the image is in use. The node is no longer quarantined.
 *
 * Call it only after raft_ready() has returned the previous image (asserted), and not while the log is being
 * compacted and raft_compact() has not been called yet: a quarantined node's image could end before the new
 * beginning. An unreadable configuration ends the process, because it was committed.
 */
bool raft_install(struct raft *r, const struct raft_image *image, struct instant now);

/* An image that raft_ready.images asked for is over. The peer's state now contains everything up to `index` durably;
 * 0: it failed. Ignored for nodes that are no members, or for which no image was asked. */
void raft_image_over(struct raft *r, uint64_t peer, uint64_t index, struct instant now);

/* ---- connections ---- */

/* The node has just started, and knows its space. If it hears no leader within one or two heartbeats, it asks for pre-votes (E15). */
void raft_started(struct raft *r, struct instant now);
/* The connection on which this peer's messages arrive has closed. If the peer is the leader and isn't heard again
 * within 5 to 50 ms, an election starts. So a crashed leader costs milliseconds, not an election timeout. */
void raft_lost(struct raft *r, uint64_t peer, struct instant now);
/* From now on messages to this peer are lost, or arrive again. */
void raft_unreachable(struct raft *r, uint64_t peer);
void raft_reachable(struct raft *r, uint64_t peer);
/* This peer may have lost entries that it had acknowledged. The leader counts them only when they are acknowledged
 * again. */
void raft_forgot(struct raft *r, uint64_t peer);

/* ---- output ---- */

struct raft_read_done {
	uint64_t number, index;
};

/* Entries that must be read from disk: for a lagging follower, or if `peer` is this node, to be applied here. */
struct raft_fetch {
	uint64_t peer, index;
	size_t bytes_max;
};

/* Valid until raft_advance(). */
struct raft_ready {
	const struct raft_message *messages;
	size_t message_count;
	uint64_t ticket; /* the last one; new if there is something to persist */
	bool persist, hard_changed;
	/*
	 * An image replaces the state. Required order: everything handed out earlier and this `hard` become durable;
	 * the state is switched; if `rebase` is set, all entries of the log are removed, and it restarts after `base`
	 * with this log time; then `entries` are appended. `persist` is true.
	 */
	bool install, rebase;
	struct raft_pos base;
	uint64_t base_time_ms;
	struct raft_hard hard;
	const struct entry *entries;
	size_t entry_count;
	const struct raft_message *promises;
	size_t promise_count;
	const struct entry *committed;
	size_t committed_count;
	const struct raft_read_done *reads;
	size_t read_count;
	const struct raft_fetch *fetches;
	size_t fetch_count;
	/* Members that need an image. Each is listed once until raft_image_over(). The request is void when this node
	 * stops leading in this term, or when the member is removed. */
	const uint64_t *images;
	size_t image_count;
};

/* Returns false if there is nothing to do. */
bool raft_ready(struct raft *r, struct raft_ready *rd);
void raft_advance(struct raft *r);

/* ---- inspection ---- */

enum raft_role { RAFT_FOLLOWER, RAFT_PRE_CANDIDATE, RAFT_CANDIDATE, RAFT_LEADER };

struct raft_view {
	enum raft_role role;
	uint64_t term, vote, leader; /* leader 0: unknown */
	struct raft_pos last;
	/* applied: handed out to be applied; an image may lower it */
	uint64_t first, commit, applied, durable;
	struct instant heard; /* when a follower heard the leader last; {0}: never */
};
struct raft_view raft_view(const struct raft *r);
const char *raft_role_name(enum raft_role role);

/* The configuration in force; valid until the next input. */
const struct raft_config *raft_config(const struct raft *r);
/* The last committed configuration, or if none is known to be committed, the first one. */
const struct raft_config *raft_config_committed(const struct raft *r);

/* The one in force at an entry that some node knows to be committed; NULL if this node cannot tell. */
const struct raft_config *raft_config_at(const struct raft *r, struct raft_pos committed);
/* Has this node lost, with its state, the configuration that was in force at the log's beginning? Sets *base to that position. */
bool raft_lacks_config(const struct raft *r, struct raft_pos *base);
/* Passes what raft_config_at() has returned on another node for that position; takes a reference. Ignored if it is outdated or malformed. */
void raft_learn_config(struct raft *r, uint64_t base, uint64_t index, struct blob *data);

/* On a leader, how long the oldest unapplied entry has been waiting, since it was proposed or since this node began
 * to lead. An entry that is proposed now will hardly be applied sooner. 0 on other nodes, and if nothing waits. */
struct span raft_backlog(const struct raft *r, struct instant now);

/* How long the last write to this node's log took, from its own start. 0 if there was none for a minute. */
struct span raft_write_time(const struct raft *r, struct instant now);

/* What the sync under way says about the disk. SLOW: it takes longer than an election timeout. HANGS: this leader gives way
 * for it, or it takes ten election timeouts and much longer than the last write. */
enum raft_disk { RAFT_DISK_WORKS, RAFT_DISK_SLOW, RAFT_DISK_HANGS };
enum raft_disk raft_disk(const struct raft *r, struct instant now);

/* On a leader, the log time that an entry would get now. */
uint64_t raft_time_ms(const struct raft *r, struct instant now);
/* On a leader, when the log time will be `time_ms`, which must lie ahead. */
struct instant raft_time_reaches(const struct raft *r, uint64_t time_ms);

/* Does this node lead, and has a majority confirmed that since an election timeout ago? The time counts from when the
 * leader asked, not from when the answers arrived. */
bool raft_confirmed(const struct raft *r, struct instant now);

/* Would this node propose a write now? True for a confirmed leader with disk space that is not transferring its
 * leadership. */
bool raft_accepts(const struct raft *r, struct instant now);

/* What the leader knows about a member. False on other nodes, and for nodes that are no members. */
struct raft_peer_view {
	uint64_t match, next;
	enum raft_space space; /* as it reported last */
	struct instant
	    heard; /* or when this node began to lead; {0}: it was added since, and has not answered */
	bool answered; /* in this term */
	bool needs_image; /* it applies no further entries until it has installed one */
	bool quarantined; /* as it reported last */
	struct instant
	    confirmed; /* when the last heartbeat that it has answered was sent; {0}: none in this term, or since its last image */
};
bool raft_peer_view(const struct raft *r, uint64_t peer, struct raft_peer_view *out);

/* The term of the entry at `index`; 0 if the log does not have it. */
uint64_t raft_term_at(const struct raft *r, uint64_t index);

/* Two reasons of raft_find_lie() that a correct node gives after a majority has lost committed entries. */
#define RAFT_CONTRADICTION "it contradicts a committed entry"
#define RAFT_UNSENT_ENTRIES "it acknowledges entries that were never sent"
/* For the second: makes the next probe of this member name the leader's last entry, by which it notices the first. */
void raft_probe_end(struct raft *r, uint64_t peer);
/* For the first: the node neither leads nor knows a leader afterwards. */
void raft_withdraw(struct raft *r, struct instant now);

#endif
