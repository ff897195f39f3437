#define _GNU_SOURCE
#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/net/addr.h"

static bool parse_port(struct bytes text, char *out)
{
	unsigned port = 0;

	if (text.size == 0 || text.size > 5)
		return false;
	for (size_t i = 0; i < text.size; i++) {
		if (text.data[i] < '0' || text.data[i] > '9')
			return false;
		port = port * 10 + text.data[i] - '0';
	}
	memcpy(out, text.data, text.size);
	out[text.size] = '\0';
	return port >= 1 && port <= 65535;
}

static bool is_host(struct bytes host, bool bracketed)
{
	for (size_t i = 0; i < host.size; i++) {
		uint8_t c = host.data[i];
		bool letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');

		if (!letter && memchr(bracketed ? ":.%-_" : ".-_", c, bracketed ? 5 : 3) == NULL)
			return false;
	}
	return host.size > 0 || !bracketed;
}

/* A URL has %25 for the % before a zone (RFC 6874). But %251 may also be the number of an interface. */
static void decode_zone(char *host)
{
	char *zone = strchr(host, '%'), name[IF_NAMESIZE], *end;
	unsigned long number;

	if (zone == NULL || strncmp(zone, "%25", 3) != 0 || zone[3] == '\0')
		return;
	number = strtoul(zone + 1, &end, 10);
	if (*end != '\0' || if_indextoname((unsigned)number, name) == NULL)
		memmove(zone + 1, zone + 3, strlen(zone + 3) + 1);
}

bool addr_parse(struct bytes text, struct addr *out)
{
	struct bytes host, port;
	const uint8_t *colon;
	bool bracketed;

	memset(out, 0, sizeof(*out));
	/* The last colon: IPv6 addresses contain others. */
	colon = text.size == 0 ? NULL : memrchr(text.data, ':', text.size);
	if (colon == NULL)
		return false;
	host = bytes_of(text.data, (size_t)(colon - text.data));
	port = bytes_of(colon + 1, text.size - host.size - 1);
	bracketed = host.size >= 2 && host.data[0] == '[' && host.data[host.size - 1] == ']';
	if (bracketed)
		host = bytes_of(host.data + 1, host.size - 2);
	if (!is_host(host, bracketed) || host.size >= sizeof(out->host) || !parse_port(port, out->port))
		return false;
	memcpy(out->host, host.data, host.size);
	decode_zone(out->host);
	return true;
}

static bool has_ipv6(void)
{
	int fd = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);

	if (fd != -1)
		close(fd);
	return fd != -1;
}

enum err addr_resolve(const struct addr *a, struct sockaddr_storage *out, socklen_t *size)
{
	struct addrinfo want = { .ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV }, *found;
	const char *host = a->host[0] != '\0' ? a->host : has_ipv6() ? "::" : "0.0.0.0";

	if (getaddrinfo(host, a->port, &want, &found) != 0)
		return ERR_NOT_FOUND;
	memset(out, 0, sizeof(*out));
	memcpy(out, found->ai_addr, found->ai_addrlen);
	*size = found->ai_addrlen;
	freeaddrinfo(found);
	return ERR_OK;
}

/* The host of an address, as a listener compares it. */
struct place {
	/* ALL: the IPv6 wildcard, which accepts IPv4 connections, too */
	enum { PLACE_ALL, PLACE_IPV4, PLACE_IPV6, PLACE_NAME } kind;
	struct in_addr in;
	struct in6_addr in6;
};

static struct place place_of(const struct addr *a)
{
	const char *host = strcasecmp(a->host, "localhost") == 0 ? "127.0.0.1" : a->host;
	struct place p = { .kind = PLACE_ALL };

	if (inet_pton(AF_INET, host, &p.in) == 1)
		p.kind = PLACE_IPV4;
	else if (inet_pton(AF_INET6, host, &p.in6) == 1)
		p.kind = IN6_IS_ADDR_UNSPECIFIED(&p.in6) ? PLACE_ALL : PLACE_IPV6;
	else if (host[0] != '\0')
		p.kind = PLACE_NAME;
	return p;
}

bool addr_has_name(const struct addr *a)
{
	struct in_addr in;

	return a->host[0] != '\0' && strchr(a->host, ':') == NULL && inet_pton(AF_INET, a->host, &in) != 1;
}

