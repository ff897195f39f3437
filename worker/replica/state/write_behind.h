#ifndef WORKER_REPLICA_STATE_WRITE_BEHIND_H
#define WORKER_REPLICA_STATE_WRITE_BEHIND_H

#include "worker/replica/base/context.h"

/*
 * Decides when the state commits what it has applied (docs/decisions/0036). The log has every entry, so a crash before
 * the commit costs only time. The state commits
 * - when the oldest change has waited for [state] write_behind, or half a segment of the log is applied (stagger.h): in steps;
 * - when the changes fill a quarter of the window's memory, because only committed revisions can be archived: likewise;
 * - when other work waits for the commit, or the disk is full: likewise;
 * - when members, settings or principals have changed: at once, because a node needs these before it has a leader.
 *
 * A commit that comes in steps only queues the syncs of its values and of the window. The next flush runs them on the maintenance
 * lane, and then writes the commit. Entries and reads go on meanwhile.
 *
 * The rows of a large delete must be removed before the next commit (docs/decisions/0070). That goes in steps too, and the commit
 * waits for them. Only a change of members or principals does not wait, and has all rows removed at once.
 */
void write_behind_init(struct replica *r);
void write_behind_fini(struct replica *r);

/* --- for the state lane, or while it does not run --- */

/* r->kv is new, and has nothing uncommitted. */
void write_behind_restart(struct replica *r);
/* An entry of this size was applied, with these changes. True: it is large, and rows are still to be removed. */
bool write_behind_note(struct replica *r, size_t bytes, const struct kv_changes *changes);
/* The node has changed its state without an entry, and written this many bytes for that. */
void write_behind_note_own(struct replica *r, size_t bytes);
/* The index of the last commit of r->kv. */
uint64_t write_behind_last_commit(const struct replica *r);
/* Call it at the end of each turn of the lane. Errors are the table's. */
enum err write_behind_finish(struct replica *r);
/* Commits everything now, and waits for the syncs. Call it before any function of kv.h that commits. */
enum err write_behind_commit(struct replica *r);

/* Other work waits for the commit of what was noted so far. For the state lane and for the loop. */
void write_behind_hurry(struct replica *r);

/* --- for the loop --- */

/* An index up to which r->table has committed all entries. */
uint64_t write_behind_committed(const struct replica *r);
/* The entries up to r->meta have left rows to remove, which will take this reserved space and log these bytes. Both are accounted for
 * when they are committed. */
void write_behind_await_removal(struct replica *r, uint64_t reserved, uint64_t row_bytes);
/* Returns those bytes of the removals that were committed since the last call. */
uint64_t write_behind_take_row_bytes(struct replica *r);
/* Call it once a turn. Returns true if the state has committed since the last call. */
bool write_behind_turn(struct replica *r);
struct instant write_behind_deadline(const struct replica *r);

#endif
