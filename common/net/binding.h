#ifndef COMMON_NET_BINDING_H
#define COMMON_NET_BINDING_H

#include "common/net/names.h"

/*
 * Listens on an address as soon as that is possible. While a machine boots, a name may not resolve yet, and no
 * interface may have the address yet; both are waited for without a limit. If the port is in use, a predecessor may
 * be just exiting, so that is waited for five seconds. The log says what is being waited for, first at once and then
 * rarely. Nothing here blocks, so a node that is waiting can still be stopped. Other errors end the process with
 * status 75 (the port stays in use), 77 (not permitted) or 78.
 */
struct binding_events {
	/* Listens on `a`; returns 0 or an errno. */
	int (*attempt)(void *arg, const struct address *a);
	/* The binding goes on waiting. `what` is a line for people, valid until over(). */
	void (*waits)(void *arg, const char *what);
	/* The binding listens. This function may free it. */
	void (*over)(void *arg);
};

/* The first attempt is made in the next turn. `where` must be an address for addr_parse(), or the absolute path of a
 * Unix socket. `option` is the name of the option it comes from. Copies `where`, borrows the rest. */
struct binding *binding_new(
    struct loop *l, const char *where, const char *option, const struct binding_events *events, void *arg);
/* Accepts NULL. */
void binding_free(struct binding *b);

#endif
