#ifndef CTL_LEASE_H
#define CTL_LEASE_H

#include "ctl/query.h"

/* The commands for leases, and their queries. */

struct query lease_query_grant(const char *ttl);
struct query lease_query_renew(uint64_t id);
struct query lease_query_revoke(uint64_t id);

#endif
