#include "launcher/ports.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#include "common/report/log.h"
#include "launcher/urls.h"

/* `flags` ends with FLAG_COUNT. Returns whether one of their URLs has TLS. */
static bool add_listeners(
    const struct settings *s, const enum flag_id *flags, const char *section, struct arguments *out)
{
	static const char *const schemes[] = {
		[ENDPOINT_PLAIN] = "", [ENDPOINT_TLS] = "tls://", [ENDPOINT_UNIX] = "unix:"
	};
	struct buf list = { 0 };
	bool has_tls = false;

	for (; *flags != FLAG_COUNT; flags++) {
		const struct url_list urls = urls_parse(s, *flags);

		for (size_t i = 0; i < urls.count; i++) {
			buf_printf(
			    &list, "%s%s", list.size > 0 ? "," : "", schemes[urls.list[i].endpoint.kind]);
			urls_put_address(&list, &urls.list[i].endpoint);
		}
		has_tls |= urls.has_tls;
	}
	if (list.size > 0)
		arguments_add(out, "--%s-listen=%s", section, buf_text(&list));
	buf_free(&list);
	return has_tls;
}

/* etcd only warns, and then serves everybody in plain text. `flags` ends with FLAG_COUNT. */
static void refuse_idle_protection(const struct settings *s, const enum flag_id *flags, enum flag_id urls)
{
	for (; *flags != FLAG_COUNT; flags++)
		if (strcmp(settings_text(s, *flags), etcd_flags[*flags].preset) != 0)
			fatalx(EXIT_FAILURE, "--%s would protect nothing, because --%s has no https:// URL",
			    etcd_flags[*flags].name, etcd_flags[urls].name);
}

static void translate_client_tls(const struct settings *s, struct arguments *out)
{
	urls_add_needed_file(s, FLAG_CERT_FILE, "http-tls-certificate", "an https:// URL", out);
	urls_add_needed_file(s, FLAG_KEY_FILE, "http-tls-key", "an https:// URL", out);
	if (s->values[FLAG_TRUSTED_CA_FILE] != NULL || settings_is_on(s, FLAG_CLIENT_CERT_AUTH)) {
		urls_add_needed_file(
		    s, FLAG_TRUSTED_CA_FILE, "http-tls-client-ca", "--client-cert-auth", out);
		arguments_add(out, "--http-tls-clients=require");
		arguments_add(out, "--cluster-tls-ca=%s", s->values[FLAG_TRUSTED_CA_FILE]);
	}
	if (s->values[FLAG_CLIENT_CERT_FILE] != NULL) {
		arguments_add(out, "--cluster-tls-certificate=%s", s->values[FLAG_CLIENT_CERT_FILE]);
		urls_add_needed_file(s, FLAG_CLIENT_KEY_FILE, "cluster-tls-key", "--client-cert-file", out);
	}
	if (s->values[FLAG_CIPHER_SUITES] != NULL)
		arguments_add(out, "--http-tls-ciphers=%s", s->values[FLAG_CIPHER_SUITES]);
}

/* Other members use [http] advertise, so a loopback address is the last choice. NULL if no URL has a host. */
static const struct listed_url *choose_advertised(const struct url_list *urls)
{
	const struct listed_url *best = NULL;

	for (const struct listed_url *url = urls->list; url < urls->list + urls->count; url++)
		if (url->endpoint.addr.host[0] != '\0' &&
		    (best == NULL ||
			(addr_is_loopback(&best->endpoint.addr) && !addr_is_loopback(&url->endpoint.addr))))
			best = url;
	return best;
}

void ports_translate_clients(const struct settings *s, struct arguments *out)
{
	static const enum flag_id protections[] = { FLAG_CERT_FILE, FLAG_TRUSTED_CA_FILE,
		FLAG_CLIENT_CERT_AUTH, FLAG_COUNT };
	static const enum flag_id clients[] = { FLAG_LISTEN_CLIENT_URLS, FLAG_LISTEN_CLIENT_HTTP_URLS,
		FLAG_COUNT };
	static const enum flag_id metrics[] = { FLAG_LISTEN_METRICS_URLS, FLAG_COUNT };
	const struct url_list advertised =
	    urls_parse(s, s->values[FLAG_ADVERTISE_CLIENT_URLS] != NULL ? FLAG_ADVERTISE_CLIENT_URLS
									: FLAG_LISTEN_CLIENT_URLS);
	const struct listed_url *first = choose_advertised(&advertised);
	bool tls = add_listeners(s, clients, "http", out);

	if (!tls && s->values[FLAG_TRUSTED_CA_FILE] != NULL)
		log_warnx("--listen-client-urls has no https:// URL, so clients need no certificate");
	tls |= add_listeners(s, metrics, "metrics", out);
	if (tls)
		translate_client_tls(s, out);
	else
		refuse_idle_protection(s, protections, FLAG_LISTEN_CLIENT_URLS);
	urls_add_option(out, "etcd-client-urls", &advertised, NULL);
	if (first != NULL)
		arguments_add(
		    out, "--http-advertise=%.*s", (int)first->text.size, (const char *)first->text.data);
}

/* The node waits for its first listener only. TLS counts most, because that listener never takes plain text beside TLS. */
static int rank_peer_listener(const struct endpoint *e, const struct endpoint *dialed)
{
	return 8 * (e->kind == ENDPOINT_TLS) + 4 * addr_includes(&e->addr, &dialed->addr) +
	       2 * !addr_is_loopback(&e->addr) + (strcmp(e->addr.port, dialed->addr.port) == 0);
}

