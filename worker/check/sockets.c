#include "worker/check/sockets.h"

#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#define MAPPED_PREFIX "::ffff:"

bool sockets_resolve(const struct addr *a, struct addresses *out)
{
	const struct addrinfo hints = { .ai_socktype = SOCK_STREAM };
	struct addrinfo *found;

	out->count = 0;
	if (getaddrinfo(a->host[0] != '\0' ? a->host : NULL, a->port, &hints, &found) != 0)
		return false;
	for (const struct addrinfo *i = found; i != NULL && out->count < ADDRESSES_MOST; i = i->ai_next) {
		out->list[out->count].size = i->ai_addrlen;
		memcpy(&out->list[out->count++].storage, i->ai_addr, i->ai_addrlen);
	}
	freeaddrinfo(found);
	return out->count > 0;
}

/* An address of IPv4 comes out the same, also if it is written as one of IPv6. */
static struct addr spell_address(const struct address *a)
{
	const size_t prefix = strlen(MAPPED_PREFIX);
	struct addr text = { "", "" };

	getnameinfo((const struct sockaddr *)&a->storage, a->size, text.host, sizeof(text.host), text.port,
	    sizeof(text.port), NI_NUMERICHOST | NI_NUMERICSERV);
	if (strncmp(text.host, MAPPED_PREFIX, prefix) == 0)
		memmove(text.host, text.host + prefix, strlen(text.host) - prefix + 1);
	return text;
}

const char *sockets_host_of(const struct address *a, char *out)
{
	const struct addr text = spell_address(a);

	snprintf(out, NI_MAXHOST, "%s", text.host);
	return out;
}

static bool resolves_to(const struct addr *name, const struct addr *ip)
{
	struct addresses found;

	sockets_resolve(name, &found);
	for (size_t i = 0; i < found.count; i++) {
		const struct addr one = spell_address(&found.list[i]);

		if (addr_includes(&one, ip))
			return true;
	}
	return false;
}

bool sockets_is_name_of(const char *name, const struct address *a)
{
	const struct addr ip = spell_address(a);
	struct addr named = ip;
	char host[NI_MAXHOST];

	snprintf(named.host, sizeof(named.host), "%s", name);
	if (name[0] != '*' && resolves_to(&named, &ip))
		return true;
	if (getnameinfo(
		(const struct sockaddr *)&a->storage, a->size, host, sizeof(host), NULL, 0, NI_NAMEREQD) != 0)
		return false;
	if (name[0] != '*')
		return strcasecmp(host, name) == 0;
	return strlen(host) >= strlen(name) &&
	       strcasecmp(host + strlen(host) - strlen(name + 1), name + 1) == 0;
}

/* The kernel reaches an address of its own from that same address. A datagram socket tells that without sending anything. */
bool sockets_is_local(const struct address *a)
{
	const int fd = socket(a->storage.ss_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	struct address from = { .size = sizeof(from.storage) };
	const struct addr to = spell_address(a);
	struct addr source = { "", "" };

	if (fd != -1 && connect(fd, (const struct sockaddr *)&a->storage, a->size) == 0 &&
	    getsockname(fd, (struct sockaddr *)&from.storage, &from.size) == 0)
		source = spell_address(&from);
	if (fd != -1)
		close(fd);
	return addr_is_loopback(&to) || strcmp(source.host, to.host) == 0;
}

static bool does_listener_include(const struct addr *listener, const struct addr *ip)
{
	return addr_includes(listener, ip) || resolves_to(listener, ip);
}

bool sockets_is_listened_on(const struct conf *c, const struct address *a)
{
	const struct addr ip = spell_address(a);
	struct endpoint e;
	bool is_included =
	    endpoint_parse(bytes_text(c->peer_listen), &e) && does_listener_include(&e.addr, &ip);

	for (struct bytes list = bytes_text(c->etcd_more_peer_listen); endpoint_next(&list, &e);)
		is_included |= does_listener_include(&e.addr, &ip);
	return is_included && sockets_is_local(a);
}

int sockets_connect(const struct conf *c, const struct address *to, struct address *from)
{
	const struct address source = address_of_ip(c->peer_source);
	const int fd = socket(to->storage.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
	int error;

	if (fd == -1)
		return -1;
	if (source.size > 0 && source.storage.ss_family == to->storage.ss_family)
		(void)bind(fd, (const struct sockaddr *)&source.storage, source.size);
	if (from != NULL)
		from->size = sizeof(from->storage);
	if (connect(fd, (const struct sockaddr *)&to->storage, to->size) == 0 &&
	    (from == NULL || getsockname(fd, (struct sockaddr *)&from->storage, &from->size) == 0))
		return fd;
	error = errno;
	close(fd);
	errno = error;
	return -1;
}
