#include "common/net/flow.h"

#include <arpa/inet.h>
#include <inttypes.h>
#include <stdio.h>

struct flow_name flow_name(uint64_t flow)
{
	const uint64_t network[2] = { htobe64(flow), 0 };
	const uint32_t four = htobe32((uint32_t)flow);
	struct flow_name name;
	char address[INET6_ADDRSTRLEN];

	if (flow == FLOW_NONE)
		return (struct flow_name){ "this node" };
	if (flow == FLOW_UNIX)
		return (struct flow_name){ "unix" };
	if (flow == FLOW_LOOPBACK6)
		return (struct flow_name){ "::1" };
	if (flow_principal(flow) != 0)
		snprintf(name.text, sizeof(name.text), "principal %" PRIu64, flow_principal(flow));
	else if ((flow & FLOW_KIND_MASK) == FLOW_KIND_IPV4)
		inet_ntop(AF_INET, &four, name.text, sizeof(name.text));
	else
		snprintf(name.text, sizeof(name.text), "%s/64",
		    inet_ntop(AF_INET6, network, address, sizeof(address)));
	return name;
}
