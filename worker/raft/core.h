#ifndef WORKER_RAFT_CORE_H
#define WORKER_RAFT_CORE_H

#include "common/random.h"
#include "worker/raft/raft_log.h"

/* The private parts of struct raft. Each file in this folder implements one concept of the thesis, and its header has
 * the functions that the other files may call. */

#define WINDOW_MESSAGES 256
#define TICKETS_MAX_OUT 64 /* the initial capacity */
#define READ_ROUNDS_OUT 4
#define CROWD_SLACK (64 * 1024) /* extra bytes for entries that are not proposed by clients: no-ops */
#define ROUNDS_KEPT 64 /* an answer to an older round confirms nothing */

/* How the leader sends the log to a member. PROBE: one append at a time, until one is accepted. STREAM: appends are
 * pipelined in a window (§10.2.2). IMAGE: only heartbeats, because the log no longer has the entries that the member
 * needs (§5). */
enum progress_state { PROGRESS_PROBE, PROGRESS_STREAM, PROGRESS_IMAGE };

struct in_flight {
	uint64_t index; /* the last entry of the append */
	size_t bytes;
};

/* How long a member takes to acknowledge a new entry (pace.c). One entry is timed at a time. */
struct answer_timing {
	uint64_t index; /* 0: none is being timed */
	struct instant since; /* when that entry was added */
	struct instant last_since; /* the same for the last one that was acknowledged; {0}: none was */
	struct span last_took;
	bool was_away, last_was_away; /* the member has connected again during that time */
};

struct progress {
	uint64_t id;
	enum progress_state state;
	uint64_t match, next; /* match < next */
	struct instant matched; /* when `match` rose last */
	unsigned failed_transfers;
	bool paused; /* probing: an append has not been answered yet */
	bool fetching;
	bool down; /* there is no connection */
	bool nudge; /* send an empty append, to find out whether messages were lost */
	bool answered; /* in this term, so `space` is known */
	enum raft_space space;
	uint64_t fed_to; /* raft_feed() */
	bool quarantined; /* as it reported last */
	bool image_asked; /* and it has not been installed yet */
	uint64_t image_round; /* the last round that was sent before the image was over */
	uint64_t match_before; /* `match` at the last heartbeat's answer */
	uint64_t commit_sent;
	struct instant appended; /* when its last append was made */
	uint64_t awaited; /* up to here, entries and their commit are not held back (thrift.h) */
	struct instant reads_until; /* nor is anything until then */
	uint64_t round; /* the highest round that it has answered (§6.4) */
	bool prompt; /* it was in the majority that confirmed the last round */
	/* When that round was sent; before the first answer, when the vote was requested. {0}: never. */
	struct instant confirmed;
	struct instant heard;
	/* A learner's round of catching up (§4.2.1): the commit index at its beginning (0: none has begun), the round
	 * of heartbeats that began it, and the time. */
	uint64_t goal, goal_round;
	struct instant goal_at;
	struct answer_timing timed;
	struct in_flight window[WINDOW_MESSAGES]; /* a ring */
	size_t window_head, window_count, window_bytes;
};

struct thrift {
	struct instant begins; /* nothing is held back before */
	uint64_t index; /* was sent to a majority alone, and must be committed at `due` */
	struct instant due;
	uint64_t late_index; /* the last one that was not */
};

/* The sync that is under way on this node. */
struct stall {
	struct instant since;
	struct instant noticed; /* when it was first found to be overdue; {0}: it is not */
	bool has_tried; /* this leader has added a no-op to time the voters */
	bool gives_way;
};

struct pace {
	struct instant write_began, write_ended;
	struct span write_took;
	struct stall stall;
};

/* A wait for an index to rise. */
struct index_wait {
	bool is_on;
	uint64_t index;
	struct instant since;
};

struct standstill {
	struct index_wait state, quorum;
	struct instant offered; /* when this node last offered its leadership */
	unsigned doublings; /* of the pause after that */
	bool is_offered; /* the next TIMEOUT_NOW that arrives is only an offer */
};

/* The entry that the remaining voters must store before a voter is removed (M13). */
struct removal_trial {
	uint64_t index;
	struct instant until; /* it lapses then, unless the removal is asked for again */
};

struct ticket {
	uint64_t number;
	uint64_t index; /* the last entry that is durable with it; lowered when the log is truncated (E10) */
};

