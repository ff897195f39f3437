#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "tests/common/http2_client.h"

/* Requests and answers over HTTP/2. */

#define WIDE (1U << 30)
#define KIB ((size_t)1024)
#define GOT_A(id) id " HEADERS :status=200 content-length=5\n" id " DATA GET/a END\n"

static struct fixture *f;
static struct client *c;

static int open_both(void **state)
{
	const struct server_options o = calm();

	(void)state;
	f = served_open(&o);
	c = client_open(f, WIDE);
	return 0;
}

/* Whatever a test has left open, the end of the connection must release it. */
static int close_both(void **state)
{
	(void)state;
	client_close(c);
	for (int i = 0; i < 1000 && server_connections(f->server) > 0; i++)
		served_turn(f);
	assert_int_equal(
	    server_connections(f->server) + server_unsent(f->server) + server_backlog(f->server), 0);
	assert_int_equal(server_traffic(f->server).http2.streams, 0);
	served_close(f);
	return 0;
}

static struct exchange *ask_for_later(int32_t id, const char *path)
{
	f->later = NULL;
	client_ask(c, id, strcmp(path, "/later") == 0, "POST", path, "");
	client_settle(c);
	assert_non_null(f->later);
	return f->later;
}

static struct response *bare_response(bool stream)
{
	response_clear(&f->response);
	f->response.status = 200;
	f->response.bare = true;
	f->response.stream = stream;
	return &f->response;
}

static void answers_come_in_any_order(void **state)
{
	struct exchange *first = ask_for_later(1, "/later");

	(void)state;
	assert_int_equal(first->version, HTTP_2);
	client_ask(c, 3, false, "PUT", "/a?b", "|content-length=03");
	client_frame(c, NGHTTP2_DATA, 0, 3, bytes_text("x"));
	client_expect(c, "");
	client_frame(c, NGHTTP2_DATA, NGHTTP2_FLAG_END_STREAM, 3, bytes_text("yz"));
	client_expect(c, "3 HEADERS :status=200 content-length=8\n3 DATA PUT/axyz END\n");
	buf_append_text(&first->head, "Mixed-Case: Kept\r\n");
	answer(f, first, 404, bytes_text("no"));
	client_expect(c, "1 HEADERS :status=404 content-length=2 mixed-case=Kept\n1 DATA no END\n");
	client_ask(c, 5, true, "HEAD", "/a", "");
	client_get(c, 7, "/none");
	client_expect(c, "5 HEADERS :status=200 content-length=6 END\n7 HEADERS :status=304 END\n");
}

static void the_preface_counts_in_pieces_but_only_at_the_beginning(void **state)
{
	int slow = connect_client(f), late = connect_client(f);

	(void)state;
	for (const char *at = NGHTTP2_CLIENT_MAGIC; *at != '\0'; at++) {
		assert_int_equal(server_traffic(f->server).http2.connections, 1);
		say(slow, bytes_of(at, 1));
		served_turn(f);
	}
	assert_int_equal(server_traffic(f->server).http2.connections, 2);
	assert_int_equal(server_connections(f->server), 3);
	close(slow);
	say(late, bytes_text("P"));
	served_turn(f);
	say(late, bytes_text("UT /a HTTP/1.1\r\nHost: h\r\n\r\n" NGHTTP2_CLIENT_MAGIC));
	served_expect(f, late, OK("5", "PUT/a") REFUSED);
	expect_end(f, late);
}

static void an_answer_may_end_with_trailers(void **state)
{
	struct exchange *whole = ask_for_later(1, "/later"), *empty = ask_for_later(3, "/later");
	struct exchange *pieces = ask_for_later(5, "/later");

	(void)state;
	bare_response(false)->body = bytes_text("m");
	header_put(&f->response.trailers, "grpc-status", bytes_text("0"));
	exchange_answer(whole, &f->response);
	client_expect(c, "1 HEADERS :status=200\n1 DATA m\n1 HEADERS grpc-status=0 END\n");
	response_header(bare_response(false), "grpc-status", "12");
	exchange_answer(empty, &f->response);
	client_expect(c, "3 HEADERS :status=200 grpc-status=12 END\n");
	assert_true(exchange_begin(pieces, bare_response(true)));
	client_expect(c, "5 HEADERS :status=200\n");
	assert_true(exchange_piece(pieces, bytes_text("a")) && exchange_piece(pieces, bytes_text("b")));
	assert_int_equal(exchange_unsent(pieces), 2);
	client_expect(c, "5 DATA ab\n");
	assert_int_equal(f->flows, 1);
	exchange_finish_with(pieces, bytes_text("grpc-status: 14\r\n"));
	client_expect(c, "5 HEADERS grpc-status=14 END\n");
	assert_int_equal(f->gones, 0);
}

