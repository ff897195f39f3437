#ifndef CTL_ETCD_PIECES_H
#define CTL_ETCD_PIECES_H

#include "common/buf.h"

/*
 * Cuts the messages of a gRPC response into pieces, so that a message of any size needs little memory. A piece has whole fields,
 * and so it is a message of the same type. A message of up to PIECE_BYTES is one piece.
 */

#define PIECE_BYTES ((size_t)64 * 1024)
/* One field, such as a record. etcd advises against requests above 10 MiB. */
#define PIECE_FIELD_BYTES_MAX ((size_t)12 << 20)

/* Zeroed memory is the state at the beginning of a response. */
struct pieces {
	struct buf in;
	size_t taken; /* the bytes of `in` that were handed out as pieces */
	bool within; /* a message has begun */
	size_t left; /* the bytes of that message that were not handed out yet */
};

struct piece {
	struct bytes fields;
	bool last; /* of its message */
};

enum pieces_result { PIECES_READ, PIECES_INCOMPLETE, PIECES_MALFORMED, PIECES_TOO_LARGE };

void pieces_free(struct pieces *p);
void pieces_add(struct pieces *p, struct bytes more);
/* The piece is valid until pieces_add(). */
enum pieces_result pieces_next(struct pieces *p, struct piece *out);
/* Have all added bytes been handed out, and do they end with a whole message? */
bool pieces_are_done(const struct pieces *p);

#endif
