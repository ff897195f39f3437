#ifndef WORKER_REPLICA_DATADIR_ALONE_NOTE_H
#define WORKER_REPLICA_DATADIR_ALONE_NOTE_H

#include "common/format/data_dir.h"

/* The note that this node has founded a cluster alone, from an empty directory or as etcd's only voter (docs/decisions/0097). */
struct alone_note {
	uint64_t cluster; /* that it has founded */
	uint64_t caller; /* the other cluster whose leader has taken it for a member; 0: none has */
};

/* Both are durable. Writing replaces an earlier note. */
enum err alone_note_write(const struct alone_note *n, struct disk *d);
enum err alone_note_forget(struct disk *d);
/* Errors: those of checked_file_read(). *out is then all zeros. */
enum err alone_note_read(struct alone_note *out, struct disk *d);

#endif