static void a_broken_answer_is_reset_and_the_connection_stays(void **state)
{
	struct exchange *x = ask_for_later(1, "/later");

	(void)state;
	assert_true(exchange_begin(x, bare_response(true)) && exchange_piece(x, bytes_text("a")));
	client_expect(c, "1 HEADERS :status=200\n1 DATA a\n");
	assert_true(exchange_piece(x, bytes_text("b")));
	exchange_break(x);
	client_get(c, 3, "/a");
	client_expect(c, "1 RST 2\n" GOT_A("3"));
	assert_int_equal(f->gones, 0);
}

static void a_streamed_request_goes_on_beside_its_answer(void **state)
{
	struct exchange *x = ask_for_later(1, "/stream");

	(void)state;
	x->endless = true;
	assert_true(exchange_begin(x, bare_response(true)));
	client_frame(c, NGHTTP2_DATA, 0, 1, bytes_text("ab"));
	client_expect(c, "1 HEADERS :status=200\n");
	assert_string_equal(buf_text(&f->pieces), "ab");
	client_frame(c, NGHTTP2_DATA, NGHTTP2_FLAG_END_STREAM, 1, (struct bytes){ 0 });
	client_settle(c);
	assert_true(exchange_piece(x, bytes_text("c")));
	client_expect(c, "1 DATA c\n");
	assert_string_equal(buf_text(&f->pieces), "ab$");
	assert_int_equal(f->gones, 0);
	client_number(c, NGHTTP2_RST_STREAM, 1, NGHTTP2_CANCEL);
	client_expect(c, "");
	assert_int_equal(f->gones, 1);

	client_ask(c, 3, false, "POST", "/stream", "|content-type=application/grpc");
	client_settle(c);
	answer(f, f->later, 304, (struct bytes){ 0 });
	client_frame(c, NGHTTP2_DATA, 0, 3, bytes_text("late"));
	client_expect(c, "3 HEADERS :status=304 END\n3 RST 0\n");
	assert_string_equal(buf_text(&f->pieces), "ab$");
}

static void a_held_request_gets_no_credit_and_stops_no_other(void **state)
{
	(void)state;
	for (int32_t id = 1; id <= 23; id += 2) {
		exchange_hold(ask_for_later(id, "/stream"), true);
		client_zeros(c, id, CLIENT_STREAM_WINDOW, false);
	}
	client_get(c, 25, "/a");
	client_expect(c, GOT_A("25"));
	assert_int_equal(f->pieces.size + c->credit[23], 0);
	assert_true(c->credit[0] >= 512 * KIB);
	exchange_hold(f->later, false);
	assert_int_equal(f->pieces.size, 0);
	client_settle(c);
	assert_int_equal(f->pieces.size, CLIENT_STREAM_WINDOW);
	assert_int_equal(c->credit[23], CLIENT_STREAM_WINDOW);
}

static void a_large_body_is_asked_for_and_gets_credit(void **state)
{
	size_t sent = 0;

	(void)state;
	f->body_max = 2048 * KIB;
	client_ask(c, 1, false, "PUT", "/a", "|expect=100-continue|content-length=2097152");
	client_expect(c, "1 HEADERS :status=100\n");
	for (; sent < f->body_max; sent += 128 * KIB) {
		assert_true(sent + 128 * KIB <= CLIENT_STREAM_WINDOW + c->credit[1] &&
			    sent + 128 * KIB <= 1024 * KIB + c->credit[0]);
		client_zeros(c, 1, 128 * KIB, false);
		client_settle(c);
	}
	client_fields(c, 1, true, "checksum=1");
	client_await(c, "1 DATA PUT/a END\n");
	assert_string_equal(buf_text(&f->seen), "PUT /a 2097152\n");
}

