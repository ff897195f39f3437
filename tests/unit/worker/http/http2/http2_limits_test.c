#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "tests/common/http2_client.h"

/* What an HTTP/2 client that is slow, or sends too much, may cost. */

#define WIDE (1U << 30)
#define KIB ((size_t)1024)

static struct fixture *f;
static struct client *c;

static void open_with(struct server_options o, uint32_t window)
{
	f = served_open(&o);
	c = client_open(f, window);
}

static struct server_options impatient(void)
{
	struct server_options o = calm();

	o.silence = span_ms(40);
	return o;
}

static struct server_options small(size_t buffered_max)
{
	struct server_options o = calm();

	o.buffered_max = buffered_max;
	return o;
}

static int close_all(void **state)
{
	(void)state;
	client_close(c);
	served_close(f);
	return 0;
}

static void run_for(int64_t ms)
{
	for (struct instant end = instant_add(clock_now(), span_ms(ms)); !instant_passed(end, clock_now());)
		served_turn(f);
}

static void await_no_connection(void)
{
	for (int i = 0; i < 10000 && server_connections(f->server) > 0; i++)
		served_turn(f);
	assert_int_equal(server_connections(f->server), 0);
}

static void begin_endless(int32_t id, size_t bytes)
{
	client_get(c, id, "/later");
	client_settle(c);
	response_clear(&f->response);
	f->response.status = 200;
	f->response.stream = f->later->endless = true;
	assert_true(
	    exchange_begin(f->later, &f->response) && exchange_piece(f->later, bytes_of(f->big, bytes)));
	client_settle(c);
}

/* --- floods --- */

static void queue_reset(int32_t id)
{
	client_get(c, id, "/later");
	client_number(c, NGHTTP2_RST_STREAM, id, NGHTTP2_CANCEL);
}

static void queue_ping(int32_t id)
{
	(void)id;
	client_frame(c, NGHTTP2_PING, 0, 0, bytes_text("12345678"));
}

static void queue_settings(int32_t id)
{
	(void)id;
	client_frame(c, NGHTTP2_SETTINGS, 0, 0, (struct bytes){ 0 });
}

static void queue_empty_data(int32_t id)
{
	(void)id;
	client_frame(c, NGHTTP2_DATA, 0, 1, (struct bytes){ 0 });
}

static void queue_continuation(int32_t id)
{
	client_frame(c, id == 3 ? NGHTTP2_HEADERS : NGHTTP2_CONTINUATION, 0, 3, (struct bytes){ 0 });
}

static void queue_window_update(int32_t id)
{
	(void)id;
	client_number(c, NGHTTP2_WINDOW_UPDATE, 0, 1);
}

static void queue_unknown(int32_t id)
{
	(void)id;
	client_frame(c, 0xee, 0, 0, bytes_of(f->big, 200));
}

static void every_flood_ends_its_connection(void **state)
{
	static void (*const floods[])(int32_t id) = { queue_reset, queue_ping, queue_settings,
		queue_empty_data, queue_continuation, queue_window_update, queue_unknown };

	(void)state;
	open_with(calm(), WIDE);
	for (size_t i = 0; i < countof(floods); i++) {
		client_ask(c, 1, false, "PUT", "/a", "");
		for (int32_t id = 3; id < 200000; id += 2)
			floods[i](id);
		client_await(c, "CLOSED");
		assert_int_equal(server_traffic(f->server).http2.floods, i + 1);
		client_close(c);
		c = client_open(f, WIDE);
	}
	/* Only a request whose reset came with a later read has reached its handler. */
	assert_true(f->gones < 200);
	client_get(c, 1, "/a");
	client_await(c, "GET/a END");
}

/* grpc-go pings after each answer, and cancels each watch. */
static void a_busy_client_may_ping_and_cancel_without_end(void **state)
{
	int32_t id = 1;

	(void)state;
	open_with(calm(), WIDE);
	for (int round = 0; round < 200; round++) {
		for (int i = 0; i < 100; i++, id += 4) {
			client_get(c, id, "/a");
			queue_ping(0);
			queue_reset(id + 2);
		}
		while (c->ends < (size_t)(round + 1) * 100 && !c->closed) {
			client_frame(c, NGHTTP2_PING, 0, 0, bytes_text("12345678"));
			client_await(c, "PONG");
		}
	}
	assert_false(c->closed);
	assert_int_equal(server_traffic(f->server).http2.floods, 0);
}

