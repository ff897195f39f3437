#ifndef WORKER_KV_LEASE_TIMERS_H
#define WORKER_KV_LEASE_TIMERS_H

#include "worker/kv/record.h"

/*
 * When each lease ends, as the leader sees it (docs/decisions/0032). The timers are in memory, last for one term, and are no
 * part of the state. A renewal only moves a timer. Renewals, entries and surveys run one after the other, so a renewal comes
 * either before the decision to end its lease, and prevents it, or after it, and is not acknowledged.
 *
 * All times are log time in milliseconds, which runs with the leader's clock also between entries.
 */

/* --- for the replica --- */

/* Call it before each batch of entries or reads, and before a survey. `term` is the one in which this node leads; 0: it does
 * not. In a new term, every lease begins again at `now_ms`. */
void kv_set_clock(struct kv *kv, uint64_t term, uint64_t now_ms);

struct kv_survey {
	bool incomplete; /* not all leases have a timer yet; survey again */
	uint64_t leases; /* how many have one */
	uint64_t next_ms; /* the earliest timer or deadline; UINT64_MAX: there is none */
	/* The earliest time that the state itself names: a deadline, or the bound of a long lease. UINT64_MAX: none. */
	uint64_t stored_ms;
};
/* Each list of steps becomes an entry of its own. So none has to wait for a place in an entry that another keeps full. */
enum survey_list {
	SURVEY_LEASES,
	SURVEY_PARTS, /* of leases that have ended, and still have keys */
	SURVEY_DEADLINES,
	SURVEY_LISTS
};
/* Appends steps that end some of what was due before `cutoff_ms`, or nothing. From now on, the leases among that cannot be
 * renewed. The caller proposes the steps in this term, or surveys again. The error returned is the table's. */
enum err kv_survey(struct kv *kv, uint64_t cutoff_ms, struct buf steps[SURVEY_LISTS], struct kv_survey *out);
/* Has a lease or a deadline been written since the last survey? */
bool kv_survey_is_outdated(const struct kv *kv);

/* --- for the state machine --- */

struct timers;
struct timers *timers_new(void);
void timers_free(struct timers *t);
/* Call it after a change of TABLE_LEASES was written. Errors: those of lease_record_get(). */
enum err timers_note_change(struct timers *t, const struct kv_change *change);
/* Renews a lease that is alive. ERR_ENDING: its end is on the way; ask again later. ERR_NEEDS_ENTRY: the next leader would end
 * it too early; repeat the renewal as a write. */
enum err timers_renew(struct timers *t, uint64_t id, const struct lease_record *lease);
uint64_t timers_deadline(const struct timers *t, uint64_t id, const struct lease_record *lease);
/* The time from now to a deadline; 0 if it has passed. */
uint64_t timers_left(const struct timers *t, uint64_t deadline_ms);

#endif
