#ifndef WORKER_REPLICA_STATE_SEGMENT_FILES_H
#define WORKER_REPLICA_STATE_SEGMENT_FILES_H

#include "common/os/disk.h"
#include "worker/kv/history/segment.h"
#include "worker/kv/history/window.h"

/*
 * The files of the window's archive: DATA/window/%016x.segment, named by their base revision. A file is written as
 * %016x.new, and gets its name before the window adopts it. By then both are durable. No file uses the space that is reserved for
 * a full disk. If one is lost or damaged, the window is shorter, but never wrong.
 */
struct segment_files {
	struct window_reader reader;
	struct disk *disk;
	struct disk_file *file; /* the one that was read last, or NULL */
	uint64_t base; /* of that file */
};

/* --- for the thread that owns the window --- */

/* Borrows the disk, and does not use it yet. */
void segment_files_init(struct segment_files *f, struct disk *disk);
/* Closes the file that was read last. */
void segment_files_close(struct segment_files *f);

/* Call one of these two first. The window then reads from `f`. Both fail if files cannot be listed, or durably removed. */

/* Gives the window, which has no segments yet, those that lead up to its revisions. Removes the damaged and the later ones.
 * If a file cannot be read for another reason, it fails and removes nothing. */
enum err segment_files_load(struct segment_files *f, struct window_owner owner, struct window *w);
/* Removes all files. The window has no segment. */
enum err segment_files_clear(struct segment_files *f, struct window *w);

/* These take a segment from segment_files_write(). */

/* Removes the segment's file, and frees the segment. */
void segment_files_discard(struct segment_files *f, struct segment *s);
/* Gives the segment's file its final name, which is not durable yet. After an error the segment is discarded. */
enum err segment_files_rename(struct segment_files *f, struct segment *s);
/* Discards a segment that was renamed. */
void segment_files_take_back(struct segment_files *f, struct segment *s);
/* Renames the file durably. After an error the segment is discarded. */
enum err segment_files_name(struct segment_files *f, struct segment *s);
/* Names the file and gives the segment to the window, if that can still use the segment of its last draft. Else, or if `w` is NULL, discards it. */
enum err segment_files_adopt(struct segment_files *f, struct segment *s, struct window *w);
/* Leaves no file with a revision up to the window's base: writes the oldest segment again, and durably removes all before it. No
 * other segment may be under way. After an error the window is as it was, unless that has found damage. */
enum err segment_files_purge(struct segment_files *f, struct window_owner owner, struct window *w);

/* --- for any thread --- */

/* Writes the file of a draft. After an error, *out is NULL. */
enum err segment_files_write(
    struct disk *disk, const struct segment_draft *draft, struct window_owner owner, struct segment **out);
/* Removes the files of window_take_dropped(). One that stays is found at the next start. */
void segment_files_remove(struct disk *disk, struct bytes bases);

#endif