/* A client of gRPC has sent a whole window of its request when it learns that the call is refused. */
static void data_for_a_reset_stream_is_free_within_its_credit(void **state)
{
	int32_t id = 1;

	(void)state;
	open_with(calm(), WIDE);
	for (; id < 2400; id += 2) {
		client_ask(
		    c, id, false, "POST", "/a", "|content-type=application/grpc|content-length=999999999");
		client_await(c, "RST 0");
		client_zeros(c, id, CLIENT_STREAM_WINDOW, false);
	}
	queue_ping(0);
	client_await(c, "PONG");
	assert_int_equal(server_traffic(f->server).http2.floods, 0);

	client_zeros(c, 1, 64 * KIB * KIB, false);
	client_await(c, "CLOSED");
	assert_int_equal(server_traffic(f->server).http2.floods, 1);
}

/* From version 1.67 on, nghttp2 has a limit of its own for such frames. */
static void resets_of_streams_that_never_began_count_only_against_the_budget(void **state)
{
	(void)state;
	open_with(calm(), WIDE);
	for (int32_t id = 1; id < 40000; id += 2)
		client_number(c, NGHTTP2_RST_STREAM, id, NGHTTP2_CANCEL);
	client_get(c, 40001, "/a");
	client_await(c, "GET/a END");
}

static void all_streams_may_be_opened_and_cancelled_but_not_one_more(void **state)
{
	int32_t id = 1;

	(void)state;
	open_with(calm(), WIDE);
	for (int i = 0; i < SERVER_STREAMS_MAX; i++, id += 2)
		client_get(c, id, "/later");
	queue_ping(0);
	client_await(c, "PONG");
	for (int32_t cancelled = 1; cancelled < id; cancelled += 2)
		client_number(c, NGHTTP2_RST_STREAM, cancelled, NGHTTP2_CANCEL);
	queue_ping(0);
	client_await(c, "PONG");
	assert_int_equal(f->gones, SERVER_STREAMS_MAX);
	for (int i = 0; i <= SERVER_STREAMS_MAX; i++, id += 2)
		client_get(c, id, "/later");
	client_await(c, "code=1\n");
	assert_true(f->gones <= 2 * SERVER_STREAMS_MAX);
}

static void a_burst_of_requests_lets_another_client_in(void **state)
{
	const char *seen;
	int other;

	(void)state;
	open_with(calm(), WIDE);
	other = connect_client(f);
	for (int32_t id = 1; id < 3000; id += 2)
		client_get(c, id, "/a");
	say(c->fd, buf_bytes(&c->out));
	buf_clear(&c->out);
	say(other, bytes_text("GET /b HTTP/1.1\r\nHost: h\r\n\r\n"));
	client_await(c, "2999 DATA");
	client_settle(c);
	assert_int_equal(c->ends, 1500);
	seen = buf_text(&f->seen);
	assert_in_range(strstr(seen, "GET /b") - seen, 0, 128 * strlen("GET /a 0\n"));
	close(other);
}

/* --- memory --- */

static void one_connection_gets_half_of_the_memory(void **state)
{
	struct client *other;

	(void)state;
	open_with(small(140 * KIB), WIDE);
	other = client_open(f, WIDE);
	f->body_max = BIG_BYTES;
	for (int32_t id = 1; id <= 3; id += 2) {
		client_ask(c, id, false, "PUT", "/a", "");
		client_zeros(c, id, 40 * KIB, false);
	}
	client_expect(c, "");
	client_get(c, 5, "/a");
	client_expect(c, "5 HEADERS :status=503 content-length=4\n5 DATA busy END\n");
	client_ask(other, 1, false, "PUT", "/a", "");
	client_zeros(other, 1, 40 * KIB, false);
	client_expect(other, "");
	client_ask(other, 3, false, "PUT", "/a", "");
	client_zeros(other, 3, 40 * KIB, false);
	client_await(other, "3 HEADERS :status=503");
	client_zeros(c, 1, 0, true);
	client_await(c, "1 DATA PUT/a END");
	client_close(other);
}

static void held_requests_cannot_fill_the_memory(void **state)
{
	(void)state;
	open_with(small(60 * KIB), WIDE);
	for (int32_t id = 1; id <= 3; id += 2) {
		client_ask(c, id, false, "POST", "/stream", "");
		client_settle(c);
		exchange_hold(f->later, true);
	}
	client_zeros(c, 1, 40 * KIB, false);
	client_zeros(c, 3, 40 * KIB, false);
	client_await(c, "RST 11\n");
	assert_int_equal(f->gones, 1);
}

