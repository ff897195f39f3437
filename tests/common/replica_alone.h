#ifndef TESTS_COMMON_REPLICA_ALONE_H
#define TESTS_COMMON_REPLICA_ALONE_H

#include "common/ipc/member.h"
#include "common/limits/limit.h"
#include "tests/common/fake_disk.h"
#include "worker/kv/kv.h"
#include "worker/raft/raft.h"
#include "worker/replica/replica.h"

/*
 * A single replica, n1. The test plays everything else: the other nodes of its list (incarnations 2 and 3 at n2:1 and
 * n3:1), its HTTP worker, its lanes and its clock. It keeps everything that the replica sends and answers.
 */
#define ALONE_KEPT_MAX 256
#define ALONE_HASH_EVERY 4
#define ALONE_CLIENT 1
#define ALONE_WALL_MS 100
#define ALONE_PRIORITY_DELAY_MS 4000
#define ALONE_LISTEN_MS 1500 /* before it founds a cluster alone */

struct alone_lane {
	struct lane lane;
	struct lane_work work;
	struct jobs queued;
	const bool *finishes;
	bool is_running;
};

struct alone_answer {
	uint64_t id;
	enum err error;
	enum applied applied;
	bool unled; /* the request had to wait for a leader */
	bool stale; /* this and the next two: of a backup */
	uint64_t lag, age_ms;
	enum limit held_by, refused_by;
	uint32_t held_us;
	struct blob *result;
	char text[512]; /* explains the error */
};

struct alone_frame {
	uint64_t to;
	struct blob *bytes;
};

struct alone {
	struct lane_maker maker;
	struct transport transport;
	const char *members;
	struct span replace_after, write_behind, scrub; /* used from the next start on */
	unsigned level_most; /* the highest feature level that it knows; used from the next start on */
	unsigned load_lanes; /* 0: one; used from the next start on */
	unsigned level_said; /* the level in the hellos of the other nodes */
	unsigned priority; /* used from the next start on */
	uint8_t priority_said; /* `priority_plus_one` in the hellos of the other nodes; 0: the default */
	struct initial_cluster initial; /* borrowed; used from the next start on */
	bool has_login_keys; /* and a time of day, ALONE_WALL_MS; used from the next start on */
	uint64_t login_source; /* likewise */
	bool joins; /* it waits to join a cluster; used from the next start on */
	bool new_cluster; /* likewise */
	const char *first_admins; /* likewise */
	struct fake_disk *disk;
	struct ballast *ballast; /* NULL: the disk never gets full */
	struct tables *tables; /* mem_tables */
	struct alone_lane lanes[9]; /* log, state, maintenance, image, fetch, space, prefetch, two to load */
	size_t lane_count;
	struct replica *replica;
	struct instant now;
	uint64_t self;
	struct alone_answer answers[ALONE_KEPT_MAX];
	size_t answer_count;
	uint64_t stream_id; /* the request that is answered by a stream; 0: none */
	struct buf stream; /* the data of its answers */
	bool stream_over;
	enum err stream_error; /* of the last answer */
	struct alone_frame frames[ALONE_KEPT_MAX];
	size_t frame_count;
	uint64_t visits; /* the cluster to which it passes requests, from its hello */
	char list[256]; /* the founders of its cluster, or those that are to found it, from its hello */
	char peers[256]; /* the addresses that it dials, each followed by a blank */
	uint32_t client; /* the HTTP worker of the next requests; 0: ALONE_CLIENT */
	size_t unsent; /* bytes of answers that the clients of ALONE_CLIENT have not received yet */
	size_t peer_unsent; /* bytes that are queued for each other node */
	bool deaf; /* all connections are silent */
	bool state_waits; /* the state lane works only in alone_state_turn() */
	bool log_waits; /* the log lane works only in alone_log_turn() */
	bool upkeep_waits; /* the maintenance lane doesn't work */
	bool fetch_waits; /* nor does the fetch lane */
	bool prefetch_waits; /* nor the prefetch lane */
	bool load_waits; /* nor the first load lane */
	bool
	    lanes_finish; /* closing lets the lanes finish their work; otherwise it is lost, as when a process dies */
	/* Used from the next start on; 0: the default. */
	uint64_t segment_bytes; /* 0: the least */
	uint64_t log_budget, image_budget, cache_bytes, request_bytes_max;
	uint64_t read, to_read; /* the last progress report while the log was read */
	const char *state_lost; /* used from the next start on; NULL: the state is there */
	bool repairs; /* damage that is found at work is left to a repair; used from the next start on */
	enum replica_part damaged; /* the part that the last start has found damaged */
	int status; /* the exit status with which it has died */
	char why[512]; /* the reason that it gave */
	bool may_die; /* otherwise a fatal error fails the test */
	bool died;
};

