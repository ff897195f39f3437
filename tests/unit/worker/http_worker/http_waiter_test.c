#include <setjmp.h>
#include <stdarg.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "tests/common/http_role.h"
#include "worker/http/http2/http2.h"
#include "worker/http_worker/role.h"

/* How an HTTP worker treats clients that wait for long: for a lock, or with a deadline of gRPC. */

#define HOUR_MS 3600000
#define LONG_WAIT "{\"ttl\":\"5s\",\"wait\":\"1h\"}"

static int ask_lock(struct fixture *f, const char *body)
{
	int fd = ask_with_body(f, "POST /v1/locks/l", body);

	start_consensus(f);
	expect_seen(f, "LOCK ");
	return fd;
}

static void replace_consensus(struct fixture *f)
{
	kill_consensus(f);
	for (int i = 0; i < 20; i++)
		turn(f);
	start_consensus(f);
	expect_seen(f, "LOCK LOCK ");
}

static void refuse_last(struct fixture *f)
{
	ipc_send_answer(f->consensus,
	    &(struct ipc_answer){ .id = f->ids[f->count - 1], .error = ERR_BUSY, .applied = APPLIED_NO });
}

static void the_first_worker_knows_that_nothing_was_applied(void **state)
{
	struct fixture *f = *state;
	int fd = ask_lock(f, LONG_WAIT);

	refuse_last(f);
	expect(f, fd, "503", "Holdfast-Applied: no");
}

static void the_next_worker_gets_the_rest_of_the_wait_and_cannot_know(void **state)
{
	struct fixture *f = *state;
	int fd = ask_lock(f, LONG_WAIT);

	replace_consensus(f);
	assert_in_range(f->wait_ms, HOUR_MS - LIMIT_MS, HOUR_MS - 20);
	assert_int_equal(f->time_ms, LIMIT_MS);
	refuse_last(f);
	expect(f, fd, "503", "Holdfast-Applied: unknown");
}

/* Without a wait the next worker would not withdraw the waiter. */
static void a_wait_that_is_over_is_still_a_wait(void **state)
{
	struct fixture *f = *state;
	int fd = ask_lock(f, "{\"lease\":\"7\",\"wait\":\"5ms\"}");

	replace_consensus(f);
	assert_int_equal(f->wait_ms, 1);
	assert_in_range(f->time_ms, 1, LIMIT_MS - 15);
	close(fd);
}

static void a_waiter_takes_no_room_from_reads_and_leaves_by_a_plain_close(void **state)
{
	struct fixture *f = *state;
	const struct http *h = f->worker.role_state;
	int fd = ask_lock(f, LONG_WAIT);

	assert_int_equal(flights_kept(h->flights, REQUEST_READ), 0);
	close(fd);
	expect_seen(f, "LOCK CANCEL ");
	assert_int_equal(flights_kept(h->flights, REQUEST_LOCK), 0);
}

static void expect_refused_here(struct fixture *f, int fd)
{
	size_t count = f->count;
	char byte;

	for (int i = 0; i < PATIENCE_TURNS && recv(fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT) <= 0; i++) {
		turn(f);
		assert_int_equal(f->count, count);
	}
	expect(f, fd, "503", "Retry-After");
}

static void waiters_and_watches_leave_the_last_flights_to_other_requests(void **state)
{
	struct fixture *f = *state;
	struct http *h = f->worker.role_state;
	int waiter, reader;

	flights_free(h->flights);
	h->flights = flights_new(server_accounts(h->server), HTTP_FLIGHTS_SPARE + 1);
	waiter = ask_lock(f, LONG_WAIT);
	expect_refused_here(f, ask_with_body(f, "POST /v1/locks/l", LONG_WAIT));
	expect_refused_here(f, ask(f, "GET /v1/watch?key=k"));
	reader = ask(f, "GET /v1/kv/k");
	expect_seen(f, "LOCK READ ");
	close(reader);
	close(waiter);
}

static void a_draining_worker_sends_old_and_new_waiters_away(void **state)
{
	struct fixture *f = *state;
	int late = ask(f, "GET /livez"), fd = ask_lock(f, LONG_WAIT);
	struct buf heard = { 0 };

	expect_heard(f, late, &heard, "live\n", false);
	http_role.stop(&f->worker, span_ms(LIMIT_MS));
	expect(f, fd, "503", "Holdfast-Applied: unknown");
	expect_seen(f, "LOCK CANCEL ");
	ask_again(late, "POST /v1/locks/l", LONG_WAIT);
	expect(f, late, "Connection: close", "Holdfast-Applied: no");
	buf_free(&heard);
}

