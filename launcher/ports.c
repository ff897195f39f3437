#include "launcher/ports.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/report/log.h"
#include "launcher/holdfastd.h"
#include "launcher/urls.h"

#define SELF_SIGNED_YEARS_MAX 1000

/* As in etcd, a URL may be repeated. */
static void put_listeners(const struct settings *s, struct buf *list, const struct url_list *urls)
{
	SCOPED_BUF one = { 0 };

	for (size_t i = 0; i < urls->count; i++) {
		struct endpoint e = urls->list[i].endpoint;

		buf_clear(&one);
		if (e.kind == ENDPOINT_UNIX)
			buf_append_text(&one, e.has_tls ? "unixs:" : "unix:");
		else if (e.has_tls)
			buf_append_text(&one, "tls://");
		if (!urls_listen_on_ipv6(s, FLAG_LISTEN_PEER_URLS, e.addr.port))
			urls_widen_wildcard(s, &e);
		urls_put_address(&one, &e);
		if (!settings_is_listed(buf_bytes(&one), buf_text(list)))
			buf_printf(list, "%s%s", list->size > 0 ? "," : "", buf_text(&one));
	}
}

static bool differs_from_preset(const struct settings *s, enum flag_id id)
{
	return strcmp(settings_text(s, id), etcd_flags[id].preset) != 0;
}

static void pass_flag(const struct settings *s, enum flag_id id, const char *option, struct arguments *out)
{
	if (s->values[id] != NULL)
		arguments_add(out, "--%s=%s", option, s->values[id]);
}

/* `flags` ends with FLAG_COUNT. */
static void warn_of_idle_flags(const struct settings *s, const enum flag_id *flags, const char *because)
{
	for (; *flags != FLAG_COUNT; flags++)
		if (differs_from_preset(s, *flags))
			log_warnx("--%s protects nothing, because %s", etcd_flags[*flags].name, because);
}

static void translate_own_certificate(const struct settings *s, bool is_self_signed, struct arguments *out)
{
	if (is_self_signed) {
		const char *data = holdfastd_paths(s).data;

		log_warnx("--auto-tls provides no authentication: clients cannot tell this member from an "
			  "impostor");
		arguments_add(out, "--http-tls-self-signed=yes");
		arguments_add(out, "--http-tls-certificate=%s/fixtures/client/cert.pem", data);
		arguments_add(out, "--http-tls-key=%s/fixtures/client/key.pem", data);
		return;
	}
	if (settings_is_on(s, FLAG_AUTO_TLS))
		log_warnx("--auto-tls is ignored, because --cert-file or --key-file is given");
	urls_add_needed_file(s, FLAG_CERT_FILE, "http-tls-certificate", "an https:// URL", out);
	urls_add_needed_file(s, FLAG_KEY_FILE, "http-tls-key", "an https:// URL", out);
}

/* With a self-signed certificate etcd forgets all of these flags. Here an authority that was given still counts. */
static void translate_client_checks(const struct settings *s, bool is_self_signed, struct arguments *out)
{
	static const enum flag_id checks[] = { FLAG_CLIENT_CERT_AUTH, FLAG_CLIENT_CRL_FILE,
		FLAG_CLIENT_CERT_ALLOWED_CN, FLAG_CLIENT_CERT_ALLOWED_HOSTNAME, FLAG_COUNT };

	if (s->values[FLAG_TRUSTED_CA_FILE] == NULL &&
	    (is_self_signed || !settings_is_on(s, FLAG_CLIENT_CERT_AUTH))) {
		warn_of_idle_flags(s, checks, "clients present no certificate without --trusted-ca-file");
		return;
	}
	urls_add_needed_file(s, FLAG_TRUSTED_CA_FILE, "http-tls-client-ca", "--client-cert-auth", out);
	arguments_add(out, "--http-tls-clients=require");
	pass_flag(s, FLAG_TRUSTED_CA_FILE, "cluster-tls-ca", out);
	pass_flag(s, FLAG_CLIENT_CRL_FILE, "http-tls-crl", out);
	pass_flag(s, FLAG_CLIENT_CERT_ALLOWED_CN, "http-tls-allowed-cn", out);
	pass_flag(s, FLAG_CLIENT_CERT_ALLOWED_HOSTNAME, "http-tls-allowed-hostname", out);
}

static void translate_client_tls(const struct settings *s, struct arguments *out)
{
	const bool is_self_signed = settings_is_on(s, FLAG_AUTO_TLS) && s->values[FLAG_CERT_FILE] == NULL &&
				    s->values[FLAG_KEY_FILE] == NULL;

	translate_own_certificate(s, is_self_signed, out);
	translate_client_checks(s, is_self_signed, out);
	if (s->values[FLAG_CLIENT_CERT_FILE] != NULL) {
		pass_flag(s, FLAG_CLIENT_CERT_FILE, "cluster-tls-certificate", out);
		urls_add_needed_file(s, FLAG_CLIENT_KEY_FILE, "cluster-tls-key", "--client-cert-file", out);
	}
	pass_flag(s, FLAG_CIPHER_SUITES, "http-tls-ciphers", out);
}