/* To Go, 0.0.0.0 includes the addresses of IPv6, and other members may dial one of those. */
static void widen_wildcard(struct endpoint *e)
{
	const size_t size = strlen(e->addr.host);

	if (strcmp(e->addr.host, "0.0.0.0") != 0)
		return;
	e->bare = bytes_of(e->bare.data + size, e->bare.size - size);
	e->addr.host[0] = '\0';
}

static bool overlaps_earlier(const struct url_list *urls, size_t n)
{
	for (size_t i = 0; i < n; i++)
		if (addr_overlap(&urls->list[i].endpoint.addr, &urls->list[n].endpoint.addr))
			return true;
	return false;
}

static void add_peer_listeners(struct url_list urls, const struct endpoint *dialed, struct arguments *out)
{
	struct buf first = { 0 }, more = { 0 };

	for (size_t i = 0; i < urls.count; i++) {
		widen_wildcard(&urls.list[i].endpoint);
		if (rank_peer_listener(&urls.list[i].endpoint, dialed) >
		    rank_peer_listener(&urls.list[0].endpoint, dialed)) {
			const struct listed_url better = urls.list[i];

			urls.list[i] = urls.list[0];
			urls.list[0] = better;
		}
	}
	urls_put_address(&first, &urls.list[0].endpoint);
	for (size_t i = 1; i < urls.count; i++) {
		if (overlaps_earlier(&urls, i))
			continue;
		buf_printf(&more, "%s%s", more.size > 0 ? "," : "",
		    urls.list[i].endpoint.kind == ENDPOINT_TLS ? "tls://" : "");
		urls_put_address(&more, &urls.list[i].endpoint);
	}
	arguments_add(out, "--peer-listen=%s", buf_text(&first));
	if (more.size > 0)
		arguments_add(out, "--etcd-more-peer-listen=%s", buf_text(&more));
	buf_free(&first);
	buf_free(&more);
}

static bool sets_local_address(const struct settings *s)
{
	const struct bytes wanted = bytes_text("SetMemberLocalAddr=");
	bool is_on = settings_is_on(s, FLAG_SET_MEMBER_LOCALADDR);

	for (struct bytes rest = bytes_text(settings_text(s, FLAG_FEATURE_GATES)), gate;
	     addr_next(&rest, &gate);)
		if (bytes_begins(gate, wanted))
			is_on = gate.size > wanted.size && strchr("tT1", gate.data[wanted.size]) != NULL;
		else if (gate.size > 0)
			log_info("the feature gate %.*s is ignored", (int)gate.size, (const char *)gate.data);
	return is_on;
}

static void add_peer_source(const struct url_list *advertised, struct arguments *out)
{
	for (size_t i = 0; i < advertised->count; i++) {
		const struct addr *a = &advertised->list[i].endpoint.addr;
		struct in6_addr ip = IN6ADDR_ANY_INIT;

		if ((inet_pton(AF_INET, a->host, &ip) == 1 || inet_pton(AF_INET6, a->host, &ip) == 1) &&
		    !IN6_IS_ADDR_UNSPECIFIED(&ip) && !addr_is_loopback(a)) {
			arguments_add(out, "--peer-source=%s", a->host);
			return;
		}
	}
}

static void translate_peer_port(
    const struct settings *s, const struct endpoint *dialed, struct arguments *out)
{
	static const enum flag_id protections[] = { FLAG_PEER_CERT_FILE, FLAG_PEER_TRUSTED_CA_FILE,
		FLAG_PEER_CLIENT_CERT_AUTH, FLAG_COUNT };
	const struct url_list urls = urls_parse(s, FLAG_LISTEN_PEER_URLS);

	add_peer_listeners(urls, dialed, out);
	arguments_add(out, "--peer-advertise=%.*s", (int)dialed->bare.size, (const char *)dialed->bare.data);
	if (!urls.has_tls) {
		refuse_idle_protection(s, protections, FLAG_LISTEN_PEER_URLS);
		if (dialed->kind == ENDPOINT_TLS)
			fatalx(EXIT_FAILURE,
			    "--initial-advertise-peer-urls has https://, but --listen-peer-urls has not");
		return;
	}
	urls_add_needed_file(s, FLAG_PEER_CERT_FILE, "peer-tls-certificate", "an https:// peer URL", out);
	urls_add_needed_file(s, FLAG_PEER_KEY_FILE, "peer-tls-key", "an https:// peer URL", out);
	urls_add_needed_file(s, FLAG_PEER_TRUSTED_CA_FILE, "peer-tls-ca", "an https:// peer URL", out);
	arguments_add(out, "--peer-tls-by-address=yes");
	if (settings_is_on(s, FLAG_PEER_SKIP_CLIENT_SAN_VERIFICATION))
		arguments_add(out, "--peer-tls-any-caller=yes");
}

void ports_translate_peers(const struct settings *s, struct arguments *out)
{
	const struct url_list advertised = urls_parse(s, FLAG_INITIAL_ADVERTISE_PEER_URLS);

	translate_peer_port(s, &advertised.list[0].endpoint, out);
	if (sets_local_address(s))
		add_peer_source(&advertised, out);
	urls_add_option(out, "etcd-peer-urls", &advertised, NULL);
	if (s->values[FLAG_INITIAL_CLUSTER] != NULL)
		arguments_add(out, "--etcd-initial-cluster=%s", s->values[FLAG_INITIAL_CLUSTER]);
	else
		urls_add_option(out, "etcd-initial-cluster", &advertised, settings_text(s, FLAG_NAME));
}
