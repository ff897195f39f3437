#ifndef COMMON_NET_WEB_CLIENT_H
#define COMMON_NET_WEB_CLIENT_H

#include <curl/curl.h>

#include "common/buf.h"

/* What all users of libcurl share. holdfastd and the launcher do not link libcurl, so they cannot call these. */

/* A program with threads calls it before its first request, and never on two threads at once. */
void web_client_init(void);

enum web_flag {
	WEB_PROXY = 1 << 0, /* use the proxy that the environment names */
	WEB_SIGNALS =
	    1 << 1, /* libcurl may ignore SIGPIPE while it works; only for a program without threads */
};

/*
 * Returns a handle for the URL, which the caller frees with curl_easy_cleanup(). It speaks only HTTP and HTTPS, needs TLS 1.2 or later,
 * follows no redirect, and gives up a lookup at its timeout. The caller sets that timeout. `said` is NULL, or has CURL_ERROR_SIZE bytes
 * for libcurl's text about an error, and must outlive the handle.
 */
CURL *web_client_new(const char *url, unsigned flags, char *said);

/* For an option that fails only if libcurl lacks it. The process ends then. */
#define WEB_SET(handle, option, value) web_client_require(curl_easy_setopt(handle, option, value))
void web_client_require(CURLcode code);

/* These trust only the given authorities, and not the system's. An empty text or a NULL path changes nothing. Both are copied. */
void web_client_trust_text(CURL *handle, struct bytes pem);
void web_client_trust_file(CURL *handle, const char *path);

struct web_body {
	struct buf *to;
	size_t most; /* beyond this size of *to, the request ends with CURLE_WRITE_ERROR */
};

/* Appends the answer's body. Borrows `body` until the request has ended. */
void web_client_collect(CURL *handle, struct web_body *body);

/* Returns `said`, or else a general text about the error. In place of one that quotes a proxy's URL, it returns a static sentence. */
const char *web_client_explain(CURLcode code, const char *said);

#endif
