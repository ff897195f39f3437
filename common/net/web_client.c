#include "common/net/web_client.h"

#include <sysexits.h>

#include "common/report/log.h"

void web_client_require(CURLcode code)
{
	if (code != CURLE_OK)
		fatalx(EX_SOFTWARE, "libcurl: %s", curl_easy_strerror(code));
}

void web_client_init(void)
{
	if (curl_global_init(CURL_GLOBAL_SSL) != CURLE_OK)
		fatalx(EX_OSERR, "cannot initialize libcurl");
}

CURL *web_client_new(const char *url, unsigned flags, char *said)
{
	CURL *handle = curl_easy_init();

	if (handle == NULL)
		fatalx(EX_OSERR, "cannot initialize libcurl");
	/* The URL comes from outside. If libcurl refuses it, the request fails. */
	(void)curl_easy_setopt(handle, CURLOPT_URL, url);
	WEB_SET(handle, CURLOPT_ERRORBUFFER, said);
	WEB_SET(handle, CURLOPT_PROTOCOLS_STR, "http,https");
	WEB_SET(handle, CURLOPT_SSLVERSION, (long)CURL_SSLVERSION_TLSv1_2);
	WEB_SET(handle, CURLOPT_NOSIGNAL, (long)((flags & WEB_SIGNALS) == 0));
	/* Otherwise a timeout waits for a resolver that hangs. */
	WEB_SET(handle, CURLOPT_QUICK_EXIT, 1L);
	if ((flags & WEB_PROXY) == 0)
		WEB_SET(handle, CURLOPT_PROXY, "");
	return handle;
}

void web_client_trust_text(CURL *handle, struct bytes pem)
{
	struct curl_blob blob = { (void *)pem.data, pem.size, CURL_BLOB_COPY };

	if (pem.size == 0)
		return;
	WEB_SET(handle, CURLOPT_CAINFO_BLOB, &blob);
	WEB_SET(handle, CURLOPT_CAPATH, NULL);
}

void web_client_trust_file(CURL *handle, const char *path)
{
	if (path == NULL)
		return;
	WEB_SET(handle, CURLOPT_CAINFO, path);
	WEB_SET(handle, CURLOPT_CAPATH, NULL);
}

static size_t on_web_data(char *data, size_t unit, size_t count, void *arg)
{
	const struct web_body *body = arg;

	if (body->to->size + (unit * count) > body->most)
		return 0;
	buf_append(body->to, bytes_of(data, unit * count));
	return unit * count;
}

void web_client_collect(CURL *handle, struct web_body *body)
{
	WEB_SET(handle, CURLOPT_WRITEFUNCTION, on_web_data);
	WEB_SET(handle, CURLOPT_WRITEDATA, body);
}

/* libcurl quotes a proxy only if it cannot use it. Such a URL may have any form, and the text may be cut off. So no part of it is safe. */
const char *web_client_explain(CURLcode code, const char *said)
{
	if (strstr(said, "Unsupported proxy") != NULL)
		return "the proxy in https_proxy, http_proxy or all_proxy is no URL that libcurl can use; "
		       "percent-encode the special characters of its password";
	return said[0] != '\0' ? said : curl_easy_strerror(code);
}
