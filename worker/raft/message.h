#ifndef WORKER_RAFT_MESSAGE_H
#define WORKER_RAFT_MESSAGE_H

#include "worker/raft/entry.h"

/* The messages between raft cores, as values. Nodes are named by their incarnations. */

#define WIRE_TABLE "worker/raft/message.def"
#define WIRE_PREFIX raft
#include "common/wire_declare.h"

/* Free space on a node's disk. SHORT: the disk counts as full, and the node takes no writes. NONE: the reserve that
 * it keeps for that case is nearly used up, too (docs/decisions/0009). */
enum raft_space { RAFT_SPACE_ENOUGH, RAFT_SPACE_SHORT, RAFT_SPACE_NONE };

enum raft_type {
#define MSG(NAME, name, number, fields) RAFT_##NAME = number,
#include "worker/raft/message.def"
#undef MSG
};

struct raft_message {
	enum raft_type type;
	uint64_t from, to, term;
	union {
#define MSG(NAME, name, number, fields) struct raft_##name name;
#include "worker/raft/message.def"
#undef MSG
	};
};

/* "APPEND" etc., for logs and test transcripts; static memory. */
const char *raft_type_name(enum raft_type type);

void raft_message_put(struct buf *b, const struct raft_message *m);
/* The same for a rope (common/rope.h), which borrows the data of large entries. */
void raft_message_put_lending(struct buf *b, struct buf *loans, const struct raft_message *m);
/* False if the message is malformed. In both cases the caller must call raft_message_free(). */
bool raft_message_get(struct bytes from, struct raft_message *m);
/* Frees the entries of an APPEND. The message must not be used afterwards. */
void raft_message_free(struct raft_message *m);

#endif