static void an_answer_waits_for_credit_and_others_pass_it(void **state)
{
	struct client *narrow = client_open(f, 1000);

	(void)state;
	client_get(narrow, 1, "/big");
	client_get(narrow, 3, "/big");
	client_settle(narrow);
	assert_int_equal(narrow->data[1] + narrow->data[3], 2000);
	assert_int_equal(server_unsent(f->server), BIG_BYTES);
	client_get(narrow, 5, "/a");
	client_await(narrow, GOT_A("5"));
	client_number(narrow, NGHTTP2_WINDOW_UPDATE, 0, WIDE);
	client_number(narrow, NGHTTP2_WINDOW_UPDATE, 1, WIDE);
	client_number(narrow, NGHTTP2_RST_STREAM, 3, NGHTTP2_CANCEL);
	client_await(narrow, "END");
	assert_int_equal(narrow->data[1], BIG_BYTES);
	assert_int_equal(server_unsent(f->server), 0);
	client_close(narrow);
}

static void streams_take_turns(void **state)
{
	(void)state;
	client_get(c, 1, "/big");
	client_get(c, 3, "/a");
	client_await(c, "3 DATA GET/a END");
	assert_true(c->data[1] < BIG_BYTES / 2);
}

static void a_pause_holds_requests_but_not_pings_or_resets(void **state)
{
	(void)state;
	f->body_max = BIG_BYTES;
	ask_for_later(1, "/stream");
	ask_for_later(3, "/later");
	server_pause(f->server, true);
	client_frame(c, NGHTTP2_DATA, 0, 1, bytes_text("x"));
	client_number(c, NGHTTP2_RST_STREAM, 3, NGHTTP2_CANCEL);
	client_get(c, 5, "/a");
	for (int32_t id = 7; id <= 29; id += 2) {
		client_ask(c, id, false, "PUT", "/b", "");
		client_zeros(c, id, CLIENT_STREAM_WINDOW, false);
	}
	client_frame(c, NGHTTP2_PING, 0, 0, bytes_text("12345678"));
	client_get(c, 31, "/pass");
	client_expect(c, "0 PONG\n31 HEADERS :status=200 content-length=8\n31 DATA GET/pass END\n");
	assert_int_equal(f->gones, 1);
	assert_int_equal(c->credit[0] + c->credit[7] + f->pieces.size, 0);
	server_pause(f->server, false);
	client_expect(c, GOT_A("5"));
	assert_true(c->credit[0] > 0 && c->credit[7] > 0);
	assert_string_equal(buf_text(&f->pieces), "x");
}

static void queue_probe(void)
{
	client_frame(c, NGHTTP2_PING, 0, 0, bytes_of("\2\4\20\20\11\16\7\7", 8));
}

/* A sweep may answer a probe at any time, but not each of many. */
static void probes_of_grpc_go_wait_for_a_large_answer_or_a_sweep(void **state)
{
	bool was_held = false;

	(void)state;
	for (int i = 0; i < 3; i++) {
		queue_probe();
		client_settle(c);
		was_held |= c->lines.size == 0;
		client_await(c, "0 PONG\n");
	}
	assert_true(was_held);
	queue_probe();
	client_get(c, 1, "/big");
	client_settle(c);
	/* Before the answer, so that the next probe is over before the client opens its next stream. */
	assert_int_equal(strncmp(buf_text(&c->lines), "0 PONG\n1 ", 9), 0);
	assert_non_null(strstr(buf_text(&c->lines), "1 DATA"));
}

static void expect_status(int32_t id, const char *fields, int status)
{
	char *line = xasprintf("%d HEADERS :status=%d", id, status);

	buf_clear(&f->seen);
	client_fields(c, id, true, fields);
	client_await(c, line);
	assert_int_equal(f->seen.size > 0, status == 200);
	free(line);
}

#define START ":method=GET|:scheme=http|:path=/a"

