#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "tests/common/http_served.h"

static void requests_are_answered_in_order(void **state)
{
	struct server_options o = calm();
	struct fixture *f = served_open(&o);
	int fd = connect_client(f);

	(void)state;
	say(fd, bytes_text("GET /a HTTP/1.1\r\nHost: h\r\n\r\n"));
	served_expect(f, fd, OK("5", "GET/a"));
	say(fd,
	    bytes_text("\r\nGET /b HTTP/1.1\r\nHost: h\r\n\r\nPUT /c HTTP/1.1\r\nHost: h\r\nContent-Length: "
		       "2\r\n\r\nxyGET /none HTTP/1.1\r\nHost: h\r\n\r\nGET /d HTTP/1.1\r\nHost: h\r\n\r\n"));
	served_expect(f, fd,
	    OK("5", "GET/b") OK("7", "PUT/cxy") "HTTP/1.1 304 Not Modified\r\n" FIXED_HEADERS
						"\r\n" OK("5", "GET/d"));
	close(fd);
	served_close(f);
}

static void what_is_pipelined_waits_for_the_answer_before(void **state)
{
	struct server_options o = calm();
	struct fixture *f = served_open(&o);
	int fd = connect_client(f);

	(void)state;
	say(fd, bytes_text("GET /later HTTP/1.1\r\nHost: h\r\n\r\nGET /b HTTP/1.1\r\nHost: h\r\n\r\n"));
	for (int i = 0; i < 5; i++)
		served_turn(f);
	assert_string_equal(buf_text(&f->seen), "GET /later 0\n");
	answer(f, f->later, 200, bytes_text("now"));
	served_expect(f, fd, OK("3", "now") OK("5", "GET/b"));
	close(fd);
	served_close(f);
}

/* An earlier version used libevent's bufferevents, which call back endlessly while they are at their high watermark. A
 * client that pipelined more than that behind one request stopped the loop, and the request was never answered. */
static void a_client_that_pipelines_much_does_not_stop_the_loop(void **state)
{
	static const char request[] = "GET /a HTTP/1.1\r\nHost: h\r\n\r\n";
	static const char wanted[] = "Date: Sat, 21 Nov 2026 12:00:00 GMT\r\n" OK("5", "GET/a");
	const size_t count = 10000, heard_bytes = (count + 1) * strlen(wanted);
	struct server_options o = calm();
	struct fixture *f = served_open(&o);
	struct buf all = { 0 }, heard = { 0 };
	int fd = connect_client(f);
	size_t sent = 0;

	(void)state;
	alarm(20);
	say(fd, bytes_text("GET /later HTTP/1.1\r\nHost: h\r\n\r\n"));
	for (size_t i = 0; i < count; i++)
		buf_append_text(&all, request);
	for (int i = 0; i < 100000 && heard.size < heard_bytes; i++) {
		ssize_t n = send(fd, all.data + sent, all.size - sent, MSG_NOSIGNAL);

		sent += n > 0 ? (size_t)n : 0;
		served_turn(f);
		if (i == 20)
			answer(f, f->later, 200, bytes_text("GET/a"));
		hear(fd, &heard);
	}
	alarm(0);
	assert_int_equal(heard.size, heard_bytes);
	buf_free(&all);
	buf_free(&heard);
	close(fd);
	served_close(f);
}

/* Reading once stopped for good when requests before the head had filled the buffer, and more than 16 KiB of the head
 * had arrived. */
static void a_long_head_behind_many_requests_was_not_read_to_its_end(void **state)
{
	static const char request[] = "GET /a HTTP/1.1\r\nHost: h\r\n\r\n";
	const size_t small_bytes = 40000, first_bytes = 66000, all_bytes = 70000;
	struct server_options o = calm();
	struct fixture *f = served_open(&o);
	struct buf all = { 0 }, heard = { 0 };
	int fd = connect_client(f);

	(void)state;
	say(fd, bytes_text("GET /later HTTP/1.1\r\nHost: h\r\n\r\n"));
	expect_later(f);
	while (all.size < small_bytes)
		buf_append_text(&all, request);
	buf_append_text(&all, "GET /z HTTP/1.1\r\nHost: h\r\nA: ");
	while (all.size < all_bytes)
		buf_append_text(&all, "x");
	buf_append_text(&all, "\r\n\r\n");
	say(fd, bytes_of(all.data, first_bytes));
	for (int i = 0; i < 20; i++)
		served_turn(f);
	answer(f, f->later, 200, bytes_text("now"));
	say(fd, bytes_of(all.data + first_bytes, all.size - first_bytes));
	for (int i = 0; i < 2000 && (heard.size < 5 || memcmp(heard.data + heard.size - 5, "GET/z", 5) != 0);
	    i++) {
		hear(fd, &heard);
		served_turn(f);
	}
	assert_memory_equal(heard.data + heard.size - 5, "GET/z", 5);
	buf_free(&all);
	buf_free(&heard);
	close(fd);
	served_close(f);
}

