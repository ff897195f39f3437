#include "launcher/urls.h"

#include <errno.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/net/names.h"
#include "common/report/log.h"

#define RESERVE_MS 1000

/* To etcd, unix://localhost:2379 is the file localhost:2379 in its working directory. */
static bool parse_unix_url(struct bytes text, struct endpoint *out)
{
	const bool has_tls = bytes_begins(text, bytes_text("unixs:"));
	const struct bytes scheme = bytes_text(has_tls ? "unixs://" : "unix://");

	if (!bytes_begins(text, scheme) || text.size == scheme.size)
		return false;
	*out = (struct endpoint){ ENDPOINT_UNIX, .bare = bytes_from(text, scheme.size), .has_tls = has_tls };
	return true;
}

/* addr_parse() takes no port 0, so the host is parsed with another port. */
static bool parse_tcp_url(struct bytes text, struct endpoint *out)
{
	const bool has_port_0 = text.size > 2 && memcmp(text.data + text.size - 2, ":0", 2) == 0;
	SCOPED_TEXT copy = bytes_dup_text(text);
	bool is_valid;

	if (has_port_0)
		copy[text.size - 1] = '1';
	is_valid = endpoint_parse(bytes_text(copy), out) && out->has_scheme && out->kind != ENDPOINT_UNIX;
	out->bare.data = text.data + text.size - out->bare.size;
	if (has_port_0)
		out->addr.port[0] = '0';
	return is_valid;
}

/* A listener may leave its host out, and one for clients may be a Unix socket. */
static bool parse_listed_url(enum flag_id id, struct bytes text, struct endpoint *out)
{
	if (id == FLAG_INITIAL_ADVERTISE_PEER_URLS)
		return endpoint_parse_url(text, out);
	return parse_tcp_url(text, out) || (id != FLAG_LISTEN_PEER_URLS && parse_unix_url(text, out));
}

static void refuse_url(enum flag_id id, struct bytes text)
{
	struct endpoint e;

	if (parse_unix_url(text, &e) &&
	    (id == FLAG_LISTEN_PEER_URLS || id == FLAG_INITIAL_ADVERTISE_PEER_URLS))
		fatalx(EXIT_FAILURE,
		    "--%s: members cannot reach each other by Unix sockets; use http:// or https:// instead "
		    "of %.*s",
		    etcd_flags[id].name, (int)text.size, (const char *)text.data);
	fatalx(EXIT_FAILURE,
	    "--%s takes up to %d URLs such as http://HOST:PORT or https://HOST:PORT, without a path: %.*s",
	    etcd_flags[id].name, CONF_LISTENERS_MAX, (int)text.size, (const char *)text.data);
}

struct url_list urls_parse(const struct settings *s, enum flag_id id)
{
	struct url_list urls = { .count = 0 };
	struct listed_url url;

	for (struct bytes rest = bytes_text(settings_text(s, id)); addr_next(&rest, &url.text);) {
		if (!parse_listed_url(id, url.text, &url.endpoint) || urls.count == CONF_LISTENERS_MAX)
			refuse_url(id, url.text);
		urls.list[urls.count++] = url;
		urls.has_tls |= url.endpoint.has_tls;
	}
	return urls;
}

void urls_add_option(struct arguments *out, const char *option, const struct url_list *urls, const char *name)
{
	SCOPED_BUF text = { 0 };

	for (size_t i = 0; i < urls->count; i++) {
		buf_append_text(&text, i > 0 ? "," : "");
		if (name != NULL)
			buf_printf(&text, "%s=", name);
		buf_append(&text, urls->list[i].text);
	}
	arguments_add(out, "--%s=%s", option, buf_text(&text));
}

/* A connection that the listener closes first lingers for a minute. Meanwhile the kernel gives its port to nobody else, and
 * holdfastd can bind it. */
static unsigned reserve_port(const char *host)
{
	struct addr any = { .port = "0" };
	struct address a;
	int listener = -1, client = -1, server = -1;

	snprintf(any.host, sizeof(any.host), "%s", host);
	if (addr_resolve(&any, &a.storage, &a.size) != ERR_OK ||
	    (listener = socket(a.storage.ss_family, SOCK_STREAM, 0)) == -1 ||
	    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &(int){ 1 }, sizeof(int)) == -1 ||
	    bind(listener, (struct sockaddr *)&a.storage, a.size) == -1 || listen(listener, 1) == -1 ||
	    getsockname(listener, (struct sockaddr *)&a.storage, &a.size) == -1)
		fatal(EXIT_FAILURE, "cannot find a free port on %s", host[0] != '\0' ? host : "this machine");
	/* If this fails, the port is only less sure to stay free. */
	if ((client = socket(a.storage.ss_family, SOCK_STREAM | SOCK_NONBLOCK, 0)) != -1 &&
	    (connect(client, (struct sockaddr *)&a.storage, a.size) == 0 || errno == EINPROGRESS) &&
	    poll(&(struct pollfd){ listener, POLLIN, 0 }, 1, RESERVE_MS) == 1)
		server = accept(listener, NULL, NULL);
	close(server);
	close(client);
	close(listener);
	/* Both families have it in the same place. */
	return ntohs(((const struct sockaddr_in *)&a.storage)->sin_port);
}

bool urls_listen_on_ipv6(const struct settings *s, enum flag_id id, const char *port)
{
	const struct url_list urls = urls_parse(s, id);

	for (const struct listed_url *url = urls.list; url < urls.list + urls.count; url++) {
		const struct addr *a = &url->endpoint.addr;

		if (strchr(a->host, ':') != NULL && strcmp(a->host, "::") != 0 &&
		    strcmp(a->port, port) == 0 && !urls_has_port_0(&url->endpoint))
			return true;
	}
	return false;
}

void urls_widen_wildcard(const struct settings *s, struct endpoint *e)
{
	const size_t size = strlen(e->addr.host);

	if (strcmp(e->addr.host, "0.0.0.0") != 0 ||
	    urls_listen_on_ipv6(s, FLAG_LISTEN_CLIENT_URLS, e->addr.port) ||
	    urls_listen_on_ipv6(s, FLAG_LISTEN_CLIENT_HTTP_URLS, e->addr.port) ||
	    urls_listen_on_ipv6(s, FLAG_LISTEN_METRICS_URLS, e->addr.port))
		return;
	e->bare = bytes_from(e->bare, size);
	e->addr.host[0] = '\0';
}

/* Go takes localhost for 127.0.0.1, where getaddrinfo(3) may prefer ::1. */
void urls_put_address(struct buf *out, const struct endpoint *e)
{
	const char *host = e->addr.host;

	if (e->kind == ENDPOINT_UNIX) {
		buf_append_text(out, e->bare.data[0] == '/' ? "" : "./");
		buf_append(out, e->bare);
		return;
	}
	if (strcmp(host, "localhost") == 0)
		host = "127.0.0.1";
	else if (strcmp(host, "::") == 0)
		host = "";
	buf_printf(out, strchr(host, ':') != NULL ? "[%s]:" : "%s:", host);
	if (urls_has_port_0(e))
		buf_printf(out, "%u", reserve_port(host));
	else
		buf_append_text(out, e->addr.port);
}

bool urls_has_port_0(const struct endpoint *e)
{
	return strcmp(e->addr.port, "0") == 0;
}

void urls_add_needed_file(const struct settings *s, enum flag_id id, const char *option,
    const char *needed_by, struct arguments *out)
{
	if (s->values[id] == NULL)
		fatalx(EXIT_FAILURE, "%s needs --%s", needed_by, etcd_flags[id].name);
	arguments_add(out, "--%s=%s", option, s->values[id]);
}
