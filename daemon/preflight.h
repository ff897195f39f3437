#ifndef DAEMON_PREFLIGHT_H
#define DAEMON_PREFLIGHT_H

#include "common/conf/conf.h"

/* For -t: finds what a start would refuse on this machine, and changes nothing. Ends the process with the status of
 * that start. The service may have another user and other directories than this process, so what depends on those is
 * only a warning. Ports and locks are not tried: the node may be running. */
void preflight_check(const struct conf *c);

#endif
