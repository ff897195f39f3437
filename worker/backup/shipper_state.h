#ifndef WORKER_BACKUP_SHIPPER_STATE_H
#define WORKER_BACKUP_SHIPPER_STATE_H

#include "common/report/log_limit.h"
#include "worker/backup/shipment.h"
#include "worker/backup/stages.h"
#include "worker/backup/steady_clock.h"

/* The inside of a shipper. shipper.c begins its work, and shipper_results.c draws the conclusions when a piece of it has ended.
 * Inspections and heartbeats have several steps, and a file each. */

struct backoff {
	int64_t pause_ms;
	struct instant until;
};

/* One search for the end of the cluster's files (shipper_inspection.h). */
struct search {
	struct instant began;
	uint32_t own; /* the timeline into which the cluster has last shipped; 0: unknown or refuted */
	uint64_t vouched; /* up to this index, as the duty said at that time */
	struct backup_promise promise; /* for that timeline, likewise */
	struct target_inspection found; /* until it is checked */
	size_t checked; /* of its joints; then comes its furthest entry */
	/* One that the log can neither confirm nor refute; timeline 0: none. */
	struct target_inspection fallback;
	struct backup_history refuted; /* the first one; timeline 0: none */
};

enum look_verdict { LOOK_UNSURE, LOOK_CONFIRMED, LOOK_DIFFERS };

/* What a node that does not ship has seen of the heartbeats of the one that does (shipper_reserve.h). */
struct look {
	enum look_verdict verdict;
	struct instant at; /* of the next one */
	uint64_t claimant, claimed_ms; /* as the duty said before the last one */
	uint64_t missed_ms; /* the claim that the last one did not find; 0: it did */
	struct heartbeat found;
};

struct shipper {
	struct shipper_env env;
	struct shipper_options o;
	struct stages stages;
	struct shipment deltas; /* also inspections, checks and heartbeats */
	struct shipment bases; /* also pruning */
	struct backoff delta_backoff, base_backoff;
	struct instant gap_pause; /* until then, other nodes may ship the entries that this one lacks */
	struct ipc_duty duty; /* the last one */

	struct search search;
	struct target_inspection chain; /* the last one that was adopted, with what was shipped since */
	struct instant inspected; /* when its search began */
	uint64_t paying,
	    paid; /* the duty's debt when the last base began, and when the last one began that has arrived */
	struct instant rival_until; /* the older timeline counts as growing */
	struct instant
	    ousted_until; /* so does one that a copy has continued while this node shipped into it */
	struct backup_promise promise; /* for the history of `chain` */
	struct written_sizes sizes; /* likewise */
	bool is_short; /* that history does not reach back so far */
	struct instant gap_until; /* then the last gap in its deltas is older than the retention */
	bool is_unencrypted; /* it ships plain files beside an encrypted history */
	struct look look;
	struct instant inspection_at, delta_at;
	struct instant prune_at; /* INSTANT_NEVER: an inspection or a delta sets it */
	struct instant prune_pause; /* until then, a delta sets none */
	bool owes_pruning; /* none has come to its end since the last base, or the last one has left files */
	struct steady_clock prune_clock;

	struct instant beat_at;
	struct steady_clock beat_clock;
	struct backup_point present; /* BEAT_CONFIRMED: its index and time */
	uint64_t beats; /* the sequence number of the last heartbeat */
	uint64_t beat_ms; /* the date in the last one that has arrived in this turn; 0: none has */
	uint64_t verified; /* the end of the files when they were last listed */

	struct instant drain_until, hang_until; /* the limits of a stop */
	uint64_t progress; /* of both targets, as last seen in a stop */

	enum shipment_kind failed; /* what must succeed before it counts as healthy again */
	unsigned troubles; /* a bit for each kind of shipment that has failed, and is still needed */
	struct log_limit failure_lines;
	bool delta_lacks_room; /* the last one did not fit */
	bool second_base_fails; /* the last one has failed, and the target has had only one since */
	bool has_told_of_versions;
};

struct instant shipper_now(const struct shipper *s);
struct instant shipper_in(const struct shipper *s, int64_t ms);
uint64_t shipper_read_clock(const struct shipper *s, struct steady_clock *c);
/* From one report to the next. A whole number of ticks is the interval. */
int64_t shipper_tick_ms(const struct shipper *s);
uint64_t shipper_age_ms(const struct shipper *s, struct backup_point p);
/* Is it in TURN_SHIPPING? Only then does `chain` count. */
bool shipper_is_placed(const struct shipper *s);
/* Do the deltas lead on from the point, so that each further one moves it? */
bool shipper_is_continued(const struct shipper *s);
/* After this time, or this weight of deltas, the chain gets a new base. */
uint64_t shipper_base_age_ms(const struct shipper *s);
bool shipper_is_chain_too_long(const struct shipper *s);
/* Promises the history from this base on, unless the promise has moved beyond it already. */
void shipper_promise_from(struct shipper *s, struct backup_point oldest);
/* For an event without an index. */
void shipper_note(struct shipper *s, enum stage_event e);
/* Asserts the invariants. They hold whatever the target and other nodes have said. */
void shipper_check(const struct shipper *s);

#endif
