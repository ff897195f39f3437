#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "tests/common/http_role.h"
#include "worker/http_worker/role.h"

/* How an HTTP worker passes requests to the consensus worker, and answers them. */

static void answer_put(struct fixture *f, uint64_t id)
{
	struct kv_step_result step = { .kind = STEP_PUT, .count = 1 };
	struct kv_result result = { .revision = 7 };
	struct buf steps = { 0 }, encoded = { 0 };

	kv_step_result_put(&steps, &step);
	result.steps = buf_bytes(&steps);
	kv_result_put(&encoded, &result);
	ipc_send_answer(
	    f->consensus, &(struct ipc_answer){ .id = id, .revision = 7, .result = buf_bytes(&encoded) });
	buf_free(&steps);
	buf_free(&encoded);
}

static void a_request_is_handed_over_and_answered(void **state)
{
	struct fixture *f = *state;
	int fd;

	start_consensus(f);
	fd = ask(f, "PUT /v1/kv/a?timeout=30s");
	expect_seen(f, "WRITE ");
	assert_in_range(f->time_ms, 1, 30000);
	answer_put(f, f->ids[0]);
	expect(f, fd, "201 Created", "{\"revision\":7}");
}

#define VALUE_BYTES ((size_t)16 * 1024 * 1024)

static size_t answer_get(struct fixture *f, uint64_t id, size_t value_bytes)
{
	struct buf value = { 0 }, record = { 0 }, step = { 0 }, result = { 0 };
	struct kv_record r = { .key = bytes_text("k"), .create = 1, .modify = 1, .version = 1 };
	size_t size;

	memset(buf_extend(&value, value_bytes), 'x', value_bytes);
	r.value = buf_bytes(&value);
	kv_record_put(&record, &r);
	kv_step_result_put(
	    &step, &(struct kv_step_result){ .kind = STEP_GET, .count = 1, .records = buf_bytes(&record) });
	kv_result_put(&result, &(struct kv_result){ .revision = 5, .steps = buf_bytes(&step) });
	ipc_send_answer(
	    f->consensus, &(struct ipc_answer){ .id = id, .revision = 5, .result = buf_bytes(&result) });
	size = result.size;
	buf_free(&value);
	buf_free(&record);
	buf_free(&step);
	buf_free(&result);
	return size;
}

/* The consensus worker needs these numbers, so that it doesn't produce more answers than fit. */
static void what_a_client_has_not_taken_is_told_until_it_has(void **state)
{
	struct fixture *f = *state;
	struct buf heard = { 0 };
	size_t given;
	int fd;

	/* As if the answer were many small ones. Of a large one only the memory budget hears. */
	((struct http *)f->worker.role_state)->env.held_free = SIZE_MAX;
	start_consensus(f);
	fd = ask(f, "GET /v1/kv/k?level=stale");
	expect_seen(f, "READ ");
	given = answer_get(f, f->ids[0], VALUE_BYTES);
	for (int i = 0; i < PATIENCE_TURNS && f->holds.unsent == 0; i++)
		turn(f);
	assert_int_equal(f->holds.received, given);
	assert_in_range(f->holds.unsent, IPC_HOLDS_STEP, VALUE_BYTES + 1000);
	for (int i = 0; i < PATIENCE_TURNS && heard.size < VALUE_BYTES; i++) {
		ssize_t n = recv(fd, buf_reserve(&heard, 65536), 65536, MSG_DONTWAIT);

		heard.size += n > 0 ? (size_t)n : 0;
		if (n <= 0)
			turn(f);
	}
	for (int i = 0; i < PATIENCE_TURNS && f->holds.unsent > 0; i++)
		turn(f);
	assert_int_equal(f->holds.unsent, 0);
	buf_free(&heard);
	close(fd);
}

