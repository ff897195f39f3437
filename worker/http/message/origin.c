#include "worker/http/message/origin.h"

#include <string.h>

#include "common/net/addr.h"
#include "common/text/text.h"
#include "common/text/url.h"

static bool is_same_name(struct bytes a, struct bytes b)
{
	return a.size > 0 && a.size == b.size &&
	       strncasecmp((const char *)a.data, (const char *)b.data, a.size) == 0;
}

static bool is_listed_origin(struct bytes origin, const char *trusted)
{
	for (struct bytes list = bytes_text(trusted), one; addr_next(&list, &one);)
		if (is_same_name(one, origin))
			return true;
	return false;
}

const struct bytes *origin_trusted(const struct request *q, const char *trusted)
{
	const struct bytes *origin = trusted[0] != '\0' ? request_header(q, "origin") : NULL;

	return origin != NULL && is_listed_origin(*origin, trusted) ? origin : NULL;
}

bool origin_is_foreign(const struct request *q, const char *trusted)
{
	const struct bytes *site = request_header(q, "sec-fetch-site"), *host;
	const struct bytes *page = request_header(q, "origin");

	if (origin_trusted(q, trusted) != NULL)
		return false;
	/* The browser knows best, because a proxy may have changed scheme and Host. "none" is the address bar. */
	if (site != NULL)
		return !text_is(*site, "same-origin") && !(text_is(*site, "none") && page == NULL);
	/* Over plain HTTP to another machine, an image or a link has neither of those headers. */
	if (page == NULL)
		page = request_header(q, "referer");
	return page != NULL &&
	       ((host = request_header(q, "host")) == NULL || !is_same_name(url_authority(*page), *host));
}

struct bytes origin_public_host(const struct request *q)
{
	const struct bytes *host = request_header(q, "host"), none = { 0 };
	struct bytes name = host != NULL ? bytes_before(*host, ':') : none, last;
	size_t at = name.size;
	uint64_t number;

	while (at > 0 && name.data[at - 1] != '.')
		at--;
	if (at == 0)
		return none;
	last = bytes_from(name, at);
	return text_number(last, &number) || text_is(last, "localhost") ? none : name;
}

bool origin_has_host(const char *list, struct bytes name)
{
	for (struct bytes left = bytes_text(list), one; addr_next(&left, &one);)
		if (is_same_name(bytes_before(url_authority(one), ':'), name))
			return true;
	return false;
}

/* As in Go, an IPv6 address loses its brackets only together with a port. */
static struct bytes without_host_port(struct bytes host)
{
	const bool has_brackets = bytes_begins(host, bytes_text("["));
	const struct bytes name = bytes_before(host, has_brackets ? ']' : ':');
	const size_t colon = name.size + has_brackets;

	if (colon >= host.size || host.data[colon] != ':' || bytes_has(bytes_from(host, colon + 1), ':'))
		return host;
	return bytes_from(name, has_brackets);
}

bool origin_is_host_listed(const struct request *q, const char *hosts)
{
	const struct bytes *host;

	if (strcmp(hosts, "*") == 0)
		return true;
	host = request_header(q, "host");
	for (struct bytes rest = bytes_text(hosts), one; addr_next(&rest, &one);)
		if (text_is(one, "*") ||
		    (host != NULL && one.size > 0 && bytes_equal(one, without_host_port(*host))))
			return true;
	return false;
}
