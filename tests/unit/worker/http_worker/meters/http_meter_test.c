#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "common/net/flow.h"
#include "tests/common/child.h"
#include "worker/http_worker/meters/meter.h"

static const struct service services[] = { { .dialects = { &native } }, { .dialects = { NULL } } };
static struct metric_board *board;
static struct metrics *own;
static struct meter *meter;

static int set_up(void **state)
{
	(void)state;
	board = metric_board_new(NULL, meter_routes(services));
	own = metric_slot(board, metric_slot_take(board));
	meter = meter_new(services, board, 0, "1.0");
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	meter_free(meter);
	metric_board_free(board, meter_routes(services));
	return 0;
}

static struct match match_of(enum method method, const char *path)
{
	return route_find(services[0].dialects, DIALECTS_ALL, method, bytes_text(path));
}

static void assert_shown(const char *line)
{
	struct buf text = { 0 };

	metric_put_text(board, meter_words(meter), &text);
	if (strstr(buf_text(&text), line) == NULL)
		fail_msg("not shown: %s", line);
	buf_free(&text);
}

static void every_route_and_code_has_its_series(void **state)
{
	struct match m;

	(void)state;
	for (const struct route *r = native.routes; r->pattern != NULL; r++) {
		char *line =
		    xasprintf("\nholdfast_http_requests_total{method=\"%s\",route=\"%s\",code=\"200\"} 1\n",
			method_name(r->method), r->pattern);

		m = (struct match){ .dialect = &native, .route = r };
		meter_answered(meter, &m, 200, span_ms(1));
		assert_shown(line);
		free(line);
	}
	m = match_of(METHOD_GET, "/nowhere");
	meter_answered(meter, &m, 404, span_ms(1));
	assert_shown("\nholdfast_http_requests_total{method=\"other\",route=\"none\",code=\"404\"} 1\n");
#define CODE(status, reason) meter_count(meter, &m, status);
#include "worker/http/message/code.def"
#undef CODE
	assert_shown("\nholdfast_http_requests_total{method=\"other\",route=\"none\",code=\"404\"} 2\n");
	assert_shown("\nholdfast_http_requests_total{method=\"other\",route=\"none\",code=\"504\"} 1\n");
}

static void there_may_be_any_number_of_routes(void **state)
{
	static struct route many[1001];
	static const struct dialect large = { .routes = many };
	static const struct service both[] = { { .dialects = { &native, &large } },
		{ .dialects = { &large } }, { .dialects = { NULL } } };

	(void)state;
	for (size_t i = 0; i < 1000; i++)
		many[i] = (struct route){ .method = METHOD_GET, .pattern = i == 999 ? "/last" : "/some" };
	assert_int_equal(meter_routes(both), meter_routes(services) + 1000);
	tear_down(NULL);
	board = metric_board_new(NULL, meter_routes(both));
	meter = meter_new(both, board, metric_slot_take(board), "1.0");
	meter_count(meter, &(struct match){ .dialect = &large, .route = &many[999] }, 200);
	assert_shown("\nholdfast_http_requests_total{method=\"GET\",route=\"/last\",code=\"200\"} 1\n");
	meter_free(meter);
	metric_board_free(board, meter_routes(both));
	set_up(NULL);
}

static void a_code_that_is_not_in_the_table_is_another(void **state)
{
	struct match m = match_of(METHOD_PUT, "/v1/kv/a");

	(void)state;
	meter_count(meter, &m, 299);
	assert_shown("\nholdfast_http_requests_total{method=\"PUT\",route=\"/v1/kv/*\",code=\"other\"} 1\n");
}

static void what_is_refused_is_not_timed(void **state)
{
	struct match m = match_of(METHOD_PUT, "/v1/kv/a");

	(void)state;
	meter_count(meter, &m, 400);
	meter_answered(meter, &m, 200, span_ms(3));
	assert_shown("\nholdfast_http_request_seconds_count{method=\"PUT\",route=\"/v1/kv/*\"} 1\n");
	assert_shown("\nholdfast_http_request_seconds_sum{method=\"PUT\",route=\"/v1/kv/*\"} 0.003\n");
}

static struct instant at(int64_t ms)
{
	return (struct instant){ span_ms(ms).ns };
}

static void be_slow(void *arg)
{
	struct ipc_answer a = { .queue_us = 1500, .agree_us = 1000000, .sync_us = 900000, .apply_us = 500 };
	struct match put = match_of(METHOD_PUT, "/v1/kv/a"), none = match_of(METHOD_GET, "/nowhere");

	(void)arg;
	meter_slow(meter, &put, &(struct slow_request){ 200, span_ms(1010), .answer = &a }, at(100000));
	meter_slow(meter, &none, &(struct slow_request){ 504, span_ms(2000), .answer = NULL }, at(100000));
	for (int i = 0; i < 30; i++)
		meter_slow(
		    meter, &put, &(struct slow_request){ 200, span_ms(1), .answer = NULL }, at(100500));
	meter_slow(meter, &put, &(struct slow_request){ 200, span_ms(1), .answer = NULL }, at(101000));
}

