#ifndef DAEMON_LISTEN_H
#define DAEMON_LISTEN_H

#include "common/conf/conf.h"
#include "common/net/names.h"
#include "daemon/user.h"

/*
 * The listening sockets for HTTP. They stay open as long as the configuration has their address, because closing one
 * resets the connections that wait in it.
 */
#define LISTEN_SOCKETS 8
#define LISTEN_MAX (CONF_LISTENERS_MAX * LISTEN_SOCKETS)

/* Opens LISTEN_SOCKETS sockets on one address (with SO_REUSEPORT, so the kernel distributes connections among them).
 * They are non-blocking and close-on-exec, with TCP_NODELAY and keep-alive for all connections. Returns 0 or an
 * errno. */
int listen_open(const struct address *a, int fds[LISTEN_SOCKETS]);

/* The same for a port on which this node listens already, at an address that overlaps with this one. */
int listen_open_beside(const struct address *a, int fds[LISTEN_SOCKETS]);

/* Opens one Unix socket for the user and its group. Replaces a socket on which nobody listens, but no other file.
 * Returns 0 or an errno. */
int listen_open_unix(const struct address *a, const struct user *u, int *out);
void listen_remove_unix(const char *path, const struct user *u);

/* Takes the listening TCP and Unix sockets that systemd has passed (sd_listen_fds(3)), at most LISTEN_MAX. Sets bit n of
 * *consul if the name of socket n is "consul". Returns their number; 0 if there are none. Other sockets end the process with 78. */
size_t listen_take_over(int fds[LISTEN_MAX], uint64_t *consul);

/* Must such a socket speak TLS? If its option has a tls:// address, all TCP sockets do that it does not name as plain.
 * A Unix socket does if it is named with unixs:. */
bool listen_needs_tls(int fd, const char *listeners);

#endif
