#ifndef LAUNCHER_URLS_H
#define LAUNCHER_URLS_H

#include "common/conf/conf.h"
#include "common/net/addr.h"
#include "launcher/settings.h"

/* The lists of URLs in etcd's flags, for the ports of clients and of peers. A mistake ends the process. */

/* Borrows from the settings. */
struct url_list {
	struct listed_url {
		struct bytes text;
		struct endpoint endpoint;
	} list[CONF_LISTENERS_MAX];
	size_t count;
	bool has_tls;
};

struct url_list urls_parse(const struct settings *s, enum flag_id id);
/* Appends the URLs as one option of holdfastd. With a name, each URL becomes NAME=URL. */
void urls_add_option(
    struct arguments *out, const char *option, const struct url_list *urls, const char *name);
/* Does this flag have a single address of IPv6 with this port? */
bool urls_listen_on_ipv6(const struct settings *s, enum flag_id id, const char *port);
/* To Go, 0.0.0.0 includes the addresses of IPv6. It stays as it is if a listener for clients or metrics has one of those with its port. */
void urls_widen_wildcard(const struct settings *s, struct endpoint *e);
/* Appends the address on which etcd would listen, without a scheme. For port 0, each call chooses a free one. */
void urls_put_address(struct buf *out, const struct endpoint *e);
bool urls_has_port_0(const struct endpoint *e);
/* Passes a flag on as an option of holdfastd. If the flag is not given, the error says that `needed_by` needs it. */
void urls_add_needed_file(const struct settings *s, enum flag_id id, const char *option,
    const char *needed_by, struct arguments *out);

#endif
