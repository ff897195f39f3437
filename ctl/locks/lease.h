#ifndef CTL_LOCKS_LEASE_H
#define CTL_LOCKS_LEASE_H

#include "ctl/io/output.h"
#include "ctl/client/query.h"

/* The commands for leases, and their queries. */

struct query lease_query_grant(const char *ttl);
struct query lease_query_renew(uint64_t id);
struct query lease_query_revoke(uint64_t id);

/* The member "ttl" or "left" of an answer: as the node has written it, or readable. */
struct quantity lease_duration(const json_t *lease, const char *name, bool readable);

#endif
