#ifndef COMMON_NET_FLOW_H
#define COMMON_NET_FLOW_H

#include <endian.h>
#include <netinet/in.h>
#include <stdint.h>
#include <string.h>

/*
 * A *flow* is a client as fairness sees it (docs/decisions/0068): its principal, or else its address without the port. Of IPv6 the
 * first 64 bits count, because one host may use all of the rest. No header changes a flow, so the clients of a proxy are one
 * flow unless they have principals.
 *
 * A flow is a 64-bit number, from which its name can be read. An IPv6 network is itself. The other kinds lie in ff00::/8, where
 * no connection comes from. Flows travel between nodes, so these numbers must not change.
 */
#define FLOW_NONE UINT64_C(0) /* a node's own work */
#define FLOW_UNIX UINT64_C(0xff00000000000001) /* all clients of the Unix socket */
#define FLOW_LOOPBACK6 UINT64_C(0xff00000000000002) /* ::1 */

#define FLOW_KIND_MASK UINT64_C(0xfff0000000000000)
#define FLOW_KIND_IPV4 UINT64_C(0xff10000000000000)
#define FLOW_KIND_PRINCIPAL UINT64_C(0xff20000000000000)

/* `ip` is as in struct source: IPv4 is mapped, and zeros stand for the Unix socket. */
static inline uint64_t flow_of_address(const struct in6_addr *ip)
{
	uint64_t halves[2];

	memcpy(halves, ip, sizeof(halves));
	if (halves[0] != 0)
		return be64toh(halves[0]);
	if (IN6_IS_ADDR_V4MAPPED(ip))
		return FLOW_KIND_IPV4 | (be64toh(halves[1]) & UINT32_MAX);
	return halves[1] == 0 ? FLOW_UNIX : FLOW_LOOPBACK6;
}

/* The flow of a caller with this principal's number. The anonymous principal (0) and a node itself (UINT64_MAX) keep `otherwise`. */
static inline uint64_t flow_of_principal(uint64_t number, uint64_t otherwise)
{
	return number == 0 || number == UINT64_MAX ? otherwise
						   : FLOW_KIND_PRINCIPAL | (number & ~FLOW_KIND_MASK);
}

/* Returns the number of the flow's principal; 0: it has none. */
static inline uint64_t flow_principal(uint64_t flow)
{
	return (flow & FLOW_KIND_MASK) == FLOW_KIND_PRINCIPAL ? flow & ~FLOW_KIND_MASK : 0;
}

/* Maps a flow to one of 2^bits buckets. Fibonacci hashing spreads consecutive addresses and principals evenly. */
static inline unsigned flow_bucket(uint64_t flow, unsigned bits)
{
	return (unsigned)(flow * UINT64_C(0x9e3779b97f4a7c15) >> (64 - bits));
}

struct flow_name {
	char text[64];
};

/* Returns "192.0.2.1", "2001:db8::/64", "::1", "unix", "principal 17" or "this node". */
struct flow_name flow_name(uint64_t flow);

#endif
