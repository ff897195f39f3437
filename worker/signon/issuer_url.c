#include "worker/signon/issuer_url.h"

#include <ctype.h>

#include "common/net/web_url.h"
#include "common/text/url.h"

static size_t count_scheme_bytes(struct bytes url)
{
	if (bytes_begins(url, bytes_text("https://")))
		return strlen("https://");
	return bytes_begins(url, bytes_text("http://")) ? strlen("http://") : 0;
}

struct bytes issuer_url_origin(struct bytes url)
{
	size_t end = count_scheme_bytes(url);

	while (end < url.size && url.data[end] < 0x80 && url.data[end] != 0 &&
	       (isalnum(url.data[end]) || strchr(".-_:[]", url.data[end]) != NULL))
		end++;
	return bytes_of(url.data, end);
}

/* libcurl reads 127.1 as an address, but another parser may take it for a name. */
static bool has_usual_host(const char *origin)
{
	SCOPED_TEXT host = web_url_host(origin);
	struct bytes rest = url_authority(bytes_text(origin));

	return bytes_skip(&rest, bytes_text(host)) && (rest.size == 0 || rest.data[0] == ':');
}

enum url_safety issuer_url_judge(struct bytes url)
{
	const size_t scheme = count_scheme_bytes(url), origin = issuer_url_origin(url).size;
	const bool is_tls = scheme == strlen("https://");
	SCOPED_TEXT text = bytes_dup_text(bytes_of(url.data, origin));

	if (scheme == 0 || origin == scheme || url.size > ISSUER_URL_BYTES_MAX ||
	    (origin < url.size && url.data[origin] != '/' && url.data[origin] != '?'))
		return URL_UNSAFE;
	for (size_t i = origin; i < url.size; i++)
		if (url.data[i] <= ' ' || url.data[i] > '~' || url.data[i] == '\\' || url.data[i] == '#')
			return URL_UNSAFE;
	if (web_url_is_loopback(text))
		return is_tls || has_usual_host(text) ? URL_LOOPBACK : URL_UNSAFE;
	return is_tls ? URL_HTTPS : URL_UNSAFE;
}
