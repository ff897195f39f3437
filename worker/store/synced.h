#ifndef WORKER_STORE_SYNCED_H
#define WORKER_STORE_SYNCED_H

#include <stdint.h>
#include <sys/types.h>

#include "common/err.h"

/*
 * The file state.N/synced records how far the state's own log is known to be on disk. An invalid record before that
 * position is damage. One after it may be a torn tail, and no page refers to it. Berkeley DB has nothing like it: it
 * takes the first invalid record for the end of the log, even if pages already depend on later records.
 *
 * The file also records a length that the file of the tables must have at least. If that file is shorter, it was
 * truncated. Recovery would skip the missing pages, and new pages would make the file long again.
 *
 * It also has the number of the epoch whose copies may repair torn pages (doublewrite.h).
 *
 * The file has two copies of its content, which are written in turn, so that a torn write leaves one intact. Any thread
 * may raise the position.
 */
struct synced;

/* A position in Berkeley DB's log. */
struct synced_lsn {
	uint32_t file, offset;
};

/* What an interrupted synced_make() may leave in the directory. disk_replace() chooses this name. */
#define SYNCED_DRAFT "synced.new"

/* Makes the file in the directory of a new state, with nothing known yet. Durable when it returns. ERR_EXISTS
 * (logged): the directory already has one. */
enum err synced_make(const char *home);
/* Reads the file. ERR_DAMAGED (logged): it is missing, or both copies are damaged. */
enum err synced_open(struct synced **out, const char *home);
/* Accepts NULL. */
void synced_close(struct synced *m);
/* Does the file exist? */
bool synced_exists(const char *home);

struct synced_lsn synced_lsn(struct synced *m);
/* Raises the position, durably. A position that is not higher changes nothing. ERR_IO, ERR_NO_SPACE. */
enum err synced_raise(struct synced *m, struct synced_lsn place);
/* Call it before writing a page, with the log synced. Raises the position beyond the log record that changed the page
 * last. */
enum err synced_page(struct synced *m, const void *page);
/* The length in bytes that the file of the tables must have at least; 0: not known. */
uint64_t synced_size(struct synced *m);
/* Syncs the file of the tables and remembers its length, which is written when the position is raised next. ERR_IO,
 * ERR_NO_SPACE. */
enum err synced_measure(struct synced *m, int pages);
/* Truncates the file of the tables like ftruncate(), but lowers the recorded length first. */
int synced_truncate(struct synced *m, int pages, off_t size);
/* 0: none is known, also after a version that makes no copies has raised the position. */
uint64_t synced_epoch(struct synced *m);
/* Begins an epoch with a number that no earlier copy has, durably. ERR_IO, ERR_NO_SPACE. */
enum err synced_next_epoch(struct synced *m);
/* Has a page been written since the last call? */
bool synced_was_needed(struct synced *m);

#endif