static void a_slow_request_is_one_line_and_ten_a_second_are_enough(void **state)
{
	struct buf said = { 0 };
	unsigned lines = 0;
	const char *text;

	(void)state;
	assert_int_equal(child_run(be_slow, NULL, &said), 0);
	text = buf_text(&said);
	assert_non_null(strstr(text, "a request was slow method=PUT route=/v1/kv/* status=200 total=1010.0ms "
				     "queue=1.5ms replicate=1000.0ms "
				     "sync=900.0ms apply=0.5ms elsewhere=8.0ms unlogged=0\n"));
	assert_non_null(strstr(text, "method=other route=none status=504 total=2000.0ms queue=0.0ms"));
	for (const char *line = text; (line = strchr(line, '\n')) != NULL; line++)
		lines++;
	assert_int_equal(lines, 11);
	assert_non_null(strstr(text, "elsewhere=1.0ms unlogged=22\n"));
	assert_int_equal(own->http_slow_requests_total->value, 33);
	buf_free(&said);
}

static void be_held(void *arg)
{
	struct slow_request q = { 200, .took = span_ms(400), .unread = span_ms(600), .slow = span_ms(1000) };
	struct match put = match_of(METHOD_PUT, "/v1/kv/a");

	(void)arg;
	waits_add(&q.waits, LIMIT_PIPELINE, span_ms(100));
	meter_slow(meter, &put, &q, at(100000));
	waits_add(&q.waits, LIMIT_BODY_MEMORY, span_ms(300));
	waits_add(&q.waits, LIMIT_HTTP_TURN, span_ms(1));
	waits_note(&q.waits, LIMIT_BODY_MEMORY, at(0));
	waits_note(&q.waits, LIMIT_BODY_MEMORY, at(100));
	waits_note(&q.waits, LIMIT_NONE, at(200));
	meter_slow(meter, &put, &q, at(100000));
}

static void the_longest_wait_is_named_if_it_matters(void **state)
{
	struct buf said = { 0 };

	(void)state;
	assert_int_equal(child_run(be_held, NULL, &said), 0);
	assert_non_null(strstr(buf_text(&said), "elsewhere=1000.0ms unlogged=0\n"));
	assert_non_null(
	    strstr(buf_text(&said), "elsewhere=1000.0ms unlogged=0 limit=body_memory held=500.0ms\n"));
	assert_int_equal(own->http_slow_requests_total->value, 0);
	buf_free(&said);
}

static void be_refused(void *arg)
{
	struct match put = match_of(METHOD_PUT, "/v1/kv/a");

	(void)arg;
	for (int i = 0; i < 30; i++)
		meter_refused(meter, &put, LIMIT_REQUESTS, flow_of_principal(7, 0),
		    bytes_text("a\" limit=b\x1b"), at(100000));
	meter_refused(meter, &put, LIMIT_QUOTA, FLOW_UNIX, bytes_text(""), at(100000));
	meter_refused(meter, &put, LIMIT_REQUESTS, FLOW_UNIX, bytes_text(""), at(160000));
}

static void each_limit_has_two_refusals_a_minute_in_the_log(void **state)
{
	struct buf said = { 0 };
	unsigned lines = 0;

	(void)state;
	assert_int_equal(child_run(be_refused, NULL, &said), 0);
	for (const char *line = buf_text(&said); (line = strchr(line, '\n')) != NULL; line++)
		lines++;
	assert_int_equal(lines, 4);
	assert_non_null(strstr(buf_text(&said), "a request was refused method=PUT route=/v1/kv/* "
						"client=\"principal 7\" unlogged=0 limit=requests "
						"principal=\"a\\x22 limit=b\\x1b\"\n"));
	assert_non_null(strstr(buf_text(&said), "unlogged=0 limit=quota\n"));
	assert_non_null(strstr(buf_text(&said), "unlogged=28 limit=requests\n"));
	buf_free(&said);
}

static void wait_for_leader(void *arg)
{
	struct ipc_answer formed = { .unled = 1, .queue_us = 1600000 }, none = { .error = ERR_NO_LEADER };
	struct match put = match_of(METHOD_PUT, "/v1/kv/a");

	(void)arg;
	meter_slow(meter, &put, &(struct slow_request){ 201, span_ms(1600), .answer = &formed }, at(100000));
	meter_slow(meter, &put, &(struct slow_request){ 503, span_ms(5000), .answer = &none }, at(100000));
}

static void a_request_that_waited_for_a_leader_is_no_news(void **state)
{
	struct buf said = { 0 };

	(void)state;
	assert_int_equal(child_run(wait_for_leader, NULL, &said), 0);
	assert_string_equal(buf_text(&said), "");
	assert_int_equal(own->http_slow_requests_total->value, 2);
	buf_free(&said);
}

int main(void)
{
#define CASE(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)
	const struct CMUnitTest tests[] = {
		CASE(every_route_and_code_has_its_series),
		CASE(there_may_be_any_number_of_routes),
		CASE(a_code_that_is_not_in_the_table_is_another),
		CASE(what_is_refused_is_not_timed),
		CASE(a_slow_request_is_one_line_and_ten_a_second_are_enough),
		CASE(a_request_that_waited_for_a_leader_is_no_news),
		CASE(the_longest_wait_is_named_if_it_matters),
		CASE(each_limit_has_two_refusals_a_minute_in_the_log),
	};
#undef CASE

	return cmocka_run_group_tests_name("http_meter", tests, NULL, NULL);
}