/* Requests with every kind of body, one after the other. */
static const char stream[] =
    "GET /a HTTP/1.1\r\nHost: h\r\n\r\n"
    "PUT /b HTTP/1.1\r\nHost: h\r\nContent-Length: 3\r\n\r\nxyz"
    "POST /c HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nab\r\n1;x\r\nc\r\n0\r\n\r\n"
    "HEAD /d HTTP/1.1\r\nHost: h\r\n\r\n"
    "PUT /e HTTP/1.1\r\nHost: h\r\nContent-Length: 0\r\n\r\n"
    "DELETE /f HTTP/1.0\r\n\r\n";
static const char stream_answers[] = OK("5", "GET/a") OK("8", "PUT/bxyz") OK("9", "POST/cabc") OK("6", "")
    OK("5", "PUT/e") CLOSING("200 OK", "8", "DELETE/f");

static void a_stream_may_be_cut_anywhere(void **state)
{
	struct server_options o = calm();
	struct fixture *f = served_open(&o);

	(void)state;
	for (size_t at = 1; at < sizeof(stream) - 1; at++) {
		int fd = connect_client(f);

		say(fd, bytes_of(stream, at));
		served_turn(f);
		say(fd, bytes_of(stream + at, sizeof(stream) - 1 - at));
		served_expect(f, fd, stream_answers);
		expect_end(f, fd);
	}
	served_close(f);
}

static void a_stream_may_come_byte_by_byte(void **state)
{
	struct server_options o = calm();
	struct fixture *f = served_open(&o);
	int fd = connect_client(f);

	(void)state;
	for (size_t at = 0; at < sizeof(stream) - 1; at++) {
		say(fd, bytes_of(stream + at, 1));
		served_turn(f);
	}
	served_expect(f, fd, stream_answers);
	expect_end(f, fd);
	served_close(f);
}

static void large_bodies_arrive_whole(void **state)
{
	struct server_options o = calm();
	struct fixture *f = served_open(&o);
	int fd = connect_client(f);
	size_t sent = 0;

	(void)state;
	f->body_max = BIG_BYTES;
	say(fd, bytes_text("PUT /b HTTP/1.1\r\nHost: h\r\nContent-Length: 4194304\r\n\r\n"));
	while (sent < BIG_BYTES) {
		ssize_t n = send(fd, f->big + sent, BIG_BYTES - sent, MSG_NOSIGNAL);

		sent += n > 0 ? (size_t)n : 0;
		served_turn(f);
	}
	served_expect(f, fd, OK("5", "PUT/b"));
	assert_string_equal(buf_text(&f->seen), "PUT /b 4194304\n");
	close(fd);
	served_close(f);
}

static void a_client_may_ask_before_it_sends_its_body(void **state)
{
	struct server_options o = calm();
	struct fixture *f = served_open(&o);
	int fd = connect_client(f);

	(void)state;
	say(fd,
	    bytes_text("PUT /a HTTP/1.1\r\nHost: h\r\nContent-Length: 1\r\nExpect: 100-continue\r\n\r\n"));
	served_expect(f, fd, "HTTP/1.1 100 Continue\r\n\r\n");
	say(fd, bytes_text("x"));
	served_expect(f, fd, OK("6", "PUT/ax"));
	say(fd,
	    bytes_text("PUT /a HTTP/1.1\r\nHost: h\r\nContent-Length: 1001\r\nExpect: 100-continue\r\n\r\n"));
	served_expect(f, fd, CLOSING("413 Content Too Large", "9", "too_large"));
	expect_end(f, fd);
	served_close(f);
}

