#include <setjmp.h>
#include <stdarg.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "tests/common/http_role.h"
#include "worker/http_worker/role.h"

/* The life of a watch in the HTTP worker. tests/http/native_watch.txt has its texts. */

#define BUFFER (256 * 1024)
#define LAST_CHUNK "\r\n0\r\n\r\n"
#define CHANGE_END "\"version\":1}\n\n\r\n"

static struct buf heard;

static void give_piece(struct fixture *f, struct kv_events piece)
{
	struct buf encoded = { 0 };

	kv_events_put(&encoded, &piece);
	ipc_send_answer(f->consensus,
	    &(struct ipc_answer){
		.id = f->ids[f->count - 1], .more = 1, .revision = 9, .result = buf_bytes(&encoded) });
	buf_free(&encoded);
}

/* An event of revision 6. */
static void give_event(struct fixture *f, uint32_t number, bool last, size_t size)
{
	static const uint8_t zeros[KV_VALUE_BYTES_MAX];
	struct buf event = { 0 };

	kv_event_put(&event, &(struct kv_event){ .number = number });
	kv_record_put(
	    &event, &(struct kv_record){ .modify = 6, .version = 1, .value = bytes_of(zeros, size) });
	give_piece(f, (struct kv_events){ last ? 6 : 5, last ? 0 : number, buf_bytes(&event) });
	buf_free(&event);
}

static int ask_watch(struct fixture *f, const char *line)
{
	int fd = ask(f, line);

	buf_clear(&heard);
	start_consensus(f);
	expect_seen(f, "WATCH ");
	return fd;
}

/* At revision 5. */
static int open_watch(struct fixture *f, const char *line)
{
	int fd = ask_watch(f, line);

	give_piece(f, (struct kv_events){ .revision = 5 });
	expect_credit(f, BUFFER);
	return fd;
}

static void expect_text(const char *text)
{
	if (strstr(buf_text(&heard), text) == NULL)
		fail_msg("%s is not in %s", text, buf_text(&heard));
}

static void the_pieces_of_a_turn_are_one_chunk_and_leaving_is_normal(void **state)
{
	struct fixture *f = *state;
	int fd = open_watch(f, "GET /v1/watch");

	give_event(f, 1, false, 0);
	give_event(f, 2, true, 0);
	expect_heard(f, fd, &heard, CHANGE_END, false);
	expect_text("}\n\nevent: put\nid: 6\n");
	assert_int_equal(f->worker.metrics->http_requests_in_flight[0].value, 0);
	assert_int_equal(flights_kept(((struct http *)f->worker.role_state)->flights, REQUEST_READ), 0);
	close(fd);
	expect_seen(f, "WATCH CANCEL ");
	assert_int_equal(f->worker.metrics->http_broken_streams_total[0].value, 0);
}

static void a_client_that_shuts_its_side_in_the_turn_of_the_first_piece_gets_the_head(void **state)
{
	struct fixture *f = *state;
	int fd = ask_watch(f, "GET /v1/watch");

	give_piece(f, (struct kv_events){ .revision = 5 });
	ipc_flush(f->consensus);
	shutdown(fd, SHUT_WR);
	expect_heard(f, fd, &heard, "", true);
	expect_text("HTTP/1.1 200 OK");
	close(fd);
}

static void a_new_consensus_worker_continues_inside_a_revision(void **state)
{
	struct fixture *f = *state;
	int fd = open_watch(f, "GET /v1/watch?only=put");

	give_event(f, 1, false, 0);
	expect_heard(f, fd, &heard, CHANGE_END, false);
	kill_consensus(f);
	start_consensus(f);
	expect_seen(f, "WATCH WATCH ");
	assert_int_equal(f->watch.revision, 5);
	assert_int_equal(f->watch.part, 1);
	assert_int_equal(f->watch.flags, WATCH_PUTS | WATCH_RESUMED);
	give_piece(f, (struct kv_events){ .revision = 5, .part = 1 });
	expect_credit(f, 2 * BUFFER);
	buf_clear(&heard);
	give_event(f, 2, true, 0);
	expect_heard(f, fd, &heard, CHANGE_END, false);
	assert_ptr_equal(strstr(buf_text(&heard), "\nevent: put\nid: 6\n"), strchr(buf_text(&heard), '\n'));
	close(fd);
}

