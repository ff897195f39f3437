#ifndef WORKER_KV_HISTORY_BACKFILL_H
#define WORKER_KV_HISTORY_BACKFILL_H

#include "worker/kv/history/segment.h"
#include "worker/kv/kv.h"

/*
 * Extends the window backwards, with *excerpts* of another member's (excerpts.h, docs/decisions/0066). They come newest revision
 * first, and become one segment at a time. For a window with the base 900:
 *
 *	backfill_plan()		asks for revision 900
 *	backfill_add()		takes 900 to 871, and the first 12 changes of 870
 *	backfill_plan()		asks for revision 870, after 12 changes
 *	backfill_add()		takes the rest of 870, and 869 to 851. That fills a segment, which is now *sealed*
 *	kv_commit()		makes the larger values durable; they have gone to the value files
 *	backfill_draft()	hands out the revisions after 850, and the caller writes their segment
 *	backfill_adopt()	gives that to the window, whose base is then 850
 *
 * If the base of the window changes meanwhile, the gathered revisions are forgotten.
 */
struct backfill;

struct backfill_limits {
	uint64_t time_ms; /* revisions before this log time are too old */
	uint64_t disk_bytes; /* for the archive and the retired value files */
};

enum backfill_need {
	BACKFILL_NOTHING, /* the window reaches as far back as the state allows */
	BACKFILL_ROOM, /* the window is near one of its limits */
	BACKFILL_EXCERPTS,
	BACKFILL_SEGMENT, /* a segment is sealed, and not adopted yet */
};

/* Tells what the next step needs. For BACKFILL_EXCERPTS, *from is where they must begin. Errors are the table's. */
enum err backfill_plan(struct kv *kv, const struct backfill_limits *limits, enum backfill_need *need,
    struct window_position *from);
/* Takes the `records` of a STEP_EXCERPTS. ERR_BAD_REQUEST: they are malformed, or not those of the plan. ERR_TOO_LARGE: the window
 * could not keep the next revision. ERR_COMPACTED: that is too old. After these three, call backfill_seal(). Other errors are
 * those of values.h. */
enum err backfill_add(struct kv *kv, const struct backfill_limits *limits, struct bytes excerpts);
/* No more excerpts come for now. Seals the revisions that are complete, if there are any. */
void backfill_seal(struct kv *kv);
/* Forgets the gathered revisions. A segment that is being written will not be adopted. */
void backfill_cancel(struct kv *kv);

/* Is a segment sealed, and committed since? */
bool backfill_has_draft(const struct kv *kv);
/* Hands out the draft of that segment. Call backfill_end_draft() when the segment is adopted, discarded, or could not be written. */
void backfill_draft(struct kv *kv, struct segment_draft *out);
/* Does the window still have a use for the segment of that draft? Errors are the table's. */
enum err backfill_can_adopt(struct kv *kv, bool *can);
/* Takes a segment that backfill_can_adopt() has allowed, and puts it in front of the window. */
void backfill_adopt(struct kv *kv, struct segment *s);
void backfill_end_draft(struct kv *kv);

/* --- for the state machine; both accept NULL --- */

/* Call it after each commit. */
void backfill_note_commit(struct backfill *b);
void backfill_free(struct backfill *b);

#endif
