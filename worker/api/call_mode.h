#ifndef WORKER_API_CALL_MODE_H
#define WORKER_API_CALL_MODE_H

#include "common/conf/etcd_mode.h"
#include "worker/api/call.h"

/* etcd_mode_has() for calls, which see their node and not its configuration. */

static inline void call_mode_set(struct call_node *node, const struct conf *c)
{
	node->etcd_process = c->etcd_process;
}

static inline bool call_mode_has(const struct call_node *node, enum etcd_mode_row row)
{
	(void)row;
	return node->etcd_process;
}

#endif
