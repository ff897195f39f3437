#ifndef DAEMON_SUPERVISOR_H
#define DAEMON_SUPERVISOR_H

#include "common/conf/conf.h"

/*
 * The supervisor. It locks the data directory, opens the listening sockets, starts the workers, and restarts those
 * that die. On SIGTERM or SIGINT it stops them in order, first the HTTP workers and then the consensus worker; a
 * second signal kills them. On SIGHUP it reloads the configuration; if that has a mistake, it logs the mistake and
 * changes nothing. The supervisor knows nothing about Raft, keys or HTTP, so there is little that could make it fail.
 *
 * supervise() runs a whole node, and returns the exit status. Takes the configuration. Borrows the command line,
 * which is read again at each reload.
 */
int supervise(struct conf *conf, char **argv);

#endif
