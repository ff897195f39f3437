#ifndef WORKER_API_ETCD_LEASES_GRACE_H
#define WORKER_API_ETCD_LEASES_GRACE_H

#include "worker/api/call_mode.h"

/* etcd reads no token for a renewal, or for the time that a lease has left, so its clients do not log in again for those. Returns
 * true if this node takes them with a login that has ended, and for a public lease with none (docs/decisions/0083). */
static inline bool grace_is_given(const struct call_node *node)
{
	return call_mode_has(node, ETCD_MODE_RENEWAL_GRACE);
}

#endif
