#include "common/net/web_url.h"

#include <arpa/inet.h>
#include <curl/curl.h>

#include "common/mem.h"

char *web_url_host(const char *url)
{
	CURLU *parts = curl_url();
	char *part = NULL, *host = NULL;

	if (curl_url_set(parts, CURLUPART_URL, url, 0) == CURLUE_OK &&
	    curl_url_get(parts, CURLUPART_HOST, &part, 0) == CURLUE_OK)
		host = xstrdup(part);
	curl_free(part);
	curl_url_cleanup(parts);
	return host;
}

bool web_url_is_loopback(const char *url)
{
	SCOPED_TEXT host = web_url_host(url);
	uint8_t address[4];

	if (host == NULL)
		return false;
	if (inet_pton(AF_INET, host, address) == 1)
		return address[0] == IN_LOOPBACKNET;
	return strcasecmp(host, "localhost") == 0 || strcmp(host, "[::1]") == 0;
}