static void an_answer_without_room_is_read_again_and_stays_counted_until_it_is_taken(void **state)
{
	struct fixture *f = *state;
	struct memory_pool *pool = &((struct http *)f->worker.role_state)->responses;
	struct memory_allotment all = { 0 };
	int fd;

	memory_allotment_assign(&all, pool, 0);
	memory_allotment_set(&all, pool->limit);
	start_consensus(f);
	fd = ask(f, "GET /v1/kv/k?level=stale");
	expect_seen(f, "READ ");
	answer_get(f, f->ids[0], VALUE_BYTES);
	for (int i = 0; i < PATIENCE_TURNS && f->holds.received == 0; i++)
		turn(f);
	assert_int_equal(pool->waits, 1);
	memory_allotment_release(&all);
	expect_seen(f, "READ ");
	answer_get(f, f->ids[0], VALUE_BYTES);
	for (int i = 0; i < PATIENCE_TURNS && f->holds.received < 2 * (uint64_t)VALUE_BYTES; i++)
		turn(f);
	assert_true(memory_pool_taken(pool) == VALUE_BYTES && f->holds.unsent == 0);
	close(fd);
	for (int i = 0; i < PATIENCE_TURNS && memory_pool_taken(pool) > 0; i++)
		turn(f);
	assert_int_equal(memory_pool_taken(pool), 0);
}

static void answer_page(struct fixture *f, uint64_t id, const char *key, bool more)
{
	struct buf record = { 0 }, step = { 0 }, result = { 0 };

	kv_record_put(
	    &record, &(struct kv_record){ .key = bytes_text(key), .create = 1, .modify = 1, .version = 1 });
	kv_step_result_put(
	    &step, &(struct kv_step_result){
		       .kind = STEP_RANGE, .count = 1, .more = more, .records = buf_bytes(&record) });
	kv_result_put(&result, &(struct kv_result){ .revision = 5, .steps = buf_bytes(&step) });
	ipc_send_answer(
	    f->consensus, &(struct ipc_answer){ .id = id, .revision = 5, .result = buf_bytes(&result) });
	buf_free(&record);
	buf_free(&step);
	buf_free(&result);
}

/* Requests that follow each other put the next sweep off for ever, so this must not wait for one. */
static void the_revision_of_a_list_is_given_up_with_the_last_call(void **state)
{
	struct fixture *f = *state;
	int fd;

	start_consensus(f);
	fd = ask_with_body(f, "POST /v3/kv/range", "{\"key\":\"YQ==\",\"range_end\":\"eg==\"}");
	expect_seen(f, "READ ");
	answer_page(f, f->ids[0], "a", true);
	expect_seen(f, "READ READ ");
	for (int i = 0; i < PATIENCE_TURNS && f->holds.spared == 0; i++)
		turn(f);
	assert_int_equal(f->holds.spared, 5);
	answer_page(f, f->ids[1], "b", false);
	expect(f, fd, "200 OK", "application/json");

	fd = ask(f, "PUT /v1/kv/a");
	expect_seen(f, "READ READ WRITE ");
	assert_int_equal(f->holds.spared, 0);
	answer_put(f, f->ids[2]);
	expect(f, fd, "201 Created", "{\"revision\":7}");
}

static void a_request_waits_for_the_consensus_worker(void **state)
{
	struct fixture *f = *state;
	int fd = ask(f, "PUT /v1/kv/a");

	for (int i = 0; i < 20; i++)
		turn(f);
	start_consensus(f);
	expect_seen(f, "WRITE ");
	assert_in_range(f->time_ms, 1, LIMIT_MS - 20);
	answer_put(f, f->ids[0]);
	expect(f, fd, "201 Created", "{\"revision\":7}");
}

static void a_request_for_the_leader_is_sent_there(void **state)
{
	struct fixture *f = *state;
	int fd = ask(f, "DELETE /key/a%20b?x=y"), get;

	start_consensus(f);
	expect_seen(f, "WRITE ");
	assert_true(f->leader_only);
	ipc_send_answer(f->consensus,
	    &(struct ipc_answer){
		.id = f->ids[0], .error = ERR_NOT_LEADER, .result = bytes_text("http://n2:8080") });
	expect(f, fd, "307 Temporary Redirect",
	    "Location: http://n2:8080/key/a%20b?x=y\r\nHoldfast-Applied: no\r\n");
	get = ask(f, "GET /key/a");
	expect_seen(f, "WRITE READ ");
	assert_false(f->leader_only);
	ipc_send_answer(f->consensus, &(struct ipc_answer){ .id = f->ids[1], .error = ERR_NO_LEADER });
	expect(f, get, "503 Service Unavailable", "node is not the leader");
}

