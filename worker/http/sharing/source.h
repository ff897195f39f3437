#ifndef WORKER_HTTP_SHARING_SOURCE_H
#define WORKER_HTTP_SHARING_SOURCE_H

#include <netinet/in.h>

#include "common/buf.h"

/* Where a client's connection comes from. Zeroed memory stands for a Unix socket. */
struct source {
	struct in6_addr ip; /* IPv4 is mapped */
	uint16_t port;
	bool excess; /* its network had too many connections when it came */
};

struct source source_of(const struct sockaddr_storage *address);
/* Appends "192.0.2.1:4711", "[2001:db8::1]:4711" or "unix". */
void source_put(struct buf *to, const struct source *s);
/* Limits count by network: an IPv4 address, or the first 64 bits of an IPv6 address. False: a Unix socket has none. */
bool source_network(const struct source *s, struct in6_addr *out);

/* The number of connections from each network. It holds no memory without connections. */
struct sources {
	size_t connections_max; /* of one network; 0: nothing is counted. Must not change */
	struct source_count *counts;
};

/* A network may have this many excess connections, which are told why they are refused. */
#define SOURCES_EXCESS_MAX 16

/* Sets s->excess for a new connection. False: close it without an answer. */
bool sources_judge(const struct sources *all, struct source *s);
void sources_add(struct sources *all, const struct source *s);
void sources_remove(struct sources *all, const struct source *s);

#endif