static void a_body_over_the_limit_is_refused_before_it_is_read(void **state)
{
	struct server_options o = calm();
	struct fixture *f = served_open(&o);
	int fd = connect_client(f);

	(void)state;
	say(fd, bytes_text("PUT /a HTTP/1.1\r\nHost: h\r\nContent-Length: 1001\r\n\r\nxxx"));
	served_expect(f, fd, CLOSING("413 Content Too Large", "9", "too_large"));
	/* The server still reads for a moment. A reset would make the client lose the answer. */
	say(fd, bytes_text("xxx"));
	expect_end(f, fd);
	fd = connect_client(f);
	say(fd, bytes_text("PUT /a HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n3e9\r\n"));
	served_expect(f, fd, CLOSING("413 Content Too Large", "9", "too_large"));
	expect_end(f, fd);
	assert_int_equal(f->seen.size, 0);
	served_close(f);
}

/* Without Cache-Control a cache may answer by itself. Reads would then be stale, and writes by GET would have no
 * effect. */
static void no_answer_may_be_kept_by_a_cache(void **state)
{
	static const char *const requests[] = {
		"GET /a HTTP/1.1\r\nHost: h\r\n\r\n",
		"HEAD /a HTTP/1.1\r\nHost: h\r\n\r\n",
		"GET /none HTTP/1.1\r\nHost: h\r\n\r\n",
		"GET /a HTTP/1.0\r\n\r\n",
		"GET / HTTP/1.1\n\n",
	};
	struct server_options o = calm();
	struct fixture *f = served_open(&o);

	(void)state;
	for (size_t i = 0; i < countof(requests); i++) {
		int fd = connect_client(f);
		struct buf heard = { 0 };

		say(fd, bytes_text(requests[i]));
		for (int n = 0; n < 2000 && strstr(buf_text(&heard), "\r\n\r\n") == NULL; n++) {
			served_turn(f);
			hear(fd, &heard);
		}
		assert_non_null(strstr(buf_text(&heard), "\r\nCache-Control: no-store\r\n"));
		buf_free(&heard);
		close(fd);
	}
	served_close(f);
}

static void a_head_over_the_limit_is_refused(void **state)
{
	struct server_options o = calm();
	struct fixture *f = served_open(&o);
	struct buf head = { 0 };
	int fd = connect_client(f);

	(void)state;
	buf_append_text(&head, "GET /a HTTP/1.1\r\nHost: h\r\nA: ");
	memset(buf_extend(&head, SERVER_HEAD_BYTES_MAX), 'x', SERVER_HEAD_BYTES_MAX);
	say(fd, buf_bytes(&head));
	served_expect(f, fd, CLOSING("431 Request Header Fields Too Large", "16", "header_too_large"));
	expect_end(f, fd);
	fd = connect_client(f);
	buf_clear(&head);
	buf_append_text(&head, "GET /");
	memset(buf_extend(&head, SERVER_HEAD_BYTES_MAX), 'x', SERVER_HEAD_BYTES_MAX);
	say(fd, buf_bytes(&head));
	served_expect(f, fd, CLOSING("414 URI Too Long", "12", "key_too_long"));
	expect_end(f, fd);
	buf_free(&head);
	served_close(f);
}

static void what_is_malformed_is_refused_and_ends_the_connection(void **state)
{
	static const char *const bad[] = {
		"GET / HTTP/1.1\nHost: h\n\n",
		"GET / HTTP/1.1\r\nHost: h\r\n folded\r\n\r\n",
		"GET / HTTP/1.1\r\n\r\n",
		"BR(W / HTTP/1.1\r\nHost: h\r\n\r\n",
		"\x16\x03\x01\x02\r\n\r\n",
		"PUT / HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nabXY",
		"PUT / HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n0\r\nA b\r\n\r\n",
	};
	struct server_options o = calm();
	struct fixture *f = served_open(&o);

	(void)state;
	for (size_t i = 0; i < countof(bad); i++) {
		int fd = connect_client(f);

		say(fd, bytes_text(bad[i]));
		say(fd, bytes_text("GET /smuggled HTTP/1.1\r\nHost: h\r\n\r\n"));
		served_expect(f, fd, REFUSED);
		expect_end(f, fd);
	}
	assert_int_equal(f->seen.size, 0);
	served_close(f);
}

