#ifndef COMMON_NET_NAMES_H
#define COMMON_NET_NAMES_H

#include <sys/socket.h>

#include "common/os/loop.h"
#include "common/mem.h"

/*
 * Converts "host:port" to socket addresses without blocking the loop. Numeric addresses are converted at once. Names
 * are looked up with getaddrinfo(3), each in a thread of its own, so that no lookup waits for another. Names mean the
 * same as in other programs of the machine (nsswitch, the current hosts file, resolved). libevent's own resolver
 * doesn't guarantee that: it reads its files only once, and ignores a dead name server for up to an hour.
 */
#define ADDRESSES_MOST 8

struct address {
	struct sockaddr_storage storage;
	socklen_t size;
};

struct addresses {
	struct address list[ADDRESSES_MOST];
	size_t count;
};

bool address_equal(const struct address *a, const struct address *b);
/* The index of the address in the list; `count` if it is not there. */
size_t addresses_find(const struct addresses *all, const struct address *a);

/* Converts a numeric "host:port"; false if it isn't one. Never blocks. */
bool address_numeric(const char *text, struct address *out);

/* An IP address without brackets, with the port 0; of size 0 if the text is none. */
struct address address_of_ip(const char *text);

/* The far end of a connected socket; of size 0 if it is unknown. */
struct address address_far(int fd);

/* "192.0.2.1:9001" or "[2001:db8::1]:9001", for log lines. Returns `out`, or a text that says that the address is
 * unknown. */
#define ADDRESS_TEXT_BYTES 64
const char *address_text(const struct sockaddr_storage *a, socklen_t size, char out[ADDRESS_TEXT_BYTES]);

struct names;
struct names *names_new(struct loop *l);
/* Does not wait for lookups in progress, whose answers are dropped. Not from within an answer. Accepts NULL. */
void names_free(struct names *n);

/* Looks up a name. The answer comes in a later turn; `problem` is NULL, or says in static memory why nothing was found. */
struct lookup;
typedef void lookup_answer(void *arg, const struct addresses *found, const char *problem);
struct lookup *names_ask(struct names *n, const char *text, lookup_answer *answer, void *arg);
/* Likewise for the name of an address. `host` is borrowed, and NULL if there is none. */
typedef void lookup_reverse_answer(void *arg, const char *host);
struct lookup *names_ask_reverse(
    struct names *n, const struct address *a, lookup_reverse_answer *answer, void *arg);
/* The answer is no longer wanted. Accepts NULL. */
void lookup_forget(struct lookup *q);

#endif
