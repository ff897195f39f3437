#ifndef WORKER_HTTP_MESSAGE_ORIGIN_H
#define WORKER_HTTP_MESSAGE_ORIGIN_H

#include "worker/http/message/message.h"

/*
 * Tells which web page has made a browser send a request. The functions are pure. `trusted` is a list of origins, such as
 * "https://a.example, http://b.example:3000".
 */

/* Returns the value of the Origin header if the list has it, else NULL. */
const struct bytes *origin_trusted(const struct request *q, const char *trusted);
/* Does it come from a page that is neither this server's own nor trusted? */
bool origin_is_foreign(const struct request *q, const char *trusted);

/* Returns the name in the Host header if anybody on the internet could own it, and point it at this machine. Otherwise the result
 * is empty: for an IP address, a name without a dot, and a name under localhost. */
struct bytes origin_public_host(const struct request *q);
/* Is it the host of one of these origins or addresses? */
bool origin_has_host(const char *list, struct bytes name);
/* Is the name in the Host header in this list, byte for byte and without its port? A * in the list allows all. */
bool origin_is_host_listed(const struct request *q, const char *hosts);

#endif
