#include "worker/signon/issuer_url.h"

#include <arpa/inet.h>
#include <ctype.h>

#define LOOPBACK_NETWORK 127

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

static bool is_loopback_authority(struct bytes authority)
{
	char *host = bytes_dup_text(authority), *colon = strrchr(host, ':');
	uint8_t address[4];
	bool is;

	if (colon != NULL && colon[1 + strspn(colon + 1, "0123456789")] == '\0')
		*colon = '\0';
	is = strcmp(host, "localhost") == 0 || strcmp(host, "[::1]") == 0 ||
	     (inet_pton(AF_INET, host, address) == 1 && address[0] == LOOPBACK_NETWORK);
	free(host);
	return is;
}

enum url_safety issuer_url_judge(struct bytes url)
{
	const size_t scheme = count_scheme_bytes(url), origin = issuer_url_origin(url).size;

	if (scheme == 0 || origin == scheme || url.size > ISSUER_URL_BYTES_MAX ||
	    (origin < url.size && url.data[origin] != '/' && url.data[origin] != '?'))
		return URL_UNSAFE;
	for (size_t i = origin; i < url.size; i++)
		if (url.data[i] <= ' ' || url.data[i] > '~' || url.data[i] == '\\' || url.data[i] == '#')
			return URL_UNSAFE;
	if (is_loopback_authority(bytes_between(url, scheme, origin)))
		return URL_LOOPBACK;
	return scheme == strlen("https://") ? URL_HTTPS : URL_UNSAFE;
}
