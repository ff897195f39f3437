#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/report/status.h"
#include "tests/common/http_role.h"
#include "worker/http_worker/role.h"

/* Answers that are streams: backups. */

static void begin_backup(struct fixture *f, uint64_t id)
{
	struct status_node node = { .cluster = 0x1234 };
	struct buf encoded = { 0 };

	status_node_put(&encoded, &node);
	ipc_send_cluster(f->consensus, &(struct ipc_cluster){ .cluster = node.cluster });
	ipc_send_answer(f->consensus,
	    &(struct ipc_answer){ .id = id, .more = 1, .revision = 7, .result = buf_bytes(&encoded) });
	buf_free(&encoded);
}

static void give_piece(struct fixture *f, uint64_t id, struct bytes piece, bool more)
{
	ipc_send_answer(
	    f->consensus, &(struct ipc_answer){ .id = id, .more = more, .revision = 7, .result = piece });
}

static void a_backup_comes_as_a_stream(void **state)
{
	struct fixture *f = *state;
	struct buf heard = { 0 };
	int fd;

	start_consensus(f);
	fd = ask(f, "GET /v1/backup");
	expect_seen(f, "BACKUP ");
	begin_backup(f, f->ids[0]);
	expect_heard(f, fd, &heard, "\r\n\r\n", false);
	assert_non_null(strstr(buf_text(&heard), "Transfer-Encoding: chunked\r\n"));
	assert_non_null(strstr(buf_text(&heard), "Holdfast-Revision: 7\r\n"));
	assert_non_null(strstr(buf_text(&heard), "Holdfast-Cluster: 0000000000001234\r\n"));
	expect_credit(f, FLIGHT_WINDOW_BYTES);
	give_piece(f, f->ids[0], bytes_text("one"), true);
	expect_heard(f, fd, &heard, "\r\n3\r\none", false);
	give_piece(f, f->ids[0], bytes_text("two"), false);
	expect_heard(f, fd, &heard, "\r\n3\r\ntwo\r\n0\r\n\r\n", false);
	assert_int_equal(f->worker.metrics->http_broken_streams_total[0].value, 0);
	buf_free(&heard);
	close(fd);
}

static void head_of_a_backup_reads_none(void **state)
{
	struct fixture *f = *state;
	int fd;

	start_consensus(f);
	fd = ask(f, "HEAD /v1/backup");
	expect_seen(f, "BACKUP ");
	begin_backup(f, f->ids[0]);
	expect(f, fd, "Transfer-Encoding: chunked\r\n", "Holdfast-Cluster: 0000000000001234\r\n");
	expect_seen(f, "BACKUP CANCEL ");
	assert_int_equal(f->credit, 0);
}

/* While the client reads nothing, the stream stops when the sockets and the window are full. */
static void credit_waits_for_the_client(void **state)
{
	struct fixture *f = *state;
	struct buf piece = { 0 }, heard = { 0 };
	uint64_t given = 0;
	int fd;

	start_consensus(f);
	memset(buf_extend(&piece, 65536), 'x', 65536);
	fd = ask(f, "GET /v1/backup");
	expect_seen(f, "BACKUP ");
	begin_backup(f, f->ids[0]);
	expect_credit(f, FLIGHT_WINDOW_BYTES);
	/* Use all credit until no more comes, because the sockets are full. */
	while (given < f->credit) {
		while (given < f->credit) {
			give_piece(f, f->ids[0], buf_bytes(&piece), true);
			given += piece.size;
		}
		for (int turns = 0; turns < 50 && given == f->credit; turns++)
			turn(f);
	}
	assert_int_equal(given, f->credit);
	/* The client reads everything, which leads to new credit. */
	for (int i = 0; i < PATIENCE_TURNS && heard.size < given; i++) {
		ssize_t n = recv(fd, buf_reserve(&heard, 65536), 65536, MSG_DONTWAIT);

		heard.size += n > 0 ? (size_t)n : 0;
		turn(f);
	}
	/* The last quarter of the window may be missing, because credit is not given in small amounts. */
	for (int i = 0; i < PATIENCE_TURNS && f->credit < given + FLIGHT_WINDOW_BYTES / 4 * 3; i++)
		turn(f);
	assert_in_range(f->credit, given + FLIGHT_WINDOW_BYTES / 4 * 3, given + FLIGHT_WINDOW_BYTES);
	buf_free(&piece);
	buf_free(&heard);
	reset(fd);
	expect_seen(f, "BACKUP CANCEL ");
}