/* The consensus worker says that the key "n/b" was put at revision 2, and is the first of its queue. */
static void answer_join(struct fixture *f)
{
	struct buf record = { 0 }, steps = { 0 }, result = { 0 };

	kv_record_put(
	    &record, &(struct kv_record){ .key = bytes_text("n/b"), .create = 2, .modify = 2, .version = 1 });
	for (int i = 0; i < 3; i++)
		kv_step_result_put(&steps, &(struct kv_step_result){ .records = buf_bytes(&record) });
	kv_result_put(&result, &(struct kv_result){ .revision = 2, .steps = buf_bytes(&steps) });
	ipc_send_answer(f->consensus, &(struct ipc_answer){ .id = f->ids[0], .result = buf_bytes(&result) });
	buf_free(&record);
	buf_free(&steps);
	buf_free(&result);
}

static void a_stop_waits_for_the_withdrawal_of_a_client_that_is_gone(void **state)
{
	struct fixture *f = *state;
	const struct http *h = f->worker.role_state;
	int fd = ask_with_body(f, "POST /v3/lock/lock", "{\"name\":\"bg==\",\"lease\":11}");

	start_consensus(f);
	expect_seen(f, "WRITE ");
	close(fd);
	for (int i = 0; i < PATIENCE_TURNS && server_connections(h->server) > 0; i++)
		turn(f);
	http_role.stop(&f->worker, span_ms(0));
	answer_join(f);
	expect_seen(f, "WRITE WRITE ");
	assert_false(exited);
	ipc_send_answer(f->consensus, &(struct ipc_answer){ .id = f->ids[1], .error = ERR_FORBIDDEN });
	for (int i = 0; i < PATIENCE_TURNS / 2 && !exited; i++)
		turn(f);
	assert_true(exited && h->calls.detached == 0);
}

/* Puts the key k over HTTP/2, with this grpc-timeout. */
static int put_by_grpc(struct fixture *f, const char *timeout)
{
	static const char settings[] = "\0\0\0\4\0\0\0\0\0", data[] = "\0\0\10\0\1\0\0\0\1\0\0\0\0\3\n\1k";
	const char *const fields[][2] = { { ":method", "POST" }, { ":scheme", "http" },
		{ ":path", "/etcdserverpb.KV/Put" }, { ":authority", "h" },
		{ "content-type", "application/grpc" }, { "grpc-timeout", timeout } };
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	struct buf head = { 0 }, all = { 0 };

	for (size_t i = 0; i < countof(fields); i++)
		buf_printf(&head, "%c%c%s%c%s", 0, (int)strlen(fields[i][0]), fields[i][0],
		    (int)strlen(fields[i][1]), fields[i][1]);
	buf_append_text(&all, HTTP2_PREFACE);
	buf_append(&all, bytes_of(settings, sizeof(settings) - 1));
	buf_append(&all, bytes_of((uint8_t[]){ 0, 0, (uint8_t)head.size, 1, 4, 0, 0, 0, 1 }, 9));
	buf_append(&all, buf_bytes(&head));
	buf_append(&all, bytes_of(data, sizeof(data) - 1));
	assert_int_equal(connect(fd, (struct sockaddr *)&f->address, sizeof(f->address)), 0);
	assert_int_equal(send(fd, all.data, all.size, MSG_NOSIGNAL), all.size);
	buf_free(&head);
	buf_free(&all);
	return fd;
}

static void a_long_deadline_of_grpc_becomes_overtime_of_up_to_a_minute(void **state)
{
	struct fixture *f = *state;
	int waiter = ask_lock(f, LONG_WAIT), patient, plain;

	set_option(f, "limits", "request", "10ms");
	patient = put_by_grpc(f, "1H");
	expect_seen(f, "LOCK WRITE ");
	assert_true(f->time_ms <= 10 && f->overtime_ms == 60000 - 10);
	/* The later request is given up, so the earlier one has had its regular time too. */
	plain = ask(f, "GET /v1/kv/k");
	expect_seen(f, "LOCK WRITE READ CANCEL ");
	assert_int_equal(f->overtime_ms, 0);
	expect(f, plain, "504", "timeout");
	kill_consensus(f);
	close(patient);
	close(waiter);
}

int main(void)
{
#define CASE(name) cmocka_unit_test_setup_teardown(name, open_fixture, close_fixture)
	const struct CMUnitTest tests[] = {
		CASE(the_first_worker_knows_that_nothing_was_applied),
		CASE(the_next_worker_gets_the_rest_of_the_wait_and_cannot_know),
		CASE(a_wait_that_is_over_is_still_a_wait),
		CASE(a_waiter_takes_no_room_from_reads_and_leaves_by_a_plain_close),
		CASE(waiters_and_watches_leave_the_last_flights_to_other_requests),
		CASE(a_draining_worker_sends_old_and_new_waiters_away),
		CASE(a_stop_waits_for_the_withdrawal_of_a_client_that_is_gone),
		CASE(a_long_deadline_of_grpc_becomes_overtime_of_up_to_a_minute),
	};

	return cmocka_run_group_tests_name("http_waiter", tests, NULL, NULL);
}
