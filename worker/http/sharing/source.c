#include "worker/http/sharing/source.h"

#include <arpa/inet.h>
#include <uthash.h>

#define MAPPED_AT 12
#define NETWORK_BYTES 8

struct source_count {
	struct in6_addr network;
	size_t connections[2]; /* by `excess` */
	UT_hash_handle hh;
};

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

bool source_network(const struct source *s, struct in6_addr *out)
{
	*out = s->ip;
	if (!IN6_IS_ADDR_V4MAPPED(out))
		memset(out->s6_addr + NETWORK_BYTES, 0, sizeof(*out) - NETWORK_BYTES);
	return !IN6_IS_ADDR_UNSPECIFIED(&s->ip);
}

static struct source_count *find_source_count(const struct sources *all, const struct source *s)
{
	struct source_count *c = NULL;
	struct in6_addr network;

	if (source_network(s, &network))
		HASH_FIND(hh, all->counts, &network, sizeof(network), c);
	return c;
}

bool sources_judge(const struct sources *all, struct source *s)
{
	const struct source_count *c = find_source_count(all, s);

	s->excess = c != NULL && c->connections[false] >= all->connections_max;
	return !s->excess || c->connections[true] < SOURCES_EXCESS_MAX;
}

void sources_add(struct sources *all, const struct source *s)
{
	struct in6_addr network;
	struct source_count *c;

	if (all->connections_max == 0 || !source_network(s, &network))
		return;
	if ((c = find_source_count(all, s)) == NULL) {
		c = xcalloc(1, sizeof(*c));
		c->network = network;
		HASH_ADD(hh, all->counts, network, sizeof(network), c);
	}
	c->connections[s->excess]++;
}

void sources_remove(struct sources *all, const struct source *s)
{
	struct source_count *c = find_source_count(all, s);

	if (c == NULL || --c->connections[s->excess] > 0 || c->connections[!s->excess] > 0)
		return;
	HASH_DEL(all->counts, c);
	free(c);
}
