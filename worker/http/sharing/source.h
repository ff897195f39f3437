#ifndef WORKER_HTTP_SHARING_SOURCE_H
#define WORKER_HTTP_SHARING_SOURCE_H

#include <netinet/in.h>

#include "common/buf.h"

/* Where a client's connection comes from. Zeroed memory stands for a Unix socket. */
struct source {
	struct in6_addr ip; /* IPv4 is mapped */
	uint16_t port;
	bool excess; /* its address had too many connections when it came */
};

struct source source_of(const struct sockaddr_storage *address);
/* Appends "192.0.2.1:4711", "[2001:db8::1]:4711" or "unix". */
void source_put(struct buf *to, const struct source *s);

#endif