static void a_malformed_request_is_refused_alone(void **state)
{
	static const char *const bad[] = { ":scheme=http|:path=/a", ":method=GET|:path=/a",
		":method=GET|:scheme=http", ":method=G T|:scheme=http|:path=/a",
		":method=GET|:scheme=http|:path=a",
		":method=GET|:scheme=http|:path=", ":method=GET|:scheme=http|:path=*", START " b", START "#b",
		START "\r\nb", START "|:path=/b", START "|:status=200", START "|a=b|:authority=h",
		START "|:authority=a\nb", START "|Upper=1", START "|a b=1", START "|=1", START "|a=b\rc",
		START "|connection=close", START "|transfer-encoding=chunked", START "|te=gzip",
		START "|host=a|host=b", START "|content-length=1", START "|content-length=-0",
		START "|content-length=0|content-length=0", START "|expect=more", START "|connection=close ",
		START "|:authority= a|host=b ", START "|:authority=a|host=b", START "|:authority=a:1|host=a",
		START "|:authority=a|host=a:443" };
	/* As etcd's clients send them. */
	static const char *const good[] = { START "|:authority=http://127.0.0.1:2379|te=trailers",
		START "|:authority=#initially=[http://a;http://b]", START "|:authority=/run/etcd.sock", START,
		":method=OPTIONS|:scheme=http|:path=*",
		START "|a=b c|empty=", START "|:authority=a.b|host=A.B:80", START "|a= b", START "|a=b\t",
		START "|a= \t ", START "|:authority= a|host=a\t", START "|content-length=\t0 ",
		START "|te=trailers ", START "|expect= " };
	int32_t id = 1;

	(void)state;
	for (size_t i = 0; i < countof(bad); i++, id += 2)
		expect_status(id, bad[i], 400);
	for (size_t i = 0; i < countof(good); i++, id += 2)
		expect_status(id, good[i], 200);
	client_ask(c, id, false, "PUT", "/a", "");
	client_fields(c, id, true, "if-match=1");
	client_await(c, ":status=400");
	client_ask(c, id + 2, false, "PUT", "/a", "|content-length=1");
	client_zeros(c, id + 2, 2, false);
	client_await(c, ":status=400");
	client_ask(c, id + 4, false, "PUT", "/a", "");
	client_fields(c, id + 4, true, "checksum= 1\t|empty= ");
	client_await(c, ":status=200");
}

static void expect_repeated(int32_t id, const char *start, const char *part, size_t times, int status)
{
	struct buf fields = { 0 };

	buf_append_text(&fields, start);
	while (times-- > 0)
		buf_append_text(&fields, part);
	expect_status(id, buf_text(&fields), status);
	buf_free(&fields);
}

static void heads_and_bodies_have_the_limits_of_http_1(void **state)
{
	(void)state;
	expect_repeated(1, START, "|a=b", 64, 200);
	expect_repeated(3, START, "|a=b", 65, 431);
	expect_repeated(5, START, "|cookie=b", 100, 200);
	expect_repeated(7, START "|a=", "~", 32000, 200);
	expect_repeated(9, START "|a=", "~", 33000, 431);
	expect_repeated(11, START, "a", 33000, 414);
	buf_clear(&f->seen);
	client_ask(c, 13, false, "PUT", "/a", "|content-length=1001|expect=100-continue");
	client_expect(c, "13 HEADERS :status=413 content-length=9\n13 DATA too_large END\n");
	client_zeros(c, 13, 0, true);
	client_ask(c, 15, false, "PUT", "/a", "");
	client_zeros(c, 15, BODY_MAX + 1, true);
	client_expect(c, "15 HEADERS :status=413 content-length=9\n15 DATA too_large END\n");
	assert_int_equal(f->seen.size, 0);
}

static void a_drain_serves_what_is_on_its_way(void **state)
{
	struct exchange *x = ask_for_later(1, "/later");

	(void)state;
	server_drain(f->server);
	client_expect(c, "0 GOAWAY last=2147483647 code=0\n0 PING\n");
	client_get(c, 3, "/a");
	client_expect(c, GOT_A("3"));
	client_frame(c, NGHTTP2_PING, NGHTTP2_FLAG_ACK, 0, bytes_of(c->ping, sizeof(c->ping)));
	client_get(c, 5, "/promised-not-to-be-served");
	client_expect(c, "0 GOAWAY last=3 code=0\n");
	assert_null(strstr(buf_text(&f->seen), "promised"));
	answer(f, x, 304, (struct bytes){ 0 });
	client_expect(c, "1 HEADERS :status=304 END\nCLOSED\n");
	shutdown(c->fd, SHUT_WR);
	client_settle(c);
	assert_int_equal(f->empties, 1);
}