/* Creates n1 on an empty disk, with this list of members. */
struct alone *alone_new(const char *members);
void alone_free(struct alone *a);
/* The same on a filesystem with this many free bytes. */
struct alone *alone_new_on(const char *members, uint64_t free);
/* Would n1 open with this list? */
enum err alone_opens(const char *members);
/* Kills the process and starts another one, which must open. */
void alone_kill(struct alone *a);
/* The same, but it may refuse to open. Then there is no replica. */
enum err alone_restart(struct alone *a);

/* Lets this much time pass, with everything that follows on this node, including the lanes' work. */
void alone_pass(struct alone *a, int64_t ms);
/* Lets the log lane do only the oldest of its waiting jobs. */
void alone_log_turn(struct alone *a);
void alone_state_turn(struct alone *a);
/* For a disk's functions: is their caller the state lane? */
bool alone_is_on_state_lane(const struct alone *a);
/* Lets the state lane do all its work, and kills the process before the loop hears of it. */
void alone_state_then_kill(struct alone *a);
/* Lets the maintenance lane and then the state lane do all their work, before the loop hears of it. */
void alone_upkeep_then_state(struct alone *a);
/* n2 or n3 of this cluster says hello, on the dialed or the accepted connection. */
void alone_hello(struct alone *a, uint64_t incarnation, uint64_t cluster, bool dialed);
/* Any node of any cluster says hello, with this id and peer address. */
void alone_hello_as(
    struct alone *a, uint64_t incarnation, const char *id, const char *peer, uint64_t cluster, bool dialed);
/* What the status says is wrong with this node's membership; empty if nothing. Valid until the next call. */
const char *alone_problem(struct alone *a);
/* The warnings in the status, likewise. */
const char *alone_warnings(struct alone *a);
/* Creates n1 as a member of an existing cluster, which follows this leader in term 2. */
struct alone *alone_follower_of(const char *members, uint64_t leader);
/* Creates n1 as the leader of an existing cluster, whose other members n2 and n3 have its whole log. */
struct alone *alone_leader_of(const char *members);
/* Forms the cluster of n1, n2 and n3. */
void alone_form(struct alone *a);
/* Elects n1 with the vote of 2. The others have not accepted any entry yet. */
void alone_elect(struct alone *a);
/* The other node acknowledges n1's whole log. */
void alone_accept(struct alone *a, uint64_t from);
/* n2 and n3 do. */
void alone_accept_all(struct alone *a);
void alone_raft(struct alone *a, struct raft_message *m);
/* Another node sends this frame, which is freed. */
void alone_receive(struct alone *a, uint64_t from, struct buf *frame);
/* The leader sends `count` entries after `prev`, which are all committed. */
void alone_append(struct alone *a, uint64_t leader, uint64_t term, struct raft_pos prev, size_t count);

/* The leader sends one entry after the last one, which is committed at once. Takes the reference to the data. */
void alone_append_one(struct alone *a, uint64_t leader, enum entry_type type, struct blob *data);
/* Appends an operation of one step. */
void alone_put_txn(struct buf *out, const struct kv_step *step);
/* The leader sends and commits such an operation of its own. */
void alone_replicate(struct alone *a, uint64_t leader, const struct kv_step *step);
/* Another node forwards a write without effect, from this run of it and with this number. */
void alone_forward(struct alone *a, uint64_t from, uint64_t start, uint64_t term, uint64_t number);
/* The same with this operation and all other fields of the frame. */
void alone_forward_as(
    struct alone *a, uint64_t from, uint64_t start, const struct peer_forward *as, struct bytes txn);

void alone_write(struct alone *a, uint64_t id, const char *key);
/* With a value of this size. */
void alone_write_bytes(struct alone *a, uint64_t id, const char *key, size_t size);
/* A read that only the leader may answer. */
void alone_write_to_leader(struct alone *a, uint64_t id, const char *key);
void alone_compact(struct alone *a, uint64_t id, uint64_t revision);
void alone_read(struct alone *a, uint64_t id, enum read_level level, const char *key);
/* Asks for a change of the members. */
void alone_change(struct alone *a, uint64_t id, const struct member_change *c);
/* REQUEST_STATUS or REQUEST_PROBE, which are answered with a status. */
void alone_ask(struct alone *a, uint64_t id, enum request_kind kind);
/* Lists all keys. */
void alone_list(struct alone *a, uint64_t id, enum read_level level);
/* NULL: it was not answered. */
const struct alone_answer *alone_answered(const struct alone *a, uint64_t id);
/* The number of frames of this type sent since the last alone_clear(), and the last of them. */
size_t alone_sent(const struct alone *a, enum peer_type type);
/* The same for raft's messages; copies the last one to *last, without entries. */
size_t alone_sent_raft(const struct alone *a, enum raft_type type, struct raft_message *last);
void alone_clear(struct alone *a);
/* Drops all answers so far. */
void alone_forget_answers(struct alone *a);
/* The number of the last question for a read index; 0: none was sent. */
uint64_t alone_asked(const struct alone *a);
struct raft_view alone_view(const struct alone *a);

#endif
