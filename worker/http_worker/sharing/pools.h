#ifndef WORKER_HTTP_WORKER_SHARING_POOLS_H
#define WORKER_HTTP_WORKER_SHARING_POOLS_H

#include "worker/http_worker/role.h"

/*
 * Connects an HTTP worker with the memory that all of them share (docs/decisions/0071). There are four pools:
 *
 *   responses   [limits] memory, but for the next
 *   bodies      a quarter of it, and at most half of [limits] request_bytes: the large bodies of requests, until their answers
 *   buffers     [limits] request_bytes: all else that connections hold, requests that wait for the parser, and answers of writes
 *               that find no room among the responses. Beyond it they are refused
 *   excess      [limits] sort_memory: answers that cannot be streamed, and that the other pools have no room for
 */

/* Call it after calls_init(). Sets h->pools, h->responses, h->excess and h->buffers. */
void pools_start(struct http *h);
/* Takes the limits from the configuration. */
void pools_reload(struct http *h);
struct memory_pool *pools_for_bodies(struct http *h);
/* Does an allotment wait for room, in any HTTP worker? */
bool pools_are_awaited(const struct http *h);
/* Is more than three quarters of a pool taken? What cannot wait for room may soon be refused then. */
bool pools_are_nearly_full(const struct http *h);
/* Call it at the end of each turn, when the server has written. */
void pools_end_turn(struct http *h);

#endif
