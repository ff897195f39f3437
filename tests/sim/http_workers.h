#ifndef TESTS_SIM_HTTP_WORKERS_H
#define TESTS_SIM_HTTP_WORKERS_H

#include "common/ipc/ipc.h"

/*
 * An HTTP worker on each node, in universes with clients of etcd's API. It is the product's code from calls.h down: the routes,
 * flights, credit, and what it does while the consensus worker is replaced. Its messages take a moment, and are lost when either
 * side dies. It may outlive a killed replica, and it goes on while that is stopped. Its clock is the universe's.
 *
 * In other universes these functions do nothing.
 */
struct universe;
struct node;
struct http;

#define SIM_HTTP_CLIENT 7000

void sim_http_start(struct universe *u);
void sim_http_fini(struct universe *u);
/* NULL: the node takes no calls now. */
struct http *sim_http_of(struct node *n);
/* Has a slow disk extended the node's timeouts since then? */
bool sim_http_was_slow_since(const struct node *n, struct instant since);

void sim_http_on_start(struct node *n);
void sim_http_on_turn(struct node *n);
void sim_http_on_answer(struct node *n, const struct ipc_answer *a);
/* The replica has died. With `too`, or by chance, so has the HTTP worker. */
void sim_http_on_crash(struct node *n, bool too);
/* To the HTTP worker, a new consensus worker takes over. The replica only forgets it. Call node_touch() afterwards. */
void sim_http_reconnect(struct node *n);

#endif
