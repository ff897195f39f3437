#ifndef WORKER_KV_LEASE_LEASES_H
#define WORKER_KV_LEASE_LEASES_H

#include "worker/kv/lease/rows.h"

/* The records of leases. Each write of a record gives the lease its whole time to live again (timers.h). */

struct row lease_row(uint64_t id);
/* Also finds a lease that has ended, but is not removed yet. */
bool lease_read(struct run *r, uint64_t id, struct lease_record *out);
bool lease_is_alive(struct run *r, uint64_t id, struct lease_record *out);
/* The same, but if it is not, the txn fails with ERR_NO_LEASE. It also fails if the caller may not use the lease. */
bool lease_require(struct run *r, uint64_t id, struct lease_record *out);
/* The same for a step that attaches a key or a lock. That could keep another from revoking a lease without an owner, so
 * its caller must be allowed to write all keys that the lease has. */
void lease_require_to_attach(struct run *r, const struct kv_step *s);
/* May the caller take this RENEW or GET_LEASE, which permit_txn() has let pass? Errors: those of permit.h. */
enum err lease_permit_step(const struct principals *all, const struct permit *p, const struct kv_step *s,
    const struct lease_record *lease);
/* Must the caller show a right to all that the lease holds, to renew it? Only the table can tell whether it has. */
bool lease_is_guarded_by_keys(
    const struct principals *all, const struct permit *p, const struct lease_record *lease);
/* Counts the keys (ROW_ATTACHED) or the locks (ROW_CLAIM) of a lease for which the caller has none of these rights. */
uint64_t lease_count_ungranted(struct run *r, uint64_t lease, enum row_kind kind, unsigned rights);
/* The same for its keys and its locks together. */
uint64_t lease_count_ungranted_holdings(struct run *r, uint64_t lease, unsigned rights);

/* Returns an id that no lease has. */
uint64_t lease_choose_id(struct run *r);
/* Takes `ttl_ms`, `flags` and `delay_ms` from the record. The txn may fail with ERR_LEASE_EXISTS or ERR_TOO_LARGE. */
void lease_create(struct run *r, uint64_t id, struct lease_record lease);
/* Writes the record of an existing lease. */
void lease_update(struct run *r, uint64_t id, struct lease_record lease);

/* The time to live that is in force. */
uint64_t lease_life_ms(const struct lease_record *lease);
/* What a client is told of a lease that has just begun again. */
struct kv_lease lease_with_whole_time(uint64_t id, const struct lease_record *lease);

#endif