static void a_client_decides_how_long_it_stays(void **state)
{
	struct server_options o = calm();
	struct fixture *f = served_open(&o);
	int fd = connect_client(f);

	(void)state;
	say(fd, bytes_text("GET /a HTTP/1.0\r\nConnection: keep-alive\r\n\r\n"));
	served_expect(f, fd,
	    "HTTP/1.1 200 OK\r\n" FIXED_HEADERS "Content-Length: 5\r\nConnection: keep-alive\r\n\r\nGET/a");
	say(fd, bytes_text("GET /a HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n"));
	served_expect(f, fd, CLOSING("200 OK", "5", "GET/a"));
	expect_end(f, fd);
	fd = connect_client(f);
	say(fd, bytes_text("GET /a HTTP/1.0\r\n\r\n"));
	served_expect(f, fd, CLOSING("200 OK", "5", "GET/a"));
	expect_end(f, fd);
	served_close(f);
}

static void an_answer_may_be_larger_than_the_socket(void **state)
{
	struct server_options o = calm();
	struct fixture *f = served_open(&o);
	struct buf heard = { 0 };
	int fd = connect_client(f);

	(void)state;
	say(fd, bytes_text("GET /big HTTP/1.1\r\nHost: h\r\n\r\nGET /a HTTP/1.1\r\nHost: h\r\n\r\n"));
	/* The client sends nothing more, and still gets both answers. */
	for (int i = 0; i < 2000 && heard.size < BIG_BYTES + 100; i++) {
		hear(fd, &heard);
		served_turn(f);
	}
	assert_true(heard.size > BIG_BYTES + 100);
	assert_memory_equal(heard.data + heard.size - 5, "GET/a", 5);
	buf_free(&heard);
	close(fd);
	served_close(f);
}

static void equal_answers_wait_as_one_and_outlive_their_first_client(void **state)
{
	struct server_options o = calm();
	struct fixture *f = served_open(&o);
	static uint8_t part[64 * 1024];
	size_t ones = 0;
	int fds[3];

	(void)state;
	memset(f->big, 1, BIG_BYTES);
	for (int i = 0; i < 3; i++) {
		fds[i] = connect_client(f);
		say(fds[i], bytes_text("GET /big HTTP/1.1\r\nHost: h\r\n\r\n"));
	}
	for (int i = 0; i < 2000 && server_traffic(f->server).sent < 3 * BIG_BYTES; i++)
		served_turn(f);
	assert_int_equal(server_unsent(f->server), BIG_BYTES);
	memset(f->big, 2, BIG_BYTES);
	close(fds[0]);
	close(fds[1]);
	for (int i = 0; i < 20000 && ones < BIG_BYTES; i++) {
		served_turn(f);
		for (ssize_t n = recv(fds[2], part, sizeof(part), MSG_DONTWAIT); n > 0; n--)
			ones += part[n - 1] == 1;
	}
	assert_int_equal(ones, BIG_BYTES);
	assert_int_equal(server_unsent(f->server), 0);
	close(fds[2]);
	served_close(f);
}

static void unsent_answers_are_bounded_in_all(void **state)
{
	struct server_options o = calm();
	struct fixture *f;
	int first, second;

	(void)state;
	o.buffered_max = BIG_BYTES;
	f = served_open(&o);
	first = connect_client(f);
	second = connect_client(f);
	say(first, bytes_text("GET /big HTTP/1.1\r\nHost: h\r\n\r\n"));
	for (int i = 0; i < 2000 && server_unsent(f->server) == 0; i++)
		served_turn(f);
	f->big[BIG_BYTES / 2]++;
	say(second, bytes_text("GET /big HTTP/1.1\r\nHost: h\r\n\r\n"));
	for (int i = 0; i < 2000 && server_connections(f->server) > 1; i++)
		served_turn(f);
	assert_int_equal(server_connections(f->server), 1);
	close(first);
	close(second);
	served_close(f);
}

static void one_connection_too_many_is_told_so(void **state)
{
	struct server_options o = calm();
	struct fixture *f;
	int first, second;

	(void)state;
	o.connections_max = 1;
	f = served_open(&o);
	first = connect_client(f);
	second = connect_client(f);
	served_expect(f, second, CLOSING("503 Service Unavailable", "4", "busy"));
	expect_end(f, second);
	say(first, bytes_text("GET /a HTTP/1.1\r\nHost: h\r\n\r\n"));
	served_expect(f, first, OK("5", "GET/a"));
	close(first);
	served_close(f);
}

