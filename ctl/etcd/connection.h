#ifndef CTL_ETCD_CONNECTION_H
#define CTL_ETCD_CONNECTION_H

#include <sys/types.h>

#include "common/net/addr.h"
#include "common/buf.h"
#include "common/clock.h"

/*
 * A connection to etcd, with or without TLS. Hides OpenSSL. The files for TLS are those of --cacert, --cert and --key, or
 * without any of these those of the --tls options. An unusable one ends the process. Other failures append their reason to *why.
 */
struct connection;

/* Gives an endpoint that has no scheme one for good: TLS if an option names an authority or a certificate, and plain text without
 * any setting for TLS. With only etcdctl's variables it is TLS, unless the server speaks none. False: the server has not answered. */
bool connection_choose_scheme(struct endpoint *e, struct span limit, struct buf *why);
/* Switches later connections to etcdctl's variables for TLS, if they fill a gap, or back. Returns whether they are now in use. */
bool connection_toggle_variables(void);

/* NULL after a failure. `limit` is also the time that each write may take. */
struct connection *connection_open(const struct endpoint *e, struct span limit, struct buf *why);
/* Accepts NULL. */
void connection_close(struct connection *c);

bool connection_write(struct connection *c, struct bytes data, struct buf *why);
/* Returns the number of bytes; 0 if none have come by the deadline; -1 after a failure, or at the end. */
ssize_t connection_read(
    struct connection *c, void *to, size_t size, struct instant deadline, struct buf *why);

#endif