static void but_no_longer_than_its_time(void **state)
{
	struct fixture *f = *state;
	int put = ask(f, "PUT /v1/kv/a?timeout=100ms"), get = ask(f, "GET /v1/kv/a?timeout=100ms");

	expect(f, put, "503 Service Unavailable", "Holdfast-Applied: no");
	expect(f, get, "503 Service Unavailable", "\"code\":\"starting\"");
}

#define WAITING_MOST 31 /* so many values of 1 MiB fit into the limit of 32 MiB, with their keys */

static int put_large(struct fixture *f)
{
	static const uint8_t value[1024 * 1024];
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	char text[128];
	int size = snprintf(text, sizeof(text),
	    "PUT /v1/kv/a HTTP/1.1\r\nHost: h\r\nContent-Length: %zu\r\n\r\n", sizeof(value));
	size_t sent = 0;

	assert_int_equal(connect(fd, (struct sockaddr *)&f->address, sizeof(f->address)), 0);
	assert_int_equal(send(fd, text, (size_t)size, MSG_NOSIGNAL), size);
	for (int i = 0; i < PATIENCE_TURNS && sent < sizeof(value); i++) {
		ssize_t n = send(fd, value + sent, sizeof(value) - sent, MSG_NOSIGNAL | MSG_DONTWAIT);

		sent += n > 0 ? (size_t)n : 0;
		turn(f);
	}
	assert_int_equal(sent, sizeof(value));
	return fd;
}

static void too_much_that_waits_for_the_consensus_worker_is_refused_without_a_number(void **state)
{
	struct fixture *f = *state;
	const struct http *h = f->worker.role_state;
	int fds[WAITING_MOST];

	for (size_t i = 0; i < WAITING_MOST; i++)
		fds[i] = put_large(f);
	/* Otherwise the next one could overtake a body that is still in the kernel. */
	for (int i = 0; i < PATIENCE_TURNS && flights_kept(h->flights, REQUEST_WRITE) < WAITING_MOST << 20;
	    i++)
		turn(f);
	expect(f, put_large(f), "503 Service Unavailable", "the limit is 33554432; repeat it later");
	for (size_t i = 0; i < WAITING_MOST; i++)
		close(fds[i]);
}

static void live_is_said_without_the_consensus_worker(void **state)
{
	struct fixture *f = *state;

	expect(f, ask(f, "GET /livez"), "200 OK", "live");
}

static void a_write_is_handed_over_once_and_a_read_again(void **state)
{
	struct fixture *f = *state;
	int put, get;

	start_consensus(f);
	put = ask(f, "PUT /v1/kv/a");
	expect_seen(f, "WRITE ");
	get = ask(f, "GET /v1/kv/a");
	expect_seen(f, "WRITE READ ");
	kill_consensus(f);
	expect(f, put, "503 Service Unavailable", "Holdfast-Applied: unknown");
	start_consensus(f);
	expect_seen(f, "WRITE READ READ ");
	/* A late answer to the write is ignored. */
	answer_put(f, f->ids[0]);
	ipc_send_answer(f->consensus, &(struct ipc_answer){ .id = f->ids[2], .error = ERR_NO_LEADER });
	expect(f, get, "503 Service Unavailable", "\"code\":\"no_leader\"");
}

static void what_comes_while_the_consensus_worker_ends_waits_for_its_successor(void **state)
{
	struct fixture *f = *state;
	int first, second;

	start_consensus(f);
	first = ask(f, "PUT /v1/kv/a");
	expect_seen(f, "WRITE ");
	ipc_send_pause(f->consensus, &(struct ipc_pause){});
	expect_seen(f, "WRITE PAUSED ");
	second = ask(f, "PUT /v1/kv/b");
	answer_put(f, f->ids[0]);
	expect(f, first, "201 Created", "{\"revision\":7}");
	kill_consensus(f);
	start_consensus(f);
	expect_seen(f, "WRITE PAUSED WRITE ");
	answer_put(f, f->ids[1]);
	expect(f, second, "201 Created", "{\"revision\":7}");
}

