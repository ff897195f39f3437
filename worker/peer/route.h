#ifndef WORKER_PEER_ROUTE_H
#define WORKER_PEER_ROUTE_H

#include "common/net/names.h"

/*
 * One HOST:PORT at which a node is dialed, with the addresses that it stands for. Each route has its own lookup. The addresses of
 * the last successful one stay in use while later ones fail or hang. Begin with zeros, and set the first two fields.
 */
struct route {
	/* A lookup has ended. `is_new`: it has found an address that the route did not have. */
	void (*on_answer)(void *arg, struct route *r, bool is_new);
	void *arg;
	char *text;
	bool is_name;
	struct addresses addresses;
	uint64_t boots[ADDRESSES_MOST]; /* of the process that last answered at each; 0: unknown */
	struct lookup *lookup; /* NULL: none is in progress */
	const char *problem; /* why the last lookup has failed, or NULL; static memory */
};

/* Another text than before makes the route forget all that it knows. */
void route_set(struct route *r, const char *text);
void route_fini(struct route *r);
/* Starts a lookup. False if the route is no name, or one is in progress. */
bool route_look_up(struct route *r, struct names *n);
bool route_has(const struct route *r, const struct address *a);
/* Notes which process answers at an address, if the route still has it. */
void route_note_boot(struct route *r, const struct address *a, uint64_t boot);

#endif
