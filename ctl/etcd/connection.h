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

/* Has the user named an authority or a client certificate? */
bool connection_has_tls_files(void);
/* Switches later connections to etcdctl's variables for TLS, if there are any, or back. Returns whether they are now in use. */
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
