#ifndef COMMON_NET_ADDR_INPUT_H
#define COMMON_NET_ADDR_INPUT_H

#include "common/net/addr.h"

/*
 * Addresses as people type them, in the configuration, in requests and for holdfastctl. These functions return the
 * strict form of addr.h, which is the only one that is stored or sent: nodes of every version understand it. A strict
 * form stays as it is. The caller frees the result. NULL if the text is not an address.
 */

#define ADDR_HTTP_PORT "8080"
#define ADDR_PEER_PORT "9000"

/* An address between nodes. A host alone gets ADDR_PEER_PORT. */
char *addr_input_peer(struct bytes text);

/* An endpoint. A host alone gets ADDR_HTTP_PORT. A URL may end with a slash, and without a port it has that of its
 * scheme, 80 or 443. */
char *addr_input_http(struct bytes text);

#endif