static void a_paused_server_begins_nothing_but_what_passes(void **state)
{
	struct server_options o = calm();
	struct fixture *f = served_open(&o);
	int fd = connect_client(f), passing = connect_client(f);

	(void)state;
	server_pause(f->server, true);
	say(fd, bytes_text("GET /a HTTP/1.1\r\nHost: h\r\n\r\nGET /b HTTP/1.1\r\nHost: h\r\n\r\n"));
	say(passing, bytes_text("GET /pass HTTP/1.1\r\nHost: h\r\n\r\n"));
	served_expect(f, passing, OK("8", "GET/pass"));
	assert_string_equal(buf_text(&f->seen), "GET /pass 0\n");
	server_pause(f->server, false);
	served_expect(f, fd, OK("5", "GET/a") OK("5", "GET/b"));
	close(fd);
	close(passing);
	served_close(f);
}

static void a_body_waits_while_the_server_is_paused(void **state)
{
	struct server_options o = calm();
	struct fixture *f;
	int fd;

	(void)state;
	o.header = o.silence = span_ms(50);
	f = served_open(&o);
	fd = connect_client(f);
	say(fd, bytes_text("PUT /a HTTP/1.1\r\nHost: h\r\nContent-Length: 3\r\n\r\nx"));
	served_turn(f);
	server_pause(f->server, true);
	say(fd, bytes_text("yz"));
	for (int i = 0; i < 100; i++)
		served_turn(f);
	assert_int_equal(f->seen.size, 0);
	server_pause(f->server, false);
	served_expect(f, fd, OK("8", "PUT/axyz"));
	close(fd);
	served_close(f);
}

static void a_small_request_passes_between_costly_bodies(void **state)
{
	static const uint8_t kibibyte[1024];
	struct server_options o = calm();
	struct fixture *f;
	int large[2], small;

	(void)state;
	o.buffered_max = BIG_BYTES;
	f = served_open(&o);
	f->body_max = BIG_BYTES;
	small = connect_client(f);
	for (int n = 0; n < 2; n++) {
		large[n] = connect_client(f);
		say(large[n], bytes_text("PUT /slow HTTP/1.1\r\nHost: h\r\nContent-Length: 65537\r\n\r\n"));
		for (int i = 0; i < 64; i++) {
			say(large[n], bytes_of(kibibyte, sizeof(kibibyte)));
			served_turn(f);
		}
	}
	served_turn(f);
	for (int n = 0; n < 2; n++)
		say(large[n], bytes_text("x"));
	say(small, bytes_text("GET /a HTTP/1.1\r\nHost: h\r\n\r\n"));
	for (int n = 0; n < 2; n++) {
		served_expect(f, large[n], OK("8", "PUT/slow"));
		close(large[n]);
	}
	assert_string_equal(buf_text(&f->seen), "PUT /slow 65537\nGET /a 0\nPUT /slow 65537\n");
	close(small);
	served_close(f);
}

static void a_stopping_server_answers_what_is_under_way(void **state)
{
	struct server_options o = calm();
	struct fixture *f = served_open(&o);
	int idle = connect_client(f), busy = connect_client(f);

	(void)state;
	say(busy, bytes_text("GET /later HTTP/1.1\r\nHost: h\r\n\r\n"));
	expect_later(f);
	server_stop(f->server);
	expect_end(f, idle);
	assert_int_equal(f->empties, 0);
	answer(f, f->later, 200, bytes_text("now"));
	served_expect(f, busy, CLOSING("200 OK", "3", "now"));
	expect_end(f, busy);
	for (int i = 0; i < 2000 && f->empties == 0; i++)
		served_turn(f);
	assert_int_equal(f->empties, 1);
	served_close(f);
}

static void a_draining_server_lets_idle_clients_ask_once_more(void **state)
{
	struct server_options o = calm();
	struct fixture *f = served_open(&o);
	int asking = connect_client(f), silent = connect_client(f);

	(void)state;
	server_drain(f->server);
	for (int i = 0; i < 50; i++)
		served_turn(f);
	say(asking, bytes_text("GET /a HTTP/1.1\r\nHost: h\r\n\r\n"));
	served_expect(f, asking, CLOSING("200 OK", "5", "GET/a"));
	expect_end(f, asking);
	assert_int_equal(f->empties, 0);
	server_stop(f->server);
	expect_end(f, silent);
	for (int i = 0; i < 2000 && f->empties == 0; i++)
		served_turn(f);
	assert_int_equal(f->empties, 1);
	served_close(f);
}

/* --- listening --- */

