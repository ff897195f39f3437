#ifndef DAEMON_PROMOTE_H
#define DAEMON_PROMOTE_H

/* holdfastd --promote: asks the standby in this data directory, and prints its reply. Returns the exit status. */
int promote_standby(const char *data, bool forces);

#endif
