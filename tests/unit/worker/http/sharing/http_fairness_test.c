#include <arpa/inet.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "tests/common/http2_client.h"

/* Two clients of one server. The greedy one comes by socket pairs, and the modest one by TCP. "/slow" takes longer than a slice. */

#define KIB ((size_t)1024)
#define CROWD 12
#define GET(path) bytes_text("GET " path " HTTP/1.1\r\nHost: h\r\n\r\n")

static struct fixture *f;
static int listener, crowd[CROWD], modest;

static int connect_modest(void)
{
	struct sockaddr_in address;
	socklen_t size = sizeof(address);
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

	assert_int_equal(getsockname(listener, (struct sockaddr *)&address, &size), 0);
	assert_int_equal(connect(fd, (struct sockaddr *)&address, size), 0);
	return fd;
}

static void open_with_crowd(struct server_options o)
{
	const struct sockaddr_in any = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };

	f = served_open(&o);
	listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	assert_int_equal(bind(listener, (const struct sockaddr *)&any, sizeof(any)), 0);
	assert_int_equal(listen(listener, CROWD), 0);
	server_listen(f->server, &listener, 1, NULL);
	server_accept(f->server, 1);
	for (size_t i = 0; i < CROWD; i++)
		crowd[i] = connect_client(f);
	modest = connect_modest();
	say(modest, GET("/a"));
	served_expect(f, modest, OK("5", "GET/a"));
	buf_clear(&f->seen);
}

static int close_all(void **state)
{
	(void)state;
	served_close(f);
	close(listener);
	close(modest);
	for (size_t i = 0; i < CROWD; i++)
		close(crowd[i]);
	return 0;
}

/* --- time --- */

static void expect_modest_among_the_first(void)
{
	say(modest, GET("/a"));
	served_expect(f, modest, OK("5", "GET/a"));
	assert_in_range(
	    strstr(buf_text(&f->seen), "GET /a") - buf_text(&f->seen), 0, 3 * strlen("GET /slow 0\n"));
}

static void a_request_does_not_wait_for_all_ready_connections_of_another_client(void **state)
{
	(void)state;
	open_with_crowd(calm());
	for (size_t i = 0; i < CROWD; i++)
		say(crowd[i], GET("/slow"));
	expect_modest_among_the_first();
	for (size_t i = 0; i < CROWD; i++)
		served_expect(f, crowd[i], OK("8", "GET/slow"));
}

static void nor_for_its_pipeline(void **state)
{
	struct buf answers = { 0 };

	(void)state;
	open_with_crowd(calm());
	for (size_t i = 0; i < CROWD; i++) {
		say(crowd[0], GET("/slow"));
		buf_append_text(&answers, OK("8", "GET/slow"));
	}
	expect_modest_among_the_first();
	served_expect(f, crowd[0], buf_text(&answers));
	buf_free(&answers);
}

static void nor_for_its_streams(void **state)
{
	struct client *c;

	(void)state;
	open_with_crowd(calm());
	c = client_open(f, 64 * KIB);
	for (int32_t i = 0; i < CROWD; i++)
		client_get(c, 1 + 2 * i, "/slow");
	say(c->fd, buf_bytes(&c->out));
	buf_clear(&c->out);
	expect_modest_among_the_first();
	client_get(c, 101, "/last");
	client_await(c, "GET/last END");
	assert_int_equal(c->ends, CROWD + 1);
	client_close(c);
}

static void an_answer_is_written_in_the_turn_of_its_client(void **state)
{
	(void)state;
	open_with_crowd(calm());
	say(crowd[0], GET("/later"));
	expect_later(f);
	for (size_t i = 1; i < CROWD; i++)
		say(crowd[i], GET("/slow"));
	served_turn(f);
	answer(f, f->later, 200, bytes_text("late"));
	assert_true(server_unsent(f->server) > 0);
	say(crowd[0], GET("/a"));
	served_expect(f, crowd[0], OK("4", "late") OK("5", "GET/a"));
	assert_int_equal(server_unsent(f->server), 0);
}

