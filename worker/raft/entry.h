#ifndef WORKER_RAFT_ENTRY_H
#define WORKER_RAFT_ENTRY_H

#include "common/wire.h"

/*
 * The entries of the log. Raft uses an entry's position, log time and type. Its data is read only by the state
 * machine (ENTRY_WRITE) or as a configuration (ENTRY_CONFIG).
 */
struct raft_pos {
	uint64_t term, index;
};

/* No term, index or start counter gets this far by counting. The room above it keeps sums from overflowing. */
#define RAFT_COUNTER_MAX (UINT64_MAX / 2)

/* Used on disk and between nodes, so numbers are never reused. A node that meets an unknown type stops; skipping the
 * entry would make its state differ from the others. */
enum entry_type {
	ENTRY_NOOP =
	    /* the first entry of each term (§3.6.2, §6.4); with data: asks for the state's hash
	     * (worker/replica/agreement.c) */
	1,
	ENTRY_CONFIG = 2, /* the members of the cluster (§4) */
	ENTRY_WRITE = 3, /* an operation on the state; worker/kv/ reads it */
};

struct entry {
	struct raft_pos pos;
	uint64_t time_ms; /* log time; never decreases from one entry to the next */
	enum entry_type type;
	struct blob *data; /* never NULL; shared */
};

/* An array of entries; each holds a reference to its blob. */
struct entries {
	struct entry *data;
	size_t count, cap;
};
typedef struct entries wire_entries;

/* What a node must never forget: its term, and for whom it voted in it (0: nobody). §3.4 */
struct raft_hard {
	uint64_t term, vote;
};

bool raft_pos_equal(struct raft_pos a, struct raft_pos b);
/* Returns <0, 0 or >0. The position with the later term is more up to date; in the same term, the one with the higher
 * index (§3.6.1). */
int raft_pos_compare(struct raft_pos a, struct raft_pos b);

/* Appends an entry, and takes its own reference to the data. */
void entries_add(struct entries *list, const struct entry *e);
/* Drops the references and the array. The list is empty afterwards and can be used again. */
void entries_free(struct entries *list);
/* Tells the entries of one index apart, also in two logs that Raft has never compared. Names of files have it, so it must not change. */
uint32_t entry_tag(uint64_t term, uint64_t time_ms);
/* The approximate size of an entry in a message or in the log. */
size_t entry_bytes(const struct entry *e);

void wire_put_entries(struct buf *b, struct entries list);
/* The same for a rope (common/rope.h), which borrows the larger data. `loans` NULL: it copies all. */
void entries_put_lending(struct buf *b, struct buf *loans, struct entries list);
/* Copies the data into new blobs. The caller frees the list with entries_free(), also after an error. */
struct entries wire_get_entries(struct reader *r);

#endif
