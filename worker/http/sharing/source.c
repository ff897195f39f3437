#include "worker/http/sharing/source.h"

#include <arpa/inet.h>

#define MAPPED_AT 12

struct source source_of(const struct sockaddr_storage *address)
{
	const struct sockaddr_in6 *six = (const void *)address;
	const struct sockaddr_in *four = (const void *)address;
	struct source s = { 0 };

	if (address->ss_family == AF_INET6) {
		s.ip = six->sin6_addr;
		s.port = ntohs(six->sin6_port);
	} else if (address->ss_family == AF_INET) {
		memset(s.ip.s6_addr + MAPPED_AT - 2, 0xff, 2);
		memcpy(s.ip.s6_addr + MAPPED_AT, &four->sin_addr, sizeof(four->sin_addr));
		s.port = ntohs(four->sin_port);
	}
	return s;
}

void source_put(struct buf *to, const struct source *s)
{
	char text[INET6_ADDRSTRLEN];

	if (IN6_IS_ADDR_UNSPECIFIED(&s->ip))
		buf_append_text(to, "unix");
	else if (IN6_IS_ADDR_V4MAPPED(&s->ip))
		buf_printf(
		    to, "%s:%u", inet_ntop(AF_INET, s->ip.s6_addr + MAPPED_AT, text, sizeof(text)), s->port);
	else
		buf_printf(to, "[%s]:%u", inet_ntop(AF_INET6, &s->ip, text, sizeof(text)), s->port);
}
