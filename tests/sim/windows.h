#ifndef TESTS_SIM_WINDOWS_H
#define TESTS_SIM_WINDOWS_H

#include "common/clock.h"
#include "tests/common/few_descriptors.h"
#include "worker/kv/kv.h"

/*
 * The laws of each node's window, seen inside its replica.
 *
 *	a read at the floor equals the model, and a read below it is refused
 *	the floor rises only for a reason: age, memory, a compaction, an image, a quarantine, value files
 *	(collector_laws.h)
 *	a restart or a loss of power is no reason, unless the files have suffered: by damage, an error or a full disk
 *	nor is a lack of descriptors
 *	the window holds no more than its memory allows
 *	its archive gives way to damage only if the files have ever suffered
 *	a time of day is unknown, or that of the revision's entry
 *	every stub in it can be read
 *	all this holds for the revisions that it fetches from other members too
 *	no file from before an image outlives it, not even after a loss of power
 *
 * Each node's window has its own age and size, from less than one change to the whole run. Nodes die while they create, write and
 * remove its files. Those calls also fail, reads fail or return a wrong bit, and the files are damaged between starts.
 */
struct node;

struct window_watch {
	uint64_t floor, index; /* as last seen */
	struct instant index_since;
	uint64_t copied_floor; /* when the disk was last copied (node_copy()) */
	uint64_t probed; /* the index at which it was last read */
	struct instant opened; /* when this life began */
	uint64_t opened_revision;
	uint64_t image_revision; /* of the last image; 0: none */
	bool has_fetched; /* since that image, it has asked other members for older revisions */
	const struct kv *outgoing; /* the state that the image replaces; only compared */
	struct instant lowered; /* when the floor last fell */
	uint64_t archived,
	    archive_bytes; /* the archive's last revision and size, as last seen; 0: it was empty */
	bool was_harmed; /* in an earlier life. A start does not read the pages of the archive */
	bool harmed; /* the files have suffered since they were loaded */
	struct few_descriptors descriptors;
	struct instant short_until; /* of those */
};

/* The process is about to start, has started, has done a turn of a lane, is about to end. */
void windows_before_start(struct node *n);
void windows_on_start(struct node *n);
void windows_on_work(struct node *n);
void windows_on_crash(struct node *n, bool power);
/* Has the replica ended, rather than commit ahead of files that it could not open? */
bool windows_explain_end(struct node *n);
/* An image of this revision is put in force. */
void windows_on_image(struct node *n, uint64_t revision);
/* Call it before a read fails. A step may make the only segment of the archive and lose it, so that no look sees it. */
void windows_note_archive(struct node *n);
/* For this long, the running process can open no file of the window. */
void windows_run_short(struct node *n, struct span length);
/* Judges the floor, as windows_on_work() does. */
void windows_look(struct node *n);
/* Reads the stubs of so many of the oldest revisions. */
void windows_read_stubs(struct node *n, uint64_t revisions);

#endif
