#ifndef DAEMON_ADVERTISED_H
#define DAEMON_ADVERTISED_H

#include "common/conf/conf.h"

/*
 * Fits the HTTP address that a node advertises to its certificate (docs/decisions/0096). These functions need the content of
 * [http] tls_certificate.
 */

/* Unless [http] advertise was set, gives it the listener's address. If the certificate does not cover that, but covers the host of
 * the peer address, the option gets that host. Returns whether the option has changed. */
bool advertised_settle(struct conf *c);
/* Logs a warning and returns false if clients would refuse the certificate at the advertised address. */
bool advertised_check(const struct conf *c);

#endif
