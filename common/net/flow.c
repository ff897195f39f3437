#include "common/net/flow.h"

#include <arpa/inet.h>
#include <inttypes.h>

static void put_flow_address(struct buf *to, uint64_t flow)
{
	const uint64_t network[2] = { htobe64(flow), 0 };
	const uint32_t four = htobe32((uint32_t)flow);
	char text[INET6_ADDRSTRLEN];

	if ((flow & FLOW_KIND_MASK) == FLOW_KIND_IPV4)
		buf_append_text(to, inet_ntop(AF_INET, &four, text, sizeof(text)));
	else
		buf_printf(to, "%s/64", inet_ntop(AF_INET6, network, text, sizeof(text)));
}

void flow_put(struct buf *to, uint64_t flow)
{
	if (flow == FLOW_NONE)
		buf_append_text(to, "this node");
	else if (flow == FLOW_UNIX)
		buf_append_text(to, "unix");
	else if (flow == FLOW_LOOPBACK6)
		buf_append_text(to, "::1");
	else if (flow_principal(flow) != 0)
		buf_printf(to, "principal %" PRIu64, flow_principal(flow));
	else if ((flow & FLOW_KIND_MASK) == FLOW_KIND_NODE)
		buf_append_text(to, "another node");
	else
		put_flow_address(to, flow);
}
