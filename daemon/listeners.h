#ifndef DAEMON_LISTENERS_H
#define DAEMON_LISTENERS_H

#include "common/net/addr.h"
#include "daemon/child.h"
#include "daemon/listen.h"

/*
 * The addresses on which a node serves clients, with their sockets. Those of [http] listen never change, and those of
 * [consul] listen follow a reload. If systemd has passed sockets for one of the two, its addresses are not opened.
 */
struct listener {
	bool is_unix;
	bool takes_tls, takes_plain; /* both, if its address is listed in both ways */
	enum listener_use { FOR_HTTP, FOR_CONSUL, FOR_METRICS } use;
	char *where; /* HOST:PORT or a path; owned, because a reload frees the configuration */
	int fds[LISTEN_SOCKETS];
	size_t fd_count; /* 0: it is not open */
};

/* Zeroed memory is an empty set. */
struct listeners {
	struct listener list[CONF_LISTENERS_MAX]; /* Consul's come last */
	size_t count;
	/* The sockets from systemd, followed by those of `list` as of listeners_publish(). */
	int sockets[LISTEN_MAX];
	size_t passed;
	uint64_t passed_tls, passed_consul; /* a bit for each socket */
};

/* Takes systemd's sockets, and lists the addresses that are left to open. Too many end the process with 78. */
void listeners_init(struct listeners *all, const struct conf *c);
/* Closes everything. */
void listeners_fini(struct listeners *all, const struct user *u);
/* Opens the sockets of one listener. Returns 0 or an errno. */
int listener_open(struct listener *l, const struct address *a, const struct user *u);
/* Opens and closes listeners until they are those of this [consul] listen. An address that stays keeps its sockets. It asks the
 * resolver for a name, and waits for nothing else. On ERR_BAD_REQUEST nothing has changed, and *why has only the reason. */
enum err listeners_follow(struct listeners *all, const struct conf *c, const struct user *u, struct buf *why);
/* Lends the sockets to the workers that start from now on. Those of [http] listen keep their places, so a running worker can
 * still be told from which of them to accept. */
void listeners_publish(struct listeners *all, struct child_env *env);

#endif