/* Both flags are judged also if no port has TLS. */
static void translate_tls_limits(const struct settings *s, struct arguments *out)
{
	const char *most = settings_text(s, FLAG_TLS_MAX_VERSION);

	if (strcmp(most, "TLS1.2") != 0 && strcmp(most, "TLS1.3") != 0)
		fatalx(EXIT_FAILURE, "--tls-max-version is %s, and must be one of: TLS1.2, TLS1.3", most);
	if (strcmp(most, "TLS1.2") == 0 && strcmp(settings_text(s, FLAG_TLS_MIN_VERSION), "TLS1.3") == 0)
		fatalx(EXIT_FAILURE, "min version (TLS1.3) is greater than max version (TLS1.2): change "
				     "--tls-min-version or --tls-max-version");
	arguments_add(out, "--http-tls-max=%s", most + strlen("TLS"));
	if (settings_is_on(s, FLAG_AUTO_TLS) || settings_is_on(s, FLAG_PEER_AUTO_TLS))
		arguments_add(out, "--etcd-self-signed-years=%" PRId64,
		    MIN(MAX(settings_number(s, FLAG_SELF_SIGNED_CERT_VALIDITY), 1), SELF_SIGNED_YEARS_MAX));
}

/* Without its gateway, etcd gives a client of plain HTTP no keys. So /v1 must not either. */
static void translate_http_access(const struct settings *s, struct arguments *out)
{
	pass_flag(s, FLAG_HOST_WHITELIST, "http-hosts", out);
	if (settings_is_on(s, FLAG_ENABLE_GRPC_GATEWAY))
		return;
	arguments_add(out, "--etcd-gateway=no");
	arguments_add(out, "--http-v1=no");
}

/* Other members use [http] advertise, so a loopback address is the last choice. NULL if no URL has a host and a port. */
static const struct listed_url *choose_advertised(const struct url_list *urls)
{
	const struct listed_url *best = NULL;

	for (const struct listed_url *url = urls->list; url < urls->list + urls->count; url++)
		if (url->endpoint.addr.host[0] != '\0' && !urls_has_port_0(&url->endpoint) &&
		    (best == NULL ||
			(addr_is_loopback(&best->endpoint.addr) && !addr_is_loopback(&url->endpoint.addr))))
			best = url;
	return best;
}

static void translate_advertised(const struct settings *s, struct arguments *out)
{
	const struct url_list urls =
	    urls_parse(s, s->values[FLAG_ADVERTISE_CLIENT_URLS] != NULL ? FLAG_ADVERTISE_CLIENT_URLS
									: FLAG_LISTEN_CLIENT_URLS);
	const struct listed_url *first = choose_advertised(&urls);

	urls_add_option(out, "etcd-client-urls", &urls, NULL);
	if (first != NULL)
		arguments_add(
		    out, "--http-advertise=%.*s", (int)first->text.size, (const char *)first->text.data);
}

/* `flags` ends with FLAG_COUNT. Returns whether one of their URLs has TLS. */
static bool add_listeners(
    const struct settings *s, const enum flag_id *flags, const char *section, struct arguments *out)
{
	SCOPED_BUF list = { 0 };
	bool has_tls = false;

	for (; *flags != FLAG_COUNT; flags++) {
		const struct url_list urls = urls_parse(s, *flags);

		put_listeners(s, &list, &urls);
		has_tls |= urls.has_tls;
		for (size_t i = 0; i < urls.count; i++)
			if (!urls.list[i].endpoint.has_tls && *flags != FLAG_LISTEN_METRICS_URLS &&
			    s->values[FLAG_TRUSTED_CA_FILE] != NULL)
				log_warnx("%.*s has no TLS, so its clients need no certificate",
				    (int)urls.list[i].text.size, (const char *)urls.list[i].text.data);
	}
	if (list.size > 0)
		arguments_add(out, "--%s-listen=%s", section, buf_text(&list));
	return has_tls;
}

void ports_translate_clients(const struct settings *s, struct arguments *out)
{
	static const enum flag_id protections[] = { FLAG_CERT_FILE, FLAG_AUTO_TLS, FLAG_TRUSTED_CA_FILE,
		FLAG_CLIENT_CERT_AUTH, FLAG_CLIENT_CRL_FILE, FLAG_CLIENT_CERT_ALLOWED_CN,
		FLAG_CLIENT_CERT_ALLOWED_HOSTNAME, FLAG_COUNT };
	static const enum flag_id clients[] = { FLAG_LISTEN_CLIENT_URLS, FLAG_LISTEN_CLIENT_HTTP_URLS,
		FLAG_COUNT };
	static const enum flag_id metrics[] = { FLAG_LISTEN_METRICS_URLS, FLAG_COUNT };
	bool has_tls = add_listeners(s, clients, "http", out);

	if (add_listeners(s, metrics, "metrics", out)) {
		if (s->values[FLAG_CERT_FILE] == NULL && !settings_is_on(s, FLAG_AUTO_TLS))
			fatalx(EXIT_FAILURE, "client TLS key/cert (--cert-file, --key-file) must be provided "
					     "for metrics secure url");
		has_tls = true;
	}
	if (has_tls)
		translate_client_tls(s, out);
	else
		warn_of_idle_flags(s, protections, "--listen-client-urls has no https:// URL");
	translate_tls_limits(s, out);
	translate_http_access(s, out);
	translate_advertised(s, out);
}
