#ifndef WORKER_REPLICA_DATADIR_REPAIR_NOTE_H
#define WORKER_REPLICA_DATADIR_REPAIR_NOTE_H

#include "worker/raft/entry.h"
#include "worker/replica/datadir/identity.h"
#include "worker/replica/datadir/part.h"
#include "worker/kv/table/tables.h"

/*
 * A node whose own files are damaged gets its data back from the other members (docs/decisions/0017).
 *
 * If the state is damaged, it is set aside, and the leader sends an image of its own; the node keeps its vote. If the
 * log or the identity is damaged, the node may have forgotten promises that it made. Then everything is set aside,
 * and the node joins again with a new incarnation. DATA/repair remembers the progress between starts. Only the
 * operator ever deletes the old files.
 *
 * The caller must find out whether the other members can do without this node before it sets anything aside.
 */
enum repair_stage {
	REPAIR_FOUND = 1, /* the running node has found damage */
	REPAIR_ASIDE = 2, /* all files are being set aside */
	REPAIR_JOIN = 3, /* they have been; the node must join again */
};

/* In `aside` at REPAIR_FOUND, where earlier versions ignore it: a read has failed, and the bytes may be sound. */
#define REPAIR_UNREADABLE "unreadable"

struct repair_note {
	enum repair_stage stage;
	enum replica_part part;
	char *why, *aside, *others, *peers; /* never NULL */
};

/* Writes the note durably; replaces an earlier one. */
enum err repair_note_write(const struct repair_note *n, struct disk *d);
/* Errors: ERR_NOT_FOUND (there is no note; not logged), ERR_DAMAGED (logged). */
enum err repair_note_read(struct repair_note *out, struct disk *d);
enum err repair_note_forget(struct disk *d);
void repair_note_free(struct repair_note *n);

/* Returns a new suffix for files that are set aside, made from the date. The caller frees it. */
char *repair_suffix(struct disk *d);
/* Renames log, state and identity, if they exist, by appending ".SUFFIX". Can be repeated. */
enum err repair_set_aside(struct disk *d, struct tables *ts, const char *suffix);

/* What the undamaged parts tell about this node and its cluster. */
struct repair_known {
	struct identity identity; /* zeros if it can't be read */
	struct blob *members; /* the last known configuration (raft/config.def); NULL if none is known */
	bool keeps_log; /* only the state is known to be damaged */
	struct raft_pos log_base; /* then the entry before the log */
	bool has_lost_writes; /* members/lost_writes.h */
};
/* Tables must not be open. Logs what it can't read. */
void repair_look(struct repair_known *out, struct disk *d, struct tables *ts, enum replica_part damaged);
void repair_known_free(struct repair_known *k);

const char *repair_part_name(enum replica_part part); /* "the log", for example */

#endif
