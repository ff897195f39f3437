#ifndef WORKER_KV_LEASE_EXPIRY_H
#define WORKER_KV_LEASE_EXPIRY_H

#include "worker/kv/txn/run_context.h"

/* What an entry does when a lease ends or a deadline passes. The leader decides when (timers.h). */

/* Deletes or detaches the keys of a lease, then drops its claims, then removes it. If that is too much for one entry, or the entry
 * is full, the lease is marked as ended, and the leader proposes the rest. Returns how many keys went. */
uint64_t expiry_end_lease(struct run *r, uint64_t id, struct lease_record lease);
/* May this lease end in this entry, beside those that have ended in it? After one that may not, none may. */
bool expiry_has_place_for(struct run *r, uint64_t id);

/* STEP_EXPIRE. Returns r->error. */
enum err step_expire(struct run *r);

/* For a restore: drops the claims of the first lease above the id `after`, and gives it its whole time again. Returns its id;
 * 0 if there is none. */
uint64_t expiry_restart_next(struct run *r, uint64_t after);

#endif
