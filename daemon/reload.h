#ifndef DAEMON_RELOAD_H
#define DAEMON_RELOAD_H

#include "common/conf/conf.h"

/* Plans the change from one configuration to the next, all or nothing. Pure. */
struct reload {
	unsigned changes; /* how many options differ */
	/* These workers can't change their configuration while they run. */
	bool replace_http, replace_consensus, replace_backup;
};

/* Plans the change. *told is a list of the changed options for the log. ERR_BAD_REQUEST if one of them can't change
 * while the node runs; then *told says which and where it was set. */
enum err reload_plan(const struct conf *from, const struct conf *to, struct reload *plan, struct buf *told);

#endif
