#ifndef WORKER_REPLICA_DATADIR_IDENTITY_H
#define WORKER_REPLICA_DATADIR_IDENTITY_H

#include "common/format/data_dir.h"

/*
 * The identity of a node: its name, its random incarnation, which no other node ever has, its start counter, and its
 * cluster.
 *
 * A node joins or forms a cluster by writing the cluster's id here, before it does anything else. Until the phase is
 * IDENTITY_FORMED, the rest (the log with its first entry) can be created again from this file. After that, a missing
 * log is damage and never a fresh start. A removed or replaced node stays removed: its incarnation never becomes a
 * member again.
 */
enum identity_phase {
	IDENTITY_UNFORMED = 0,
	IDENTITY_FORMING = 1,
	IDENTITY_FORMED = 2,
	IDENTITY_REMOVED = 3
};

struct identity {
	char *id;
	uint64_t incarnation; /* 63 bits, not 0 */
	uint64_t start;
	uint64_t boot; /* random, new at each start; not on disk */
	enum identity_phase phase;
	uint64_t cluster;
	struct blob *founding; /* NULL while the node has no cluster */
};

/* Reads DATA/identity, or creates it in an empty directory. Increments the start counter and saves it durably.
 * Errors, all logged: ERR_CONFLICT (the directory belongs to another id), ERR_DAMAGED, ERR_VERSION. */
enum err identity_open(struct identity *out, struct disk *d, const char *id);
/* Gives an existing identity this id, durably. Errors as for identity_read(), but a missing file is none. */
enum err identity_rename(struct disk *d, const char *id);
/* Only reads the file; `boot` is 0. Errors: ERR_NOT_FOUND (not logged), ERR_DAMAGED, ERR_VERSION (logged). */
enum err identity_read(struct identity *out, struct disk *d);
/* What the directory holds. Errors: those of listing it. */
enum err identity_judge_directory(struct disk *d, enum data_kind *out);
/* Returns a random id for a new cluster; never 0. */
uint64_t identity_new_cluster(void);
/* Returns the identity of a new node that has never been started and has no cluster. Copies the id. */
struct identity identity_new(const char *id);
/* Replaces the file durably. */
enum err identity_save(const struct identity *i, struct disk *d);
void identity_free(struct identity *i);

#endif