static void a_new_consensus_worker_of_another_cluster_ends_it(void **state)
{
	struct fixture *f = *state;
	int fd = open_watch(f, "GET /v1/watch");

	ipc_send_cluster(f->consensus, &(struct ipc_cluster){ .cluster = 7 });
	give_event(f, 1, true, 0);
	expect_heard(f, fd, &heard, CHANGE_END, false);
	kill_consensus(f);
	start_consensus(f);
	expect_seen(f, "WATCH WATCH ");
	assert_int_equal(f->cluster, 7);
	ipc_send_answer(f->consensus, &(struct ipc_answer){ .id = f->ids[1], .error = ERR_OTHER_CLUSTER });
	expect_heard(f, fd, &heard, LAST_CHUNK, false);
	expect_text("event: compacted\n");
	expect_text("\"code\":\"other_cluster\"");
	close(fd);
}

static void without_a_consensus_worker_it_ends_cleanly(void **state)
{
	struct fixture *f = *state;
	int fd = open_watch(f, "GET /v1/watch");

	set_option(f, "limits", "request", "50ms");
	kill_consensus(f);
	expect_heard(f, fd, &heard, LAST_CHUNK, false);
	expect_text("retry: 1000\nevent: starting\nid: 5\n");
	close(fd);
}

static void head_opens_no_watch(void **state)
{
	struct fixture *f = *state;
	int fd = ask_watch(f, "HEAD /v1/watch");

	give_piece(f, (struct kv_events){ .revision = 5 });
	expect(f, fd, "200 OK", "text/event-stream");
	expect_seen(f, "WATCH CANCEL ");
}

static void a_waiting_poll_fails_with_a_status(void **state)
{
	struct fixture *f = *state;
	int fd = open_watch(f, "GET /v1/watch?wait=10m");

	ipc_send_answer(
	    f->consensus, &(struct ipc_answer){ .id = f->ids[0], .error = ERR_COMPACTED, .floor = 8 });
	expect(f, fd, "410 Gone", "\"oldest\":8");
}

static void a_poll_that_fails_inside_a_revision_has_no_end(void **state)
{
	struct fixture *f = *state;
	int fd = open_watch(f, "GET /v1/watch?wait=10m");

	give_event(f, 1, false, 0);
	expect_heard(f, fd, &heard, "\"version\":1}\r\n", false);
	ipc_send_answer(f->consensus, &(struct ipc_answer){ .id = f->ids[0], .error = ERR_NO_LEADER });
	expect_heard(f, fd, &heard, "\"version\":1}\r\n", true);
	close(fd);
}

static void a_stop_lets_a_poll_finish_its_revision(void **state)
{
	struct fixture *f = *state;
	int fd = open_watch(f, "GET /v1/watch?wait=10m");

	give_event(f, 1, false, 0);
	expect_heard(f, fd, &heard, "\"version\":1}\r\n", false);
	http_role.stop(&f->worker, span_ms(0));
	give_event(f, 2, true, 0);
	expect_heard(f, fd, &heard, "}]}\n" LAST_CHUNK, true);
	close(fd);
}

static void a_watch_that_opens_during_a_stop_gets_its_position(void **state)
{
	struct fixture *f = *state;
	int fd = ask_watch(f, "GET /v1/watch");

	http_role.stop(&f->worker, span_ms(LIMIT_MS));
	give_piece(f, (struct kv_events){ .revision = 5 });
	expect(f, fd, "Connection: close", "retry: 50\nevent: reconnect\nid: 5\n");
}

