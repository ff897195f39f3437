#ifndef COMMON_IPC_MEMBER_ADDRESS_H
#define COMMON_IPC_MEMBER_ADDRESS_H

#include "common/ipc/member.h"
#include "common/net/addr.h"

/* Is `address` the peer address of a member, or that of one of its peer URLs? Compares as addr_same() does. */
static inline bool member_is_at(struct bytes peer, struct bytes urls, struct bytes address)
{
	struct endpoint e;

	for (struct bytes url; member_urls_next(&urls, &url);)
		if (endpoint_parse_url(url, &e) && addr_same(e.bare, address))
			return true;
	return addr_same(peer, address);
}

#endif