static void an_answer_that_has_no_room_is_dropped(void **state)
{
	(void)state;
	open_with(small(1024 * KIB), 1000);
	client_get(c, 1, "/big");
	client_await(c, "1 RST 11\n");
	assert_int_equal(server_unsent(f->server), 0);
	client_get(c, 3, "/a");
	client_await(c, "GET/a END");
}

static void a_stopped_endless_answer_is_shed_alone(void **state)
{
	(void)state;
	open_with(impatient(), 1000);
	begin_endless(1, 5000);
	begin_endless(3, 10);
	assert_int_equal(server_backlog(f->server), 4000);
	assert_int_equal(server_unsent(f->server), 0);
	run_for(3050);
	assert_int_equal(f->gones, 0);
	server_shed(f->server, 0);
	assert_int_equal(server_backlog(f->server), 0);
	client_await(c, "1 RST 2\n");
	assert_int_equal(f->gones, 1);
	assert_false(c->closed);
}

/* --- deadlines --- */

static void a_silent_body_gets_408(void **state)
{
	(void)state;
	open_with(impatient(), WIDE);
	client_ask(c, 1, false, "POST", "/stream", "");
	client_ask(c, 3, false, "PUT", "/a", "");
	client_expect(c, "3 HEADERS :status=408 content-length=12\n3 DATA slow_request END\n3 RST 0\n");
	assert_int_equal(f->gones, 0);
	assert_int_equal(server_traffic(f->server).cut_off, 1);
}

static void a_stream_without_credit_is_reset(void **state)
{
	(void)state;
	open_with(impatient(), 1000);
	client_get(c, 1, "/big");
	client_await(c, "1 RST 8\n");
	assert_int_equal(server_unsent(f->server), 0);
	assert_int_equal(server_connections(f->server), 1);
}

static void a_connection_without_credit_is_closed(void **state)
{
	(void)state;
	open_with(impatient(), NGHTTP2_INITIAL_WINDOW_SIZE);
	client_get(c, 1, "/big");
	client_number(c, NGHTTP2_WINDOW_UPDATE, 1, WIDE);
	client_await(c, "CLOSED");
	assert_int_equal(c->data[1], NGHTTP2_INITIAL_WINDOW_SIZE);
	assert_int_equal(server_traffic(f->server).cut_off, 1);
}

static void a_client_that_reads_nothing_is_closed(void **state)
{
	(void)state;
	open_with(impatient(), WIDE);
	c->deaf = true;
	client_get(c, 1, "/big");
	client_settle(c);
	await_no_connection();
	assert_int_equal(server_traffic(f->server).cut_off, 1);
	assert_int_equal(server_unsent(f->server), 0);
}

static void an_endless_answer_may_wait_for_the_socket(void **state)
{
	(void)state;
	open_with(impatient(), WIDE);
	c->deaf = true;
	begin_endless(1, BIG_BYTES);
	run_for(200);
	assert_int_equal(server_unsent(f->server) + f->gones, 0);
	c->deaf = false;
	client_settle(c);
	assert_int_equal(c->data[1], BIG_BYTES);
	assert_int_equal(server_backlog(f->server), 0);
}

static void an_unfinished_head_and_idleness_end_the_connection(void **state)
{
	struct server_options o = calm();

	(void)state;
	open_with(o, WIDE);
	client_frame(c, NGHTTP2_HEADERS, 0, 1, bytes_text("\x82"));
	o.header = span_ms(20);
	server_set_times(f->server, &o);
	client_await(c, "code=8\nCLOSED");
	await_no_connection();
	client_close(c);

	o = calm();
	server_set_times(f->server, &o);
	c = client_open(f, WIDE);
	client_get(c, 1, "/later");
	client_settle(c);
	o.idle = span_ms(20);
	server_set_times(f->server, &o);
	run_for(100);
	answer(f, f->later, 304, (struct bytes){ 0 });
	client_expect(c, "1 HEADERS :status=304 END\n0 GOAWAY last=1 code=0\nCLOSED\n");
}

/* --- work --- */

/* Begins a request that takes more than all work may. */
static struct exchange *begin_much_work(struct client *client, int32_t id)
{
	client_get(client, id, "/later");
	client_settle(client);
	exchange_count_work(f->later, 1024 * KIB);
	return f->later;
}