static void a_stalled_watcher_gets_no_credit_and_holds_up_neither_reads_nor_a_stop(void **state)
{
	struct fixture *f = *state;
	int other = ask(f, "GET /livez"), fd = open_watch(f, "GET /v1/watch");
	struct http *h = f->worker.role_state;

	/* As JSON that is 9 MiB, more than the kernel takes. */
	give_event(f, 1, true, KV_VALUE_BYTES_MAX);
	for (int i = 0; i < PATIENCE_TURNS && f->holds.received == 0; i++)
		turn(f);
	assert_true(f->holds.received > KV_VALUE_BYTES_MAX);
	assert_int_equal(f->holds.unsent, 0);
	assert_int_equal(f->credit, BUFFER);
	http_role.stop(&f->worker, span_ms(LIMIT_MS));
	assert_int_equal(server_connections(h->server), 1);
	close(other);
	close(fd);
}

#define CREATION "{\"create_request\":{\"key\":\"YQ==\"}}"

/* Asks for four of etcd's watches at once, on a node at revision 7, and answers three. */
static int open_series(struct fixture *f)
{
	static const char *const seen[] = { "WATCH ", "WATCH WATCH ", "WATCH WATCH WATCH " };
	int fd = ask_with_body(f, "POST /v3/watch", CREATION CREATION CREATION CREATION);

	buf_clear(&heard);
	*metric_board_watch_revision(f->worker.board) = 7;
	start_consensus(f);
	for (size_t i = 0; i < countof(seen); i++) {
		expect_seen(f, seen[i]);
		assert_int_equal(f->begun_at, 0);
		give_piece(f, (struct kv_events){ .revision = 5 });
	}
	expect_seen(f, "WATCH WATCH WATCH WATCH ");
	return fd;
}

static void a_watch_of_a_series_begins_here_and_goes_on_with_a_new_consensus_worker(void **state)
{
	struct fixture *f = *state;
	int fd = open_series(f);

	assert_int_equal(f->begun_at, 7);
	/* A rate limit that a reload has just brought must not cancel it. */
	assert_true(f->again);
	kill_consensus(f);
	start_consensus(f);
	expect_seen(f, "WATCH WATCH WATCH WATCH WATCH WATCH WATCH WATCH ");
	assert_true(f->begun_at == 0 && f->watch.revision == 7 && (f->watch.flags & WATCH_RESUMED) != 0);
	close(fd);
}

static void under_a_rate_limit_no_watch_begins_here(void **state)
{
	struct fixture *f = *state;

	set_option(f, "limits", "principal_requests", "1000");
	close(open_series(f));
	assert_int_equal(f->begun_at, 0);
}

int main(void)
{
#define CASE(name) cmocka_unit_test_setup_teardown(name, open_fixture, close_fixture)
	const struct CMUnitTest tests[] = {
		CASE(the_pieces_of_a_turn_are_one_chunk_and_leaving_is_normal),
		CASE(a_client_that_shuts_its_side_in_the_turn_of_the_first_piece_gets_the_head),
		CASE(a_new_consensus_worker_continues_inside_a_revision),
		CASE(a_new_consensus_worker_of_another_cluster_ends_it),
		CASE(without_a_consensus_worker_it_ends_cleanly),
		CASE(head_opens_no_watch),
		CASE(a_watch_of_a_series_begins_here_and_goes_on_with_a_new_consensus_worker),
		CASE(under_a_rate_limit_no_watch_begins_here),
		CASE(a_waiting_poll_fails_with_a_status),
		CASE(a_poll_that_fails_inside_a_revision_has_no_end),
		CASE(a_stop_lets_a_poll_finish_its_revision),
		CASE(a_watch_that_opens_during_a_stop_gets_its_position),
		CASE(a_stalled_watcher_gets_no_credit_and_holds_up_neither_reads_nor_a_stop),
	};

	return cmocka_run_group_tests_name("http_watch", tests, NULL, NULL);
}