static void a_few_small_requests_of_each_client_pass_a_pause(void **state)
{
	(void)state;
	open_with_crowd(calm());
	f->body_max = 64 * KIB;
	server_pause(f->server, true);
	say(crowd[0], bytes_text("PUT /large HTTP/1.1\r\nHost: h\r\nContent-Length: 20000\r\n\r\n"));
	say(crowd[0], bytes_of(f->big, 20000));
	for (size_t i = 0; i < 100; i++)
		say(crowd[1], GET("/a"));
	for (size_t i = 0; i < 100; i++)
		served_turn(f);
	assert_int_equal(f->seen.size, 64 * strlen("GET /a 0\n"));
	say(modest, GET("/b"));
	served_expect(f, modest, OK("5", "GET/b"));
	server_pause(f->server, false);
	served_expect(f, crowd[0], OK("9", "PUT/large"));
}

/* --- limits --- */

static void the_client_with_most_connections_loses_one_to_a_newcomer(void **state)
{
	struct server_options o = calm();

	(void)state;
	o.connections_max = CROWD;
	open_with_crowd(o);
	expect_end(f, crowd[CROWD - 1]);
	crowd[CROWD - 1] = connect_client(f);
	served_expect(f, crowd[CROWD - 1], CLOSING("503 Service Unavailable", "4", "busy"));
	say(crowd[0], GET("/a"));
	served_expect(f, crowd[0], OK("5", "GET/a"));
	assert_int_equal(server_traffic(f->server).displaced, 1);
}

static void a_small_body_has_room_beside_the_unread_answers_of_another_client(void **state)
{
	struct server_options o = calm();
	struct exchange *x;

	(void)state;
	o.buffered_max = BIG_BYTES;
	open_with_crowd(o);
	say(crowd[0], GET("/later"));
	expect_later(f);
	x = f->later;
	assert_true(exchange_begin(x, &(struct response){ .status = 200, .stream = true }));
	while (server_unsent(f->server) < BIG_BYTES - KIB)
		assert_true(exchange_piece(x, bytes_of(f->big, KIB / 2)));
	f->body_max = 64 * KIB;
	say(modest, bytes_text("PUT /a HTTP/1.1\r\nHost: h\r\nContent-Length: 4000\r\n\r\n"));
	say(modest, bytes_of(f->big, 2000));
	for (size_t i = 0; i < 5; i++)
		served_turn(f);
	say(modest, bytes_of(f->big, 2000));
	served_expect(f, modest, OK("5", "PUT/a"));
}

/* Begins an endless answer, of which at least this much stays unsent. */
static struct exchange *leave_backlog(int fd, size_t bytes)
{
	struct exchange *x;

	f->later = NULL;
	say(fd, GET("/later"));
	expect_later(f);
	x = f->later;
	x->endless = true;
	assert_true(exchange_begin(x, &(struct response){ .status = 200, .stream = true }));
	while (exchange_unsent(x) < bytes)
		assert_true(exchange_piece(x, bytes_of(f->big, 32 * KIB)));
	return x;
}

static void the_client_with_most_unread_events_gives_way_if_another_one_watches(void **state)
{
	const size_t most = 2048 * KIB;
	struct exchange *watch;

	(void)state;
	open_with_crowd(calm());
	for (size_t i = 0; i < CROWD; i++)
		leave_backlog(crowd[i], 256 * KIB);
	server_shed(f->server, most);
	assert_int_equal(f->gones, 0);
	watch = leave_backlog(modest, 64 * KIB);
	server_shed(f->server, most);
	assert_in_range(server_backlog(f->server), 1, most + most / 4);
	assert_false(hear(crowd[CROWD - 1], &f->pieces));
	/* The rest has a second. */
	while (server_backlog(f->server) > most) {
		served_turn(f);
		server_shed(f->server, most);
	}
	assert_true(exchange_unsent(watch) > 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_teardown(
		    a_request_does_not_wait_for_all_ready_connections_of_another_client, close_all),
		cmocka_unit_test_teardown(nor_for_its_pipeline, close_all),
		cmocka_unit_test_teardown(nor_for_its_streams, close_all),
		cmocka_unit_test_teardown(an_answer_is_written_in_the_turn_of_its_client, close_all),
		cmocka_unit_test_teardown(a_few_small_requests_of_each_client_pass_a_pause, close_all),
		cmocka_unit_test_teardown(
		    the_client_with_most_connections_loses_one_to_a_newcomer, close_all),
		cmocka_unit_test_teardown(
		    a_small_body_has_room_beside_the_unread_answers_of_another_client, close_all),
		cmocka_unit_test_teardown(
		    the_client_with_most_unread_events_gives_way_if_another_one_watches, close_all),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