/* A read that waits for the leader's confirmation. */
struct read_wait {
	uint64_t from, start, number;
	uint64_t index; /* 0: the leader has not committed an entry of its term yet (R1) */
	uint64_t round; /* 0: none yet; the read joins the next round, never one under way (R4) */
};

struct messages {
	struct raft_message *data;
	size_t count, cap;
};

struct raft {
	struct raft_options o;
	struct random random;
	enum raft_role role;
	struct raft_hard hard;
	bool hard_dirty;
	uint64_t leader;
	struct raft_log log;

	/* The committed configuration that was in force at log.base, or a later one, and all configurations after it.
	 * The last one is in force. The older ones are kept because truncation may bring them back (M4). On a quarantined
	 * node the first may have index 0: it is empty, or a guess. */
	struct raft_config *configs;
	size_t config_count, config_cap;

	struct instant now; /* the time of the last input that had one */

	/* Timers. */
	struct instant election_at; /* when to start the next election */
	struct instant heartbeat_at, quorum_check_at;
	struct instant heard; /* when the leader was heard last */
	uint64_t timeouts; /* that have passed since then without an election of this node */
	bool lost; /* the leader's connection has closed, and it has not been heard since */
	struct raft_pos answered; /* its last acceptance of an append on this connection */

	/* Elections. */
	enum quorum_vote prevotes[RAFT_MEMBERS_MAX],
	    votes[RAFT_MEMBERS_MAX]; /* parallel to the configuration's members */
	bool
	    stands; /* `votes` still count: it has been a candidate of this term, and no follower or leader since */
	struct instant stood; /* when the votes of this candidacy were requested */
	uint64_t vote_ticket; /* a candidate's own vote counts when this ticket is durable (D2) */
	uint64_t hard_ticket; /* term and vote are durable with it */
	struct instant hard_since; /* when it was given */
	uint64_t term_limit; /* no message raises the term beyond this */
	struct instant term_limit_until;

	/* raft_set_priorities() */
	unsigned priority;
	struct raft_priority priorities[RAFT_MEMBERS_MAX];
	size_t priority_count;
	struct voter_set
	    ruled_out; /* the last leader, and the voters whose logs this node has refused since */

	/* Leading. */
	struct progress *peers; /* all members except this node */
	size_t peer_count;
	struct instant led_since;
	uint64_t led_from_ms; /* log time at that moment */
	struct thrift thrift;
	struct removal_trial trial;
	struct standstill standstill;

	/* Transfer, §3.10. */
	uint64_t transfer_to; /* 0: none under way */
	bool transfer_told;
	bool transfer_is_offer; /* the target may decline (E19) */
	struct instant transfer_until;
	struct instant resign_at; /* a quarantined leader steps down then, unless a transfer is under way */

	/* Space on the disks (space.c). */
	enum raft_space space; /* on this node's disk */
	/* leading: a majority of the voters has space and was heard within an election timeout */
	bool quorum_has_space;
	struct instant yield_at; /* leading without space: when to try the next transfer of leadership */

	/* Reads, §6.4. */
	uint64_t round, round_confirmed;
	bool narrow; /* the last round went to the prompt members only */
	struct instant rounds_sent[ROUNDS_KEPT]; /* by number modulo ROUNDS_KEPT */
	struct read_wait *reads;
	size_t read_count, read_cap;

	/* Durability. */
	uint64_t ticket_given, ticket_durable;
	struct ticket *tickets;
	size_t ticket_count, ticket_cap;
	struct pace pace;

	/* The state. */
	bool quarantined; /* the state is not trusted */
	uint64_t state_at; /* the last index that the state contains */
	/* No entries are handed out to be applied until this ticket is durable. It covers the current term and the
	 * last image. */
	uint64_t apply_ticket;
	bool install, rebase; /* for the next raft_ready() */
	struct raft_pos install_pos;
	uint64_t install_time_ms;
	struct entries fetched; /* read from disk, to be applied */
	bool fetching;

	/* The output of the next raft_ready(); cleared by raft_advance(). */
	struct messages messages, promises;
	struct entries to_persist, to_apply;
	struct raft_read_done *reads_done;
	size_t read_done_count, read_done_cap;
	struct raft_fetch *fetches;
	size_t fetch_count, fetch_cap;
	uint64_t images[RAFT_MEMBERS_MAX];
	size_t image_count;
};

#endif
