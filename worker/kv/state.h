#ifndef WORKER_KV_STATE_H
#define WORKER_KV_STATE_H

#include "worker/kv/table/overlay.h"
#include "worker/kv/table/removals.h"
#include "worker/kv/values/values.h"
#include "worker/kv/history/view.h"

/* What a changed row adds to the table's own log, besides its bytes. */
#define ROW_COST 64

/* The state machine as its own files and its tests see it. kv.c opens and writes it; each of the other files does one
 * part of applying an entry. */
struct kv {
	struct overlay *overlay;
	struct removals *removals; /* in front of the overlay */
	struct table *table; /* that of the removals */
	struct values values;
	struct kv_meta meta;
	uint64_t compacted_at; /* SETTING_COMPACTED_AT */
	uint64_t spared; /* kv_spare() */
	uint64_t row_bytes; /* kv_row_bytes() */
	int64_t token_growth; /* kv_token_growth() */
	struct kv_tally tally;
	bool unwritten; /* there are changes since the last commit */
	const struct kv_limits *limits; /* of the state's feature level */
	uint64_t tokens_max; /* as in the limits; less in tests */
	bool oldest_known; /* oldest_ms is valid */
	uint64_t oldest_ms; /* the log time of the oldest token; UINT64_MAX: there are no tokens */
	struct image_scan *scan; /* under way, or NULL */
	struct mirror *mirror; /* likewise */
	struct scrub *scrub; /* likewise; owned */
	struct blanker *blanker; /* likewise; owned */
	struct collector *collector; /* NULL until its first step; owned */
	struct backfill *backfill; /* under way, or NULL; owned */
	uint64_t unfetchable; /* a backfill has found this revision too large for the window; 0: none */
	uint64_t cramped; /* a backfill has run out of room within this revision; 0: none */
	bool is_copy; /* the state came by an image and is not confirmed yet */
	uint64_t copied_index; /* the index of that image */
	uint64_t disputed; /* kv_dispute() */
	char *quarantine; /* why the state must not be trusted; NULL: it may be */
	struct window *window;
	uint64_t entry_wall_ms; /* the time of day of the entry being applied; 0: it has none */
	uint64_t stored_wall_ms; /* as wall_time_load() would find it */
	struct view view; /* for the entry being applied */
	struct buf range_end, page_start; /* for the bounds of a range */
	struct timers *timers;
	struct principals *principals;
	struct quotas *quotas;
	struct buf needs; /* of a struct permit */
	struct buf replayed; /* lent by tokens_find() */
	struct buf row_key, scratch;
};

#endif
