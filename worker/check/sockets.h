#ifndef WORKER_CHECK_SOCKETS_H
#define WORKER_CHECK_SOCKETS_H

#include "common/conf/conf.h"
#include "common/net/addr.h"
#include "common/net/names.h"

/* What the check asks the resolver and the kernel about addresses. The calls block, and none of them listens. */

/* An empty host stands for the loopback addresses. False if there is none. */
bool sockets_resolve(const struct addr *a, struct addresses *out);
/* Writes the IP address into `out`, which has NI_MAXHOST bytes, and returns that. */
const char *sockets_host_of(const struct address *a, char *out);
/* Does the host name resolve to this address? A name like *.example.com must match the name of the address. */
bool sockets_is_name_of(const char *name, const struct address *a);
/* Does this machine have the address? */
bool sockets_is_local(const struct address *a);
/* Would a call from this machine to the address reach one of the node's peer listeners? */
bool sockets_is_listened_on(const struct conf *c, const struct address *a);
/* Dials as the node would. Returns the socket, or -1 with errno. `from` gets its own address, and may be NULL. */
int sockets_connect(const struct conf *c, const struct address *to, struct address *from);

#endif
