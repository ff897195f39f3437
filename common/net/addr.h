#ifndef COMMON_NET_ADDR_H
#define COMMON_NET_ADDR_H

#include <stdint.h>
#include <sys/socket.h>

#include "common/err.h"
#include "common/mem.h"

/* Addresses as people write them: HOST:PORT, [IPV6]:PORT, or :PORT for all addresses of the machine. */
struct addr {
	char host[256]; /* without brackets, and with a plain % before a zone; empty: all addresses */
	char port[6]; /* 1 to 65535, decimal */
};

/* False if the text is not an address. */
bool addr_parse(struct bytes text, struct addr *out);

/* Are both texts the same address, apart from upper case and a final dot? Doesn't ask the resolver. */
bool addr_same(struct bytes a, struct bytes b);

/* An address for HTTP: HOST:PORT, perhaps after http://, https:// or tls://, or else unix:PATH or unixs:PATH. A path begins
 * with / or ./ */
struct endpoint {
	enum endpoint_kind { ENDPOINT_PLAIN, ENDPOINT_TLS, ENDPOINT_UNIX } kind;
	bool has_scheme;
	struct bytes bare; /* the text without its scheme; borrowed */
	struct addr addr; /* empty for a Unix socket */
	bool has_tls; /* ENDPOINT_TLS, or unixs: */
};

/* False if the text is not an endpoint. */
bool endpoint_parse(struct bytes text, struct endpoint *out);
/* The same for a URL of a member of etcd: http:// or https://, a host and a port. */
bool endpoint_parse_url(struct bytes text, struct endpoint *out);
/* The same for NAME=URL. Blanks around both are left out. */
bool endpoint_parse_named_url(struct bytes text, struct bytes *name, struct bytes *url, struct endpoint *out);
/* Takes the next endpoint of a list that conf_set() has checked; otherwise like addr_next(). */
bool endpoint_next(struct bytes *list, struct endpoint *out);
/* The number of endpoints in such a list, or of those with TLS. */
size_t endpoint_count(const char *list, bool tls_only);
/* "http" or "https". Static memory. */
const char *endpoint_scheme(const struct endpoint *e);
/* Returns SCHEME://HOST:PORT, which the caller frees. A text that is not an endpoint is copied. */
char *endpoint_url(const char *text);
/* Returns an https:// URL with the host of a peer address in place of its own, which the caller frees. NULL if the URL has no TLS
 * or has that host already, or if a text is malformed. */
char *endpoint_at_peer_host(struct bytes url, struct bytes peer);
/* Are both texts endpoints with the same HOST:PORT, whatever their schemes? */
bool endpoint_same(struct bytes a, struct bytes b);

/* Is the host a name, and no IP address? */
bool addr_has_name(const struct addr *a);

/* Can only this machine reach the address? Doesn't ask the resolver: of all names only "localhost" counts. */
bool addr_is_loopback(const struct addr *a);

/* Finds the first socket address. If the host is a name, this asks the resolver and may block. An IP address or an
 * empty host never blocks; an empty host is the IPv6 wildcard, which accepts IPv4, too, or on a machine without IPv6
 * the IPv4 one. ERR_NOT_FOUND if there is none. */
enum err addr_resolve(const struct addr *a, struct sockaddr_storage *out, socklen_t *size);

/* Would listening on one address prevent listening on the other? True for the same port, if the hosts are equal or
 * one of them is a wildcard. Doesn't ask the resolver: names are equal if they are spelled alike, and "localhost" is
 * 127.0.0.1. */
bool addr_overlap(const struct addr *a, const struct addr *b);

/* Does listening on `a` include all that `b` stands for? Compares like addr_overlap(). */
bool addr_includes(const struct addr *a, const struct addr *b);

/* Returns the address at which others can reach a listener on `text`. A wildcard is replaced by the address of the
 * default route, or else the first one that is not a loopback, or else 127.0.0.1. The caller frees it. */
char *addr_reachable(const char *text);

/* Takes the next address of a list ("host:8080, host:8081"); otherwise like addr_next_member(). */
bool addr_next(struct bytes *list, struct bytes *address);

/* Takes the next "ID=ADDRESS" of a list of members ("n1=host:9001, n2=host:9002"); false at the end. Borrows from the
 * list, and leaves the rest in *list. The list must be well-formed, as conf_set() has checked. */
bool addr_next_member(struct bytes *list, struct bytes *id, struct bytes *address);

#endif
