#ifndef WORKER_KV_LEASE_TIMERS_H
#define WORKER_KV_LEASE_TIMERS_H

#include "worker/kv/record.h"

/*
 * When each lease ends, as the leader sees it (docs/decisions/0032). The timers are in memory, last for one term, and are no
 * part of the state. A renewal only moves a timer.
 *
 * The timers are the one part of the state machine that two threads use (docs/decisions/0069). The thread of the state machine
 * starts, stops and surveys them. Any thread may call the functions that take a `struct timers`, and so renew a lease. Each
 * function is atomic, and none waits for the table meanwhile. So a renewal comes either before the decision to end its lease, and
 * prevents it, or after it, and is not acknowledged.
 *
 * All times are log time in milliseconds, which runs with the leader's clock also between entries.
 */
struct timers;
struct principal;
struct principals;

/* --- for the thread of the state machine --- */

/* Call it before each batch of entries or reads, and before a survey. `term` is the one in which this node leads; 0: it does
 * not. In a new term, every lease begins again at `now_ms`. */
void kv_set_clock(struct kv *kv, uint64_t term, uint64_t now_ms);
/* Borrows the timers until kv_close(). */
struct timers *kv_timers(struct kv *kv);
/* Have entries written a lease since the last kv_restart_written()? */
bool kv_has_written_leases(const struct kv *kv);
/* Lets those leases begin at this time. Call it when their entries are answered: no client can renew a lease before that. */
void kv_restart_written(struct kv *kv, uint64_t now_ms);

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

struct timers *timers_new(void);
void timers_free(struct timers *t);
/* Call it after a change of TABLE_LEASES was written. Errors: those of decoding its record. */
enum err timers_note_change(struct timers *t, const struct principals *all, const struct kv_change *change);
/* Gives a timer to a lease of the table that has none yet. */
void timers_load(struct timers *t, uint64_t id, const struct lease_record *lease);
/* Notes that this principal may write all that the lease holds in the table. */
void timers_note_renewer(struct timers *t, uint64_t id, const struct principal *p);

/* --- for any thread --- */

/* A principal that may write all keys and locks of a lease, as long as its `written` is the same. */
struct lease_renewer {
	bool is_known;
	uint64_t number, written;
};

/* A timer's copy of what the table says about its lease. */
struct lease_copy {
	struct lease_record record;
	struct lease_renewer renewer;
	uint64_t lock; /* timers_lock_hash() of the lock for which the lease was made; 0: none */
	struct buf session; /* its ROW_SESSION; empty: it has none, or the timers had no room for it */
};
/* Never 0, and never the id of a lease. */
uint64_t timers_lock_hash(struct bytes name);
/* Replaces the content of *out, whose buffer the caller frees. False: the timers do not know the lease, or not all about it. */
bool timers_copy_lease(struct timers *t, uint64_t id, struct lease_copy *out);

/* Tells the time within a term. An earlier time than the last one is ignored. */
void timers_set_time(struct timers *t, uint64_t now_ms);
/* Renews a lease that is alive. ERR_ENDING: its end is on the way, or `lease` is no longer its record; ask again later.
 * ERR_NEEDS_ENTRY: the next leader would end it too early; repeat the renewal as a write. */
enum err timers_renew(struct timers *t, uint64_t id, const struct lease_record *lease);
uint64_t timers_deadline(struct timers *t, uint64_t id, const struct lease_record *lease);
/* The time from now to a deadline; 0 if it has passed. */
uint64_t timers_left(struct timers *t, uint64_t deadline_ms);

#endif