static int listen_somewhere(struct sockaddr_in *address)
{
	socklen_t size = sizeof(*address);
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

	*address = (struct sockaddr_in){ .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	assert_int_equal(bind(fd, (struct sockaddr *)address, size), 0);
	assert_int_equal(listen(fd, 10), 0);
	assert_int_equal(getsockname(fd, (struct sockaddr *)address, &size), 0);
	return fd;
}

static int dial(const struct sockaddr_in *address)
{
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

	assert_int_equal(connect(fd, (const struct sockaddr *)address, sizeof(*address)), 0);
	assert_int_equal(fcntl(fd, F_SETFL, O_NONBLOCK), 0);
	say(fd, bytes_text("GET /a HTTP/1.1\r\nHost: h\r\n\r\n"));
	return fd;
}

static void only_the_sockets_named_are_accepted_from(void **state)
{
	struct server_options o = calm();
	struct fixture *f = served_open(&o);
	struct sockaddr_in addresses[2];
	int sockets[2], first, second;

	(void)state;
	for (int i = 0; i < 2; i++)
		sockets[i] = listen_somewhere(&addresses[i]);
	server_listen(f->server, sockets, 2, NULL);
	first = dial(&addresses[0]);
	second = dial(&addresses[1]);
	for (int i = 0; i < 5; i++)
		served_turn(f);
	assert_int_equal(server_connections(f->server), 0);
	server_accept(f->server, 2);
	served_expect(f, second, OK("5", "GET/a"));
	assert_int_equal(server_connections(f->server), 1);
	server_accept(f->server, 1);
	served_expect(f, first, OK("5", "GET/a"));
	close(first);
	close(second);
	served_close(f);
	close(sockets[0]);
	close(sockets[1]);
}

static void an_exchange_names_the_service_of_its_listener(void **state)
{
	static const char
	    services[2]; /* only their addresses matter, because the server never reads a service */
	struct server_options o = calm();
	struct fixture *f = served_open(&o);
	struct sockaddr_in addresses[2];
	int sockets[2], fd;

	(void)state;
	for (int i = 0; i < 2; i++) {
		sockets[i] = listen_somewhere(&addresses[i]);
		server_listen(f->server, &sockets[i], 1, (const struct service *)(const void *)&services[i]);
	}
	for (int i = 0; i < 2; i++) {
		server_accept(f->server, 1u << i);
		fd = dial(&addresses[i]);
		served_expect(f, fd, OK("5", "GET/a"));
		assert_ptr_equal(f->service, &services[i]);
		close(fd);
	}
	served_close(f);
	close(sockets[0]);
	close(sockets[1]);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(requests_are_answered_in_order),
		cmocka_unit_test(what_is_pipelined_waits_for_the_answer_before),
		cmocka_unit_test(a_client_that_pipelines_much_does_not_stop_the_loop),
		cmocka_unit_test(a_long_head_behind_many_requests_was_not_read_to_its_end),
		cmocka_unit_test(a_stream_may_be_cut_anywhere),
		cmocka_unit_test(a_stream_may_come_byte_by_byte),
		cmocka_unit_test(large_bodies_arrive_whole),
		cmocka_unit_test(a_client_may_ask_before_it_sends_its_body),
		cmocka_unit_test(a_body_over_the_limit_is_refused_before_it_is_read),
		cmocka_unit_test(no_answer_may_be_kept_by_a_cache),
		cmocka_unit_test(a_head_over_the_limit_is_refused),
		cmocka_unit_test(what_is_malformed_is_refused_and_ends_the_connection),
		cmocka_unit_test(a_client_decides_how_long_it_stays),
		cmocka_unit_test(an_answer_may_be_larger_than_the_socket),
		cmocka_unit_test(unsent_answers_are_bounded_in_all),
		cmocka_unit_test(equal_answers_wait_as_one_and_outlive_their_first_client),
		cmocka_unit_test(one_connection_too_many_is_told_so),
		cmocka_unit_test(a_paused_server_begins_nothing_but_what_passes),
		cmocka_unit_test(a_body_waits_while_the_server_is_paused),
		cmocka_unit_test(a_small_request_passes_between_costly_bodies),
		cmocka_unit_test(a_stopping_server_answers_what_is_under_way),
		cmocka_unit_test(a_draining_server_lets_idle_clients_ask_once_more),
		cmocka_unit_test(only_the_sockets_named_are_accepted_from),
		cmocka_unit_test(an_exchange_names_the_service_of_its_listener),
	};

	return cmocka_run_group_tests_name("http_server", tests, NULL, NULL);
}