static void an_answer_to_a_flight_that_was_not_sent_is_ignored(void **state)
{
	struct fixture *f = *state;
	const struct http *h = f->worker.role_state;
	const struct flight *waiting;
	size_t at = 0;
	int fd;

	start_consensus(f);
	for (int i = 0; i < PATIENCE_TURNS && !h->here; i++)
		turn(f);
	ipc_send_pause(f->consensus, &(struct ipc_pause){});
	expect_seen(f, "PAUSED ");
	fd = ask(f, "PUT /v1/kv/a");
	for (int i = 0; i < PATIENCE_TURNS && flights_count(h->flights) == 0; i++)
		turn(f);
	assert_non_null(waiting = flights_next(h->flights, &at));
	answer_put(f, waiting->id);
	for (int i = 0; i < PATIENCE_TURNS && h->received == 0; i++)
		turn(f);
	assert_int_not_equal(h->received, 0);
	assert_int_equal(waiting->stage, FLIGHT_READY);
	kill_consensus(f);
	start_consensus(f);
	expect_seen(f, "PAUSED WRITE ");
	answer_put(f, f->ids[0]);
	expect(f, fd, "201 Created", "{\"revision\":7}");
}

static void silence_ends_in_unknown(void **state)
{
	struct fixture *f = *state;
	int fd;

	/* A first request waits until the two are connected. The second one has only 10 ms. */
	start_consensus(f);
	fd = ask(f, "PUT /v1/kv/a");
	expect_seen(f, "WRITE ");
	answer_put(f, f->ids[0]);
	expect(f, fd, "201 Created", "{\"revision\":7}");
	fd = ask(f, "PUT /v1/kv/a?timeout=10ms");
	expect_seen(f, "WRITE WRITE ");
	expect_seen(f, "WRITE WRITE CANCEL ");
	expect(f, fd, "504 Gateway Timeout", "Holdfast-Applied: unknown");
	answer_put(f, f->ids[1]);
	for (int i = 0; i < 5; i++)
		turn(f);
}

static void a_client_that_leaves_cancels_its_request(void **state)
{
	struct fixture *f = *state;
	int fd;

	start_consensus(f);
	fd = ask(f, "PUT /v1/kv/a");
	expect_seen(f, "WRITE ");
	reset(fd);
	expect_seen(f, "WRITE CANCEL ");
}

static void a_stop_waits_for_what_is_under_way(void **state)
{
	struct fixture *f = *state;
	int fd;

	start_consensus(f);
	fd = ask(f, "PUT /v1/kv/a");
	expect_seen(f, "WRITE ");
	http_role.stop(&f->worker, span_ms(0));
	turn(f);
	assert_false(exited);
	answer_put(f, f->ids[0]);
	expect(f, fd, "Connection: close", "{\"revision\":7}");
	for (int i = 0; i < PATIENCE_TURNS && !exited; i++)
		turn(f);
	assert_true(exited);
}

int main(void)
{
#define CASE(name) cmocka_unit_test_setup_teardown(name, open_fixture, close_fixture)
	const struct CMUnitTest tests[] = {
		CASE(a_request_is_handed_over_and_answered),
		CASE(what_a_client_has_not_taken_is_told_until_it_has),
		CASE(an_answer_without_room_is_read_again_and_stays_counted_until_it_is_taken),
		CASE(the_revision_of_a_list_is_given_up_with_the_last_call),
		CASE(a_request_waits_for_the_consensus_worker),
		CASE(a_request_for_the_leader_is_sent_there),
		CASE(but_no_longer_than_its_time),
		CASE(too_much_that_waits_for_the_consensus_worker_is_refused_without_a_number),
		CASE(live_is_said_without_the_consensus_worker),
		CASE(a_write_is_handed_over_once_and_a_read_again),
		CASE(what_comes_while_the_consensus_worker_ends_waits_for_its_successor),
		CASE(an_answer_to_a_flight_that_was_not_sent_is_ignored),
		CASE(silence_ends_in_unknown),
		CASE(a_client_that_leaves_cancels_its_request),
		CASE(a_stop_waits_for_what_is_under_way),
	};

	return cmocka_run_group_tests_name("http_role", tests, NULL, NULL);
}
