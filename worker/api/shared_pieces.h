#ifndef WORKER_API_SHARED_PIECES_H
#define WORKER_API_SHARED_PIECES_H

#include "common/buf.h"
#include "common/ipc/ipc.h"

/*
 * The last pieces of events that several watches have got (ANSWER.shared). Each has events, and ends with a whole revision. The first
 * route that needs one in a form leaves that form here, and the others copy it. Zeroed memory has no pieces.
 */
enum piece_form { PIECE_ETCD, PIECE_SSE, PIECE_LINES, PIECE_FORMS };

struct shared_piece {
	uint64_t number;
	struct buf events; /* a kv_events */
	struct buf forms[PIECE_FORMS]; /* empty: not made yet */
};

struct shared_pieces {
	struct shared_piece slots[IPC_SHARED_SLOTS];
};

/* Returns the piece of an answer with `shared`. Copies its result, unless that is known. */
struct shared_piece *shared_pieces_take(struct shared_pieces *all, const struct ipc_answer *a);
void shared_pieces_drop_forms(struct shared_pieces *all);
/* It is empty afterwards. */
void shared_pieces_free(struct shared_pieces *all);

#endif
