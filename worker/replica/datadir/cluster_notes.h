#ifndef WORKER_REPLICA_DATADIR_CLUSTER_NOTES_H
#define WORKER_REPLICA_DATADIR_CLUSTER_NOTES_H

#include "common/os/disk.h"

/* Small notes beside the identity. Each names what it is about, so one that a repair or a recovery has outdated does not count. Writes are durable. */

/* This incarnation holds committed entries that its cluster has lost (members/lost_writes.h). */
enum err lost_writes_note_write(struct disk *d, uint64_t incarnation);
/* ERR_OK if there is such a note, or ERR_NOT_FOUND. An incarnation of 0 stands for any. Other errors: those of checked_file_read(). */
enum err lost_writes_note_read(struct disk *d, uint64_t incarnation);
/* For a recovery. Once the identity is damaged, nothing would tell that the note is outdated. A missing one is no error. */
enum err lost_writes_note_remove(struct disk *d);

/* This node has made `cluster` from the data of `parent`, by a restore, a promotion or a recovery. */
enum err parent_note_write(struct disk *d, uint64_t cluster, uint64_t parent);
/* Returns the parent; 0 if none is known. */
uint64_t parent_note_read(struct disk *d, uint64_t cluster);

#endif