static void a_backup_whose_consensus_worker_dies_has_no_end(void **state)
{
	struct fixture *f = *state;
	struct buf heard = { 0 };
	int fd;

	start_consensus(f);
	fd = ask(f, "GET /v1/backup");
	expect_seen(f, "BACKUP ");
	begin_backup(f, f->ids[0]);
	give_piece(f, f->ids[0], bytes_text("one"), true);
	expect_heard(f, fd, &heard, "3\r\none", false);
	kill_consensus(f);
	expect_heard(f, fd, &heard, "3\r\none", true);
	assert_int_equal(f->worker.metrics->http_broken_streams_total[0].value, 1);
	buf_free(&heard);
	close(fd);
}

static void one_that_has_not_begun_is_asked_for_again(void **state)
{
	struct fixture *f = *state;
	int fd;

	start_consensus(f);
	fd = ask(f, "GET /v1/backup");
	expect_seen(f, "BACKUP ");
	kill_consensus(f);
	start_consensus(f);
	expect_seen(f, "BACKUP BACKUP ");
	ipc_send_answer(f->consensus,
	    &(struct ipc_answer){ .id = f->ids[1], .error = ERR_BUSY, .text = bytes_text("one at a time") });
	expect(f, fd, "503 Service Unavailable", "{\"error\":\"one at a time\",\"code\":\"busy\"}");
}

static void a_backup_that_fails_has_no_end(void **state)
{
	struct fixture *f = *state;
	struct buf heard = { 0 };
	int fd;

	start_consensus(f);
	fd = ask(f, "GET /v1/backup");
	expect_seen(f, "BACKUP ");
	begin_backup(f, f->ids[0]);
	give_piece(f, f->ids[0], bytes_text("one"), true);
	ipc_send_answer(f->consensus, &(struct ipc_answer){ .id = f->ids[0], .error = ERR_BUSY });
	expect_heard(f, fd, &heard, "3\r\none", true);
	buf_free(&heard);
	close(fd);
}

static void a_client_that_leaves_its_backup_cancels_it(void **state)
{
	struct fixture *f = *state;
	int fd;

	start_consensus(f);
	fd = ask(f, "GET /v1/backup");
	expect_seen(f, "BACKUP ");
	begin_backup(f, f->ids[0]);
	expect_credit(f, FLIGHT_WINDOW_BYTES);
	close(fd);
	expect_seen(f, "BACKUP CANCEL ");
	/* A piece that was sent before the CANCEL arrived is ignored. */
	give_piece(f, f->ids[0], bytes_text("one"), true);
	for (int i = 0; i < 5; i++)
		turn(f);
}

static void a_stream_of_which_nothing_comes_ends(void **state)
{
	struct fixture *f = *state;
	struct buf heard = { 0 };
	int fd;

	start_consensus(f);
	fd = ask(f, "GET /v1/backup");
	expect_seen(f, "BACKUP ");
	set_option(f, "limits", "request", "50ms");
	begin_backup(f, f->ids[0]);
	expect_heard(f, fd, &heard, "\r\n\r\n", true);
	expect_seen(f, "BACKUP CANCEL ");
	buf_free(&heard);
	close(fd);
}

static void many_streams_have_each_its_own_credit(void **state)
{
	struct fixture *f = *state;
	struct buf heard[4] = { 0 };
	int fds[4];

	start_consensus(f);
	for (size_t i = 0; i < 4; i++) {
		fds[i] = ask(f, "GET /v1/backup");
		for (int n = 0; n < PATIENCE_TURNS && f->count == i; n++)
			turn(f);
		begin_backup(f, f->ids[i]);
		expect_credit(f, (i + 1) * FLIGHT_WINDOW_BYTES);
	}
	assert_int_equal(f->worker.metrics->http_streams[0].value, 4);
	for (size_t i = 4; i-- > 0;) {
		give_piece(f, f->ids[i], bytes_text("one"), true);
		expect_heard(f, fds[i], &heard[i], "one", false);
		buf_free(&heard[i]);
		close(fds[i]);
	}
}

int main(void)
{
#define CASE(name) cmocka_unit_test_setup_teardown(name, open_fixture, close_fixture)
	const struct CMUnitTest tests[] = {
		CASE(a_backup_comes_as_a_stream),
		CASE(head_of_a_backup_reads_none),
		CASE(credit_waits_for_the_client),
		CASE(a_backup_whose_consensus_worker_dies_has_no_end),
		CASE(one_that_has_not_begun_is_asked_for_again),
		CASE(a_backup_that_fails_has_no_end),
		CASE(a_client_that_leaves_its_backup_cancels_it),
		CASE(a_stream_of_which_nothing_comes_ends),
		CASE(many_streams_have_each_its_own_credit),
	};

	return cmocka_run_group_tests_name("http_streams", tests, NULL, NULL);
}