static void a_connection_with_much_work_waits_unread_and_alone(void **state)
{
	struct exchange *busy;
	struct client *other;
	size_t buffered;

	(void)state;
	open_with(small(1024 * KIB), WIDE);
	other = client_open(f, WIDE);
	busy = begin_much_work(c, 1);
	/* Together they are twice the share of a connection. */
	for (int32_t id = 3; id < 2003; id += 2)
		client_get(c, id, "/a");
	client_settle(c);
	buffered = server_buffered(f->server);
	assert_int_equal(c->ends, 0);
	assert_in_range(buffered, 1, 16 * KIB);
	client_get(other, 1, "/a");
	client_await(other, ":status=200");
	exchange_count_work(busy, 0);
	for (int i = 0; i < 1000 && c->ends < 1000; i++)
		client_settle(c);
	assert_int_equal(c->ends, 1000);
	assert_null(strstr(buf_text(&c->lines), ":status=503"));
	client_close(other);
}

static void a_client_cannot_hide_its_work_in_many_connections(void **state)
{
	struct client *other;

	(void)state;
	open_with(small(1024 * KIB), WIDE);
	other = client_open(f, WIDE);
	exchange_count_work(begin_much_work(c, 1), 260 * KIB);
	exchange_count_work(begin_much_work(other, 1), KIB);
	client_get(other, 3, "/a");
	client_settle(other);
	assert_int_equal(other->ends, 0);
	exchange_count_work(f->later, 0);
	client_await(other, ":status=200");
	client_close(other);
}

static void a_client_that_is_not_read_is_not_slow(void **state)
{
	struct server_options o = impatient();
	struct exchange *busy;

	(void)state;
	o.buffered_max = 1024 * KIB;
	o.header = span_ms(40);
	open_with(o, WIDE);
	busy = begin_much_work(c, 1);
	client_ask(c, 3, false, "PUT", "/a", "");
	for (int32_t id = 5; id < 45; id += 2)
		client_get(c, id, "/a");
	client_zeros(c, 3, 1, true);
	client_settle(c);
	run_for(300);
	exchange_count_work(busy, 0);
	client_settle(c);
	assert_int_equal(c->ends, 21);
	assert_null(strstr(buf_text(&c->lines), ":status=408"));
}

static void credit_passes_requests_that_wait_behind_work(void **state)
{
	(void)state;
	open_with(small(1024 * KIB), NGHTTP2_INITIAL_WINDOW_SIZE);
	begin_endless(1, 100 * KIB);
	begin_much_work(c, 3);
	/* Those beyond a quarter of the buffers begin all the same. */
	for (int32_t id = 5; id < 2005; id += 2)
		client_get(c, id, "/later");
	client_number(c, NGHTTP2_WINDOW_UPDATE, 1, WIDE);
	client_number(c, NGHTTP2_WINDOW_UPDATE, 0, WIDE);
	client_settle(c);
	assert_int_equal(c->data[1], 100 * KIB);
	assert_null(strstr(buf_text(&c->lines), ":status=503"));
	assert_in_range(server_buffered(f->server), 200 * KIB, 300 * KIB);
}

#define TEST(name) cmocka_unit_test_teardown(name, close_all)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(every_flood_ends_its_connection),
		TEST(data_for_a_reset_stream_is_free_within_its_credit),
		TEST(resets_of_streams_that_never_began_count_only_against_the_budget),
		TEST(a_busy_client_may_ping_and_cancel_without_end),
		TEST(all_streams_may_be_opened_and_cancelled_but_not_one_more),
		TEST(a_burst_of_requests_lets_another_client_in),
		TEST(one_connection_gets_half_of_the_memory),
		TEST(held_requests_cannot_fill_the_memory),
		TEST(a_connection_with_much_work_waits_unread_and_alone),
		TEST(a_client_cannot_hide_its_work_in_many_connections),
		TEST(a_client_that_is_not_read_is_not_slow),
		TEST(credit_passes_requests_that_wait_behind_work),
		TEST(an_answer_that_has_no_room_is_dropped),
		TEST(a_stopped_endless_answer_is_shed_alone),
		TEST(a_silent_body_gets_408),
		TEST(a_stream_without_credit_is_reset),
		TEST(a_connection_without_credit_is_closed),
		TEST(a_client_that_reads_nothing_is_closed),
		TEST(an_endless_answer_may_wait_for_the_socket),
		TEST(an_unfinished_head_and_idleness_end_the_connection),
	};

	return cmocka_run_group_tests_name("http2_limits", tests, NULL, NULL);
}
