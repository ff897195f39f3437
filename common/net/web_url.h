#ifndef COMMON_NET_WEB_URL_H
#define COMMON_NET_WEB_URL_H

/* URLs as libcurl reads them, which decides where a request goes. holdfastd and the launcher cannot call these. */

/* Returns the host in its usual form, such as 127.0.0.1 for 127.1, and with brackets for IPv6. NULL: it is no URL. The caller frees it. */
char *web_url_host(const char *url);
/* Is the host localhost, [::1] or in 127.0.0.0/8? Secrets may travel there without TLS, but never through a proxy. */
bool web_url_is_loopback(const char *url);

#endif
