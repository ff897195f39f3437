#ifndef WORKER_REPLICA_REQUESTS_WATCHES_WATCH_STATE_H
#define WORKER_REPLICA_REQUESTS_WATCHES_WATCH_STATE_H

#include "worker/kv/history/range_tree.h"
#include "worker/replica/requests/watches/watch_group.h"
#include "worker/replica/requests/watches/watch_pieces.h"
#include "worker/replica/requests/watches/watch_topics.h"

/* The stages of a watch, its position, and what it sends. Only for watch.c, watch_window.c and watch_feed.c. */

enum watch_stage {
	WATCH_NEW,
	WATCH_OPENING, /* its first read is under way */
	WATCH_LIVE, /* gets its events from the feed */
	WATCH_STALLED, /* behind; could not read, and waits for the next sweep */
	WATCH_QUEUED, /* behind; waits for credit and for its turn to read */
	WATCH_READING, /* behind; a read is under way */
	WATCH_STAGES
};

struct watch {
	struct answer_stream stream;
	struct group_member
	    member; /* it waits there while it is queued, or live with a mark that lacks credit */
	enum watch_stage stage;
	TAILQ_ENTRY(watch) in_stage, in_sweep;
	struct kv_watch wants; /* while it is live, watch_update_position() brings the position up to date */
	enum read_level level;
	uint32_t time_ms; /* for the first read */
	struct instant sent; /* when its last piece was */
	bool has_request; /* a read waits in r->pendings, under the client's id */
	bool hides_authors; /* as of the present principals */
	bool large; /* its next piece was too large for an HTTP worker that is short of memory */
	bool mark_requested; /* by a MARK that was not answered yet */
	bool in_tree; /* always while it is live; while it is behind, until a feed touches it */
	uint64_t quiet_after; /* behind and in the tree: no feed after this revision has touched it */
	/* While a feed is handed out: the first and the last change in its ranges. */
	bool touched;
	size_t first, last;
	STAILQ_ENTRY(watch) in_touched;
	uint64_t flow; /* of its client's address */
	struct blob *credential; /* NULL: it is empty */
	struct topic_follower follower; /* of the topics of that */
	struct blob *unnarrowed; /* the kv_watch of the request, if that has WATCH_READABLE; otherwise NULL */
	struct blob *encoded; /* `wants` and the ranges borrow from it */
	size_t range_count;
	struct watched_range {
		struct range_node node;
		struct blob *end;
	} ranges[];
};

struct watches {
	TAILQ_HEAD(watch_list, watch) stages[WATCH_STAGES];
	struct watch_list by_sweep; /* all watches; the one that a sweep has visited last is at the end */
	size_t unswept; /* how many more the sweep under way visits; 0: there is none */
	size_t count, reading;
	size_t with_previous; /* those that want replaced records */
	struct watch_groups groups;
	struct watch_topics topics;
	struct range_tree tree;
	uint64_t revision; /* live watches have all events up to here */
	uint64_t slowest; /* the lowest position that the last sweep saw */
	uint64_t behind; /* how many watches it saw below `revision` */
	struct instant sweep_at;
	struct instant led_at; /* when this node last had a leader that can send it entries */
	struct piece_cache cache;
	struct buf piece;
	struct buf large; /* the last kv_watch whose piece had a large event */
};

/* --- stages --- */

void watch_update_position(const struct watches *all, struct watch *w);
void watch_leave_tree(struct watches *all, struct watch *w);
void watch_move(struct watches *all, struct watch *w, enum watch_stage stage);
/* Call it when a watch has got a piece from the window. It becomes live, or reads on. */
void watch_continue(struct replica *r, struct watch *w);
/* The watch does not get the rest of this feed. */
void watch_fall_behind(struct replica *r, struct watch *w);
/* `visit` may end the watch, or move it to another stage. */
void watches_visit(struct replica *r, void (*visit)(struct replica *r, struct watch *w));

/* --- the end --- */

/* Frees a watch whose stream is closed. */
void watch_free(struct watches *all, struct watch *w);
/* Cancels the read that is under way for the watch, if there is one. */
void watch_drop_read(struct replica *r, const struct watch *w);
/* Sends the error, and frees the watch. */
void watch_end(struct replica *r, struct watch *w, enum err e, const char *why);

/* --- sending --- */

uint32_t watch_client(const struct watch *w);
/* Returns the size of the results that wait for the watch's HTTP worker. */
struct unsent watch_unsent(const struct replica *r, const struct watch *w);
/* Must the watch get no events but by a read, which waits for room? */
bool watch_is_backed_up(const struct replica *r, const struct watch *w);
/* Sends a piece without events, whatever the credit. */
void watch_send_position(struct replica *r, struct watch *w);
/* Sends a progress mark, if the watch can take one. */
void watch_mark_progress(struct replica *r, struct watch *w);
/* Sends the progress mark that was requested, if the watch is live. It may have to wait for credit. */
void watch_answer_mark(struct replica *r, struct watch *w);
/* Moves the watch behind the piece, and sends that unless it says nothing else. */
void watch_deliver(struct replica *r, struct watch *w, const struct piece *piece);

#endif