static void the_reset_of_a_stream_that_never_began_is_ignored(void **state)
{
	struct buf all;

	(void)state;
	client_number(c, NGHTTP2_RST_STREAM, 1, NGHTTP2_CANCEL);
	client_get(c, 3, "/a");
	client_expect(c, GOT_A("3"));
	client_number(c, NGHTTP2_RST_STREAM, 5, NGHTTP2_CANCEL);
	client_get(c, 7, "/a");
	all = c->out;
	c->out = (struct buf){ 0 };
	for (size_t i = 0; i < all.size; i++) {
		buf_append(&c->out, bytes_of(all.data + i, 1));
		client_settle(c);
	}
	buf_free(&all);
	client_expect(c, GOT_A("7"));
}

static void a_stop_closes_an_idle_connection_at_once(void **state)
{
	(void)state;
	client_get(c, 1, "/a");
	client_expect(c, GOT_A("1"));
	server_stop(f->server);
	served_turn(f);
	assert_int_equal(f->empties, 1);
	client_expect(c, "0 GOAWAY last=2147483647 code=0\n0 GOAWAY last=1 code=0\nCLOSED\n");
}

static void a_lost_connection_ends_each_exchange_once(void **state)
{
	(void)state;
	ask_for_later(1, "/later");
	assert_true(exchange_begin(ask_for_later(3, "/stream"), bare_response(true)));
	client_ask(c, 5, false, "PUT", "/a", "");
	client_settle(c);
	shutdown(c->fd, SHUT_WR);
	client_await(c, "CLOSED");
	assert_int_equal(f->gones, 2);
}

/* Datagrams keep the bounds of the server's writes. */
static void the_answers_of_a_turn_leave_in_one_write(void **state)
{
	uint8_t first[64 * KIB];
	int fds[2];

	(void)state;
	client_close(c);
	c = client_open(f, WIDE);
	close(c->fd);
	assert_int_equal(socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK, 0, fds), 0);
	server_take(f->server, fds[0], NULL);
	c->fd = fds[1];
	buf_append_text(&c->out, NGHTTP2_CLIENT_MAGIC);
	client_frame(c, NGHTTP2_SETTINGS, 0, 0, (struct bytes){ 0 });
	client_settle(c);
	for (int32_t id = 1; id < 128; id += 2)
		client_get(c, id, "/a");
	c->deaf = true;
	client_settle(c);
	assert_true(recv(c->fd, first, sizeof(first), 0) > 64 * (9 + 9 + 5));
	assert_int_equal(recv(c->fd, first, sizeof(first), 0), -1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, open_both, close_both)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(answers_come_in_any_order),
		TEST(the_preface_counts_in_pieces_but_only_at_the_beginning),
		TEST(an_answer_may_end_with_trailers),
		TEST(a_broken_answer_is_reset_and_the_connection_stays),
		TEST(a_streamed_request_goes_on_beside_its_answer),
		TEST(a_held_request_gets_no_credit_and_stops_no_other),
		TEST(a_large_body_is_asked_for_and_gets_credit),
		TEST(an_answer_waits_for_credit_and_others_pass_it),
		TEST(streams_take_turns),
		TEST(a_pause_holds_requests_but_not_pings_or_resets),
		TEST(probes_of_grpc_go_wait_for_a_large_answer_or_a_sweep),
		TEST(a_malformed_request_is_refused_alone),
		TEST(heads_and_bodies_have_the_limits_of_http_1),
		TEST(a_drain_serves_what_is_on_its_way),
		TEST(the_reset_of_a_stream_that_never_began_is_ignored),
		TEST(a_stop_closes_an_idle_connection_at_once),
		TEST(a_lost_connection_ends_each_exchange_once),
		TEST(the_answers_of_a_turn_leave_in_one_write),
	};

	return cmocka_run_group_tests_name("http2", tests, NULL, NULL);
}
