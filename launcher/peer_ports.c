#include "launcher/peer_ports.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <string.h>

#include "common/report/log.h"
#include "launcher/holdfastd.h"
#include "launcher/urls.h"

/* The node waits for its first listener only. TLS counts most, because that listener takes plain text only if none has TLS. */
static int rank_peer_listener(const struct endpoint *e, const struct endpoint *dialed)
{
	return 8 * (e->kind == ENDPOINT_TLS) + 4 * addr_includes(&e->addr, &dialed->addr) +
	       2 * !addr_is_loopback(&e->addr) + (strcmp(e->addr.port, dialed->addr.port) == 0);
}

static bool overlaps_earlier(const struct url_list *urls, size_t n)
{
	for (size_t i = 0; i < n; i++)
		if (addr_overlap(&urls->list[i].endpoint.addr, &urls->list[n].endpoint.addr))
			return true;
	return false;
}

static void add_peer_listeners(
    const struct settings *s, struct url_list urls, const struct endpoint *dialed, struct arguments *out)
{
	SCOPED_BUF first = { 0 }, more = { 0 };

	for (size_t i = 0; i < urls.count; i++) {
		urls_widen_wildcard(s, &urls.list[i].endpoint);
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

/* The flags that say which certificates are accepted. */
static const struct peer_check {
	enum flag_id flag;
	const char *option;
} peer_checks[] = {
	{ FLAG_PEER_TRUSTED_CA_FILE, "peer-tls-ca" },
	{ FLAG_PEER_CRL_FILE, "peer-tls-crl" },
	{ FLAG_PEER_CERT_ALLOWED_CN, "peer-tls-allowed-cn" },
	{ FLAG_PEER_CERT_ALLOWED_HOSTNAME, "peer-tls-allowed-hostname" },
};
#define PEER_CHECKS_END (peer_checks + countof(peer_checks))

/* NULL if none is given. */
static const char *find_peer_check(const struct settings *s)
{
	for (const struct peer_check *check = peer_checks; check < PEER_CHECKS_END; check++)
		if (s->values[check->flag] != NULL)
			return etcd_flags[check->flag].name;
	return NULL;
}

/* etcd forgets the checks without a word, and lets everybody in. */
static void translate_peer_auto_tls(const struct settings *s, struct arguments *out)
{
	const char *data = holdfastd_paths(s).data;

	if (find_peer_check(s) != NULL)
		fatalx(EXIT_FAILURE,
		    "--peer-auto-tls does not verify certificates, so --%s would have no effect; remove that "
		    "flag, or give --peer-cert-file and --peer-key-file",
		    find_peer_check(s));
	log_warnx("--peer-auto-tls provides no authentication: anyone who can reach the peer port can pose "
		  "as a member");
	arguments_add(out, "--peer-tls-self-signed=yes");
	arguments_add(out, "--peer-tls-anonymous-callers=yes");
	arguments_add(out, "--peer-tls-certificate=%s/fixtures/peer/cert.pem", data);
	arguments_add(out, "--peer-tls-key=%s/fixtures/peer/key.pem", data);
}

/* etcd asks callers for a certificate only with an authority or --peer-client-cert-auth. Here any check makes it ask. */
static void translate_peer_certificates(
    const struct settings *s, const char *needed_by, struct arguments *out)
{
	if (settings_is_on(s, FLAG_PEER_AUTO_TLS))
		log_warnx("--peer-auto-tls is ignored, because --peer-cert-file or --peer-key-file is given");
	if (s->values[FLAG_PEER_CERT_ALLOWED_CN] != NULL &&
	    s->values[FLAG_PEER_CERT_ALLOWED_HOSTNAME] != NULL)
		fatalx(EXIT_FAILURE,
		    "--peer-cert-allowed-cn and --peer-cert-allowed-hostname are mutually exclusive");
	urls_add_needed_file(s, FLAG_PEER_CERT_FILE, "peer-tls-certificate", needed_by, out);
	urls_add_needed_file(s, FLAG_PEER_KEY_FILE, "peer-tls-key", needed_by, out);
	if (s->values[FLAG_PEER_CLIENT_CERT_FILE] != NULL || s->values[FLAG_PEER_CLIENT_KEY_FILE] != NULL) {
		urls_add_needed_file(s, FLAG_PEER_CLIENT_CERT_FILE, "peer-tls-client-certificate",
		    "--peer-client-key-file", out);
		urls_add_needed_file(
		    s, FLAG_PEER_CLIENT_KEY_FILE, "peer-tls-client-key", "--peer-client-cert-file", out);
	}
	for (const struct peer_check *check = peer_checks; check < PEER_CHECKS_END; check++)
		if (s->values[check->flag] != NULL)
			arguments_add(out, "--%s=%s", check->option, s->values[check->flag]);
	if (find_peer_check(s) == NULL && !settings_is_on(s, FLAG_PEER_CLIENT_CERT_AUTH)) {
		log_warnx("without --peer-trusted-ca-file, anyone who can reach the peer port can pose as a "
			  "member");
		arguments_add(out, "--peer-tls-anonymous-callers=yes");
	}
	if (settings_is_on(s, FLAG_PEER_SKIP_CLIENT_SAN_VERIFICATION))
		arguments_add(out, "--peer-tls-any-caller=yes");
}

/* A rolling change of the scheme passes through these states, so they are no errors. */
static void warn_of_plain_peer_port(const struct settings *s, const struct url_list *advertised)
{
	if (s->values[FLAG_PEER_CERT_FILE] != NULL || find_peer_check(s) != NULL ||
	    settings_is_on(s, FLAG_PEER_CLIENT_CERT_AUTH))
		log_warnx("--listen-peer-urls has no https:// URL, so connecting peers need no certificate");
	if (advertised->has_tls)
		log_warnx("--initial-advertise-peer-urls has https://, but --listen-peer-urls does not");
}

static void translate_peer_port(
    const struct settings *s, const struct url_list *advertised, struct arguments *out)
{
	const struct endpoint *dialed = &advertised->list[0].endpoint;
	const struct url_list urls = urls_parse(s, FLAG_LISTEN_PEER_URLS);
	const bool has_files =
	    s->values[FLAG_PEER_CERT_FILE] != NULL || s->values[FLAG_PEER_KEY_FILE] != NULL;

	add_peer_listeners(s, urls, dialed, out);
	arguments_add(out, "--peer-advertise=%.*s", (int)dialed->bare.size, (const char *)dialed->bare.data);
	if (!urls.has_tls)
		warn_of_plain_peer_port(s, advertised);
	if (!has_files && settings_is_on(s, FLAG_PEER_AUTO_TLS))
		translate_peer_auto_tls(s, out);
	else if (urls.has_tls || s->values[FLAG_PEER_CERT_FILE] != NULL)
		translate_peer_certificates(
		    s, urls.has_tls ? "an https:// peer URL" : "--peer-cert-file", out);
	else
		return;
	arguments_add(out, "--peer-tls-by-address=yes");
	if (!urls.has_tls)
		arguments_add(out, "--etcd-plain-peer-listen=yes");
}

void peer_ports_translate(const struct settings *s, struct arguments *out)
{
	const struct url_list advertised = urls_parse(s, FLAG_INITIAL_ADVERTISE_PEER_URLS);

	translate_peer_port(s, &advertised, out);
	if (sets_local_address(s))
		add_peer_source(&advertised, out);
	urls_add_option(out, "etcd-peer-urls", &advertised, NULL);
	if (s->values[FLAG_INITIAL_CLUSTER] != NULL)
		arguments_add(out, "--etcd-initial-cluster=%s", s->values[FLAG_INITIAL_CLUSTER]);
	else
		urls_add_option(out, "etcd-initial-cluster", &advertised, settings_text(s, FLAG_NAME));
}
