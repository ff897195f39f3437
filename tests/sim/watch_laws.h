#ifndef TESTS_SIM_WATCH_LAWS_H
#define TESTS_SIM_WATCH_LAWS_H

#include "common/ipc/ipc.h"
#include "worker/kv/kv.h"

/*
 * The laws of a watcher's events, checked against the model. A failure begins with the name of its law.
 *
 *	ordered		no event and no position lies before an earlier one
 *	unique		no event comes twice
 *	reliable	no event is left out, and each has the record that was written
 *	atomic		a revision that was begun is finished, and only its last event says so
 *	resumable	a new stream goes on exactly behind the position that it was given
 *	bookmarkable	no position is ahead of an event that is still due
 *	previous	an event has the replaced record, if and only if the watcher asked for it and it is not compacted
 *	filtered	an event has a key and a kind that the watcher asked for
 *	no future	no event and no new position is ahead of what has been applied
 */
struct universe;
struct sim_watcher;

/* Checks an answer that has no error, and moves the watcher behind it. Returns the number of its events. */
size_t watch_laws_on_piece(struct universe *u, struct sim_watcher *w, const struct ipc_answer *a);
/* How many events does this revision have for the watcher? */
uint32_t watch_laws_count(const struct universe *u, const struct sim_watcher *w, uint64_t revision);
/* Fails the universe unless the law holds. */
void watch_law(struct universe *u, const struct sim_watcher *w, bool holds, const char *law);

#endif
