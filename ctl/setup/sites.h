#ifndef CTL_SETUP_SITES_H
#define CTL_SETUP_SITES_H

#include "ctl/setup/kit.h"

/* Checks --zone and --priority, and gives their values to the last `count` holders, which are new nodes. A mistake ends the process. */
void sites_assign(struct kit *k, size_t count);

#endif
