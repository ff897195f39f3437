#include <arpa/inet.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/net/web_client.h"

#define ANSWER "HTTP/1.1 200 OK\r\nContent-Length: 5\r\nConnection: close\r\n\r\nhello"

static int listener;
static char *server_url;
static pthread_t server;

static void *serve(void *)
{
	char request[4096];

	for (int fd; (fd = accept(listener, NULL, NULL)) != -1; close(fd))
		if (recv(fd, request, sizeof(request), 0) > 0)
			send(fd, ANSWER, strlen(ANSWER), MSG_NOSIGNAL);
	return NULL;
}

static int start_server(void **)
{
	struct sockaddr_in address = { .sin_family = AF_INET, .sin_addr = { htonl(INADDR_LOOPBACK) } };
	socklen_t size = sizeof(address);

	web_client_init();
	listener = socket(AF_INET, SOCK_STREAM, 0);
	if (listener == -1 || bind(listener, (struct sockaddr *)&address, size) == -1 ||
	    listen(listener, 8) == -1 || getsockname(listener, (struct sockaddr *)&address, &size) == -1)
		return -1;
	server_url = xasprintf("http://127.0.0.1:%u/", ntohs(address.sin_port));
	setenv("no_proxy", "", 1);
	setenv("NO_PROXY", "", 1);
	setenv("http_proxy", "gopher://user:SECRET@127.0.0.1:1", 1);
	return pthread_create(&server, NULL, serve, NULL);
}

static int stop_server(void **)
{
	shutdown(listener, SHUT_RDWR);
	pthread_join(server, NULL);
	free(server_url);
	return close(listener);
}

/* Appends the body, or the explanation of an error. */
static CURLcode get(const char *url, unsigned flags, size_t most, struct buf *to)
{
	char said[CURL_ERROR_SIZE] = "";
	CURL *handle = web_client_new(url, flags, said);
	struct web_body body = { to, most };
	CURLcode code;

	web_client_collect(handle, &body);
	WEB_SET(handle, CURLOPT_TIMEOUT_MS, 30000L);
	if ((code = curl_easy_perform(handle)) != CURLE_OK)
		buf_append_text(to, web_client_explain(code, said));
	curl_easy_cleanup(handle);
	return code;
}

static void a_body_may_fill_its_limit_and_no_more(void **)
{
	SCOPED_BUF whole = { 0 }, refused = { 0 };

	assert_int_equal(get(server_url, 0, 5, &whole), CURLE_OK);
	assert_string_equal(buf_text(&whole), "hello");
	assert_int_equal(get(server_url, 0, 4, &refused), CURLE_WRITE_ERROR);
}

static void the_proxy_is_used_on_request_and_never_quoted(void **)
{
	SCOPED_BUF why = { 0 };

	assert_int_not_equal(get(server_url, WEB_PROXY, 5, &why), CURLE_OK);
	assert_non_null(strstr(buf_text(&why), "percent-encode"));
	assert_null(strstr(buf_text(&why), "SECRET"));
}

static void other_protocols_are_refused(void **)
{
	SCOPED_BUF why = { 0 };

	assert_int_equal(get("file:///dev/null", 0, 5, &why), CURLE_UNSUPPORTED_PROTOCOL);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_body_may_fill_its_limit_and_no_more),
		cmocka_unit_test(the_proxy_is_used_on_request_and_never_quoted),
		cmocka_unit_test(other_protocols_are_refused),
	};

	return cmocka_run_group_tests_name("web_client", tests, start_server, stop_server);
}