bool addr_is_loopback(const struct addr *a)
{
	struct place p = place_of(a);

	return (p.kind == PLACE_IPV4 && ntohl(p.in.s_addr) >> 24 == IN_LOOPBACKNET) ||
	       (p.kind == PLACE_IPV6 && IN6_IS_ADDR_LOOPBACK(&p.in6));
}

static bool is_all_ipv4(const struct place *p)
{
	return p->kind == PLACE_IPV4 && p->in.s_addr == htonl(INADDR_ANY);
}

/* Does listening on `p` include `other`? A name may stand for an IPv6 address only; then an overlap is reported that
 * doesn't exist. */
static bool covers(const struct place *p, const struct place *other)
{
	return p->kind == PLACE_ALL || (is_all_ipv4(p) && other->kind != PLACE_IPV6);
}

bool addr_includes(const struct addr *a, const struct addr *b)
{
	struct place p = place_of(a), q = place_of(b);

	if (strtoul(a->port, NULL, 10) != strtoul(b->port, NULL, 10))
		return false;
	if (covers(&p, &q))
		return true;
	if (p.kind != q.kind)
		return false;
	switch (p.kind) {
	case PLACE_ALL:
		return true;
	case PLACE_IPV4:
		return p.in.s_addr == q.in.s_addr;
	case PLACE_IPV6:
		return IN6_ARE_ADDR_EQUAL(&p.in6, &q.in6);
	case PLACE_NAME:
		return strcasecmp(a->host, b->host) == 0;
	}
	return false;
}

bool addr_overlap(const struct addr *a, const struct addr *b)
{
	return addr_includes(a, b) || addr_includes(b, a);
}

static char *text_of_ipv4(const struct sockaddr *address)
{
	char text[INET_ADDRSTRLEN];
	struct sockaddr_in in;

	memcpy(&in, address, sizeof(in));
	inet_ntop(AF_INET, &in.sin_addr, text, sizeof(text));
	return xstrdup(text);
}

/* Returns the address from which packets to the internet would leave; NULL if there is none. Nothing is sent:
 * connecting a datagram socket only looks up the route. */
static char *default_route_address(void)
{
	struct sockaddr_in world = { .sin_family = AF_INET, .sin_port = htons(9) }, own;
	int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	socklen_t size = sizeof(own);
	char *found = NULL;

	/* 192.0.2.1 is reserved for examples (RFC 5737). */
	world.sin_addr.s_addr = htonl(0xc0000201);
	if (fd == -1)
		return NULL;
	if (connect(fd, (const struct sockaddr *)(const void *)&world, sizeof(world)) == 0 &&
	    getsockname(fd, (struct sockaddr *)(void *)&own, &size) == 0)
		found = text_of_ipv4((const struct sockaddr *)(const void *)&own);
	close(fd);
	return found;
}

static char *first_address(void)
{
	struct ifaddrs *all = NULL, *i;
	char *found = NULL;

	if (getifaddrs(&all) == -1)
		return NULL;
	for (i = all; i != NULL && found == NULL; i = i->ifa_next)
		if (i->ifa_addr != NULL && i->ifa_addr->sa_family == AF_INET && (i->ifa_flags & IFF_UP) &&
		    !(i->ifa_flags & IFF_LOOPBACK))
			found = text_of_ipv4(i->ifa_addr);
	freeifaddrs(all);
	return found;
}

char *addr_reachable(const char *text)
{
	struct addr a;
	char *host, *result;

	if (!addr_parse(bytes_text(text), &a) ||
	    (a.host[0] != '\0' && strcmp(a.host, "::") != 0 && strcmp(a.host, "0.0.0.0") != 0))
		return xstrdup(text);
	if ((host = default_route_address()) == NULL && (host = first_address()) == NULL)
		host = xstrdup("127.0.0.1");
	result = xasprintf("%s:%s", host, a.port);
	free(host);
	return result;
}

static struct bytes trim_address(struct bytes b)
{
	while (b.size > 0 && b.data[0] == ' ')
		b = bytes_from(b, 1);
	while (b.size > 0 && b.data[b.size - 1] == ' ')
		b.size--;
	return b;
}

