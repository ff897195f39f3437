#include "daemon/advertised.h"

#include <stdlib.h>
#include <string.h>

#include "common/report/log.h"
#include "common/tls/tls.h"

/* A node without a certificate may advertise https:// too, if a proxy has one. */
static bool is_uncovered(const struct conf *c, const char *url)
{
	struct endpoint e;

	return c->http_tls_certificate.content.size > 0 && endpoint_parse(bytes_text(url), &e) &&
	       e.kind == ENDPOINT_TLS && !tls_covers_host(&c->http_tls_certificate, &e.addr);
}

bool advertised_settle(struct conf *c)
{
	char *url = NULL;
	bool has_changed;

	if (c->listener_url == NULL)
		return false;
	if (is_uncovered(c, c->listener_url))
		url = endpoint_at_peer_host(bytes_text(c->listener_url), bytes_text(c->peer_advertise));
	if (url == NULL || is_uncovered(c, url)) {
		free(url);
		url = xstrdup(c->listener_url);
	}
	has_changed = strcmp(url, c->http_advertise) != 0;
	free(c->http_advertise);
	c->http_advertise = url;
	return has_changed;
}

bool advertised_check(const struct conf *c)
{
	if (!is_uncovered(c, c->http_advertise))
		return true;
	log_warnx(
	    "the certificate %s does not cover the advertised address %s, so clients and other nodes will "
	    "refuse it there; set [http] advertise to a name in the certificate, or add that host to it",
	    c->http_tls_certificate.path, c->http_advertise);
	return false;
}