bool addr_next(struct bytes *list, struct bytes *address)
{
	*list = trim_address(*list);
	if (list->size == 0)
		return false;
	*address = trim_address(bytes_cut(list, ','));
	return true;
}

bool addr_next_member(struct bytes *list, struct bytes *id, struct bytes *address)
{
	struct bytes member;

	if (!addr_next(list, &member))
		return false;
	if (member.size == 0) {
		*id = *address = member;
		return true;
	}
	*id = trim_address(bytes_cut(&member, '='));
	*address = trim_address(member);
	return true;
}

bool endpoint_parse(struct bytes text, struct endpoint *out)
{
	static const struct {
		const char *prefix;
		enum endpoint_kind kind;
		bool has_tls;
	} schemes[] = {
		{ "http://", ENDPOINT_PLAIN, false },
		{ "https://", ENDPOINT_TLS, true },
		{ "tls://", ENDPOINT_TLS, true },
		{ "unix:", ENDPOINT_UNIX, false },
		{ "unixs:", ENDPOINT_UNIX, true },
	};

	*out = (struct endpoint){ .bare = text };
	/* First, because "unix:8080" is a host with a port. */
	if (addr_parse(text, &out->addr))
		return true;
	for (size_t i = 0; i < countof(schemes); i++) {
		struct bytes prefix = bytes_text(schemes[i].prefix);

		if (!bytes_begins(text, prefix))
			continue;
		out->kind = schemes[i].kind;
		out->has_scheme = true;
		out->has_tls = schemes[i].has_tls;
		out->bare = bytes_from(text, prefix.size);
		return out->kind == ENDPOINT_UNIX ? bytes_begins(out->bare, bytes_text("/")) ||
							bytes_begins(out->bare, bytes_text("./"))
						  : addr_parse(out->bare, &out->addr);
	}
	return false;
}

bool endpoint_parse_url(struct bytes text, struct endpoint *out)
{
	return endpoint_parse(text, out) && out->has_scheme && bytes_begins(text, bytes_text("http")) &&
	       out->addr.host[0] != '\0';
}

bool endpoint_next(struct bytes *list, struct endpoint *out)
{
	struct bytes text;

	return addr_next(list, &text) && endpoint_parse(text, out);
}

size_t endpoint_count(const char *list, bool tls_only)
{
	struct endpoint e;
	size_t count = 0;

	for (struct bytes rest = bytes_text(list); endpoint_next(&rest, &e);)
		count += !tls_only || e.has_tls;
	return count;
}

const char *endpoint_scheme(const struct endpoint *e)
{
	return e->kind == ENDPOINT_TLS ? "https" : "http";
}

char *endpoint_url(const char *text)
{
	struct endpoint e;

	if (!endpoint_parse(bytes_text(text), &e))
		return xstrdup(text);
	return xasprintf("%s://%.*s", endpoint_scheme(&e), (int)e.bare.size, e.bare.data);
}

static size_t measure_host(const struct addr *a)
{
	const size_t size = strlen(a->host);

	return size > 1 && a->host[size - 1] == '.' ? size - 1 : size;
}

bool addr_same(struct bytes a, struct bytes b)
{
	struct addr x, y;

	return addr_parse(a, &x) && addr_parse(b, &y) && strcmp(x.port, y.port) == 0 &&
	       measure_host(&x) == measure_host(&y) && strncasecmp(x.host, y.host, measure_host(&x)) == 0;
}

char *endpoint_at_peer_host(struct bytes url, struct bytes peer)
{
	struct endpoint e;
	struct addr a;

	if (!endpoint_parse(url, &e) || e.kind != ENDPOINT_TLS || !addr_parse(peer, &a) ||
	    a.host[0] == '\0' || strcasecmp(a.host, e.addr.host) == 0)
		return NULL;
	return xasprintf("https://%.*s%s", (int)(peer.size - strlen(a.port)), peer.data, e.addr.port);
}

bool endpoint_same(struct bytes a, struct bytes b)
{
	struct endpoint x, y;

	return endpoint_parse(a, &x) && endpoint_parse(b, &y) && bytes_equal(x.bare, y.bare);
}

bool endpoint_parse_named_url(struct bytes text, struct bytes *name, struct bytes *url, struct endpoint *out)
{
	return addr_next_member(&text, name, url) && name->size > 0 && endpoint_parse_url(*url, out);
}
