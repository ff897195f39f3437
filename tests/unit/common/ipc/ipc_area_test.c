#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/ipc/ipc_area.h"
#include "tests/common/loop_wait.h"

#define THIRD (IPC_AREA_BYTES / 3 - 64)

static struct loop *loop;
static struct ipc *consensus, *http;
static unsigned here, gone, answers, requests;
static uint64_t sent;
static char folder[64], path[128];

static void on_here(void *arg, uint64_t generation)
{
	(void)arg, (void)generation;
	here++;
}

static void on_gone(void *arg)
{
	(void)arg;
	gone++;
}

static void on_request(void *arg, const struct ipc_request *m)
{
	(void)arg, (void)m;
	requests++;
}

/* All bytes of a result are its id, and `revision` is its size. */
static void on_answer(void *arg, const struct ipc_answer *m)
{
	(void)arg;
	assert_int_equal(m->id, ++answers);
	assert_int_equal(m->result.size, m->revision);
	assert_int_equal(m->result.data[0], (uint8_t)m->id);
	assert_int_equal(memcmp(m->result.data, m->result.data + 1, m->result.size - 1), 0);
}

static const struct ipc_handlers handlers = {
	.request = on_request, .answer = on_answer, .here = on_here, .gone = on_gone
};

/* Returns whether the result has stayed out of the socket. */
static bool send_from(uint8_t *data, size_t size)
{
	const size_t before = ipc_waiting(consensus);

	memset(data, (uint8_t)++sent, size);
	ipc_send_any_answer(
	    consensus, &(struct ipc_answer){ .id = sent, .revision = size, .result = bytes_of(data, size) });
	return ipc_waiting(consensus) - before < size;
}

static bool send_result(size_t size)
{
	static uint8_t room[IPC_AREA_BYTES + 1];

	return send_from(room, size);
}

/* The request follows all acknowledgements. */
static void settle(void)
{
	loop_wait_for(loop, &answers, (unsigned)sent);
	ipc_send_request(http, &(struct ipc_request){ 0 });
	loop_wait_for(loop, &requests, requests + 1);
}

static void begin_session(void)
{
	assert_int_equal(ipc_dial(&http, loop, path, 2, &handlers, NULL), ERR_OK);
	loop_wait_for(loop, &here, here + 2);
	assert_false(send_result(10000));
	settle();
}

static void results_that_find_no_room_keep_their_order(void **state)
{
	(void)state;
	for (int round = 0; round < 3; round++) {
		assert_false(send_result(IPC_AREA_BYTES + 1));
		assert_true(send_result(THIRD));
		assert_false(send_result(1000));
		assert_true(send_result(THIRD - 1));
		assert_false(send_result(THIRD + 1000));
		assert_true(send_result(THIRD));
		settle();
	}
	assert_true(send_result(IPC_AREA_BYTES));
	settle();
}

static void a_block_is_free_when_neither_side_needs_it(void **state)
{
	struct ipc_loan *loan = ipc_lend(consensus, 2 * THIRD);

	(void)state;
	assert_true(send_from(loan->data, 2 * THIRD));
	settle();
	assert_null(ipc_lend(consensus, 2 * THIRD));
	assert_true(send_from(loan->data, 2 * THIRD));
	loan->end(loan);
	assert_false(send_result(2 * THIRD));
	settle();
	assert_true(send_result(2 * THIRD));
	settle();
}

static void a_loan_outlives_its_session(void **state)
{
	struct ipc_loan *loan = ipc_lend(consensus, THIRD);

	(void)state;
	ipc_close(http);
	loop_wait_for(loop, &gone, 1);
	assert_null(ipc_lend(consensus, THIRD));
	begin_session();
	assert_true(send_result(IPC_AREA_BYTES));
	assert_false(send_from(loan->data, THIRD));
	loan->end(loan);
	settle();
}

static void a_result_outlives_its_sender(void **state)
{
	(void)state;
	assert_true(send_result(THIRD));
	ipc_flush(consensus);
	ipc_close(consensus);
	consensus = NULL;
	loop_wait_for(loop, &answers, (unsigned)sent);
}

static void a_result_beyond_the_area_ends_the_session(void **state)
{
	struct buf head = { 0 };

	(void)state;
	ipc_answer_put(&head, &(struct ipc_answer){ 0 });
	ipc_send_area_answer(consensus, &(struct ipc_area_answer){ IPC_AREA_BYTES - 1, 2, buf_bytes(&head) });
	loop_wait_for(loop, &gone, 2);
	buf_free(&head);
}

static void only_what_was_acknowledged_is_reused_or_trimmed(void **state)
{
	struct ipc_area_offer offer;
	struct ipc_area *a = ipc_area_new(&offer);
	struct bytes mapped = ipc_area_map(&offer);
	uint32_t first, second, third;

	(void)state;
	offer.inode++;
	assert_int_equal(ipc_area_map(&offer).size, 0);
	offer.inode--;
	assert_true(ipc_area_place(a, bytes_text("a"), &first));
	assert_true(ipc_area_place(a, bytes_text("b"), &second));
	assert_false(ipc_area_acknowledge(a, 3));
	assert_true(ipc_area_acknowledge(a, 1));
	for (int i = 0; i < 2; i++)
		assert_false(ipc_area_trim(a));
	assert_true(ipc_area_place(a, bytes_of((uint8_t[100]){ 0 }, 100), &third));
	assert_int_equal(mapped.data[second], 'b');
	assert_true(ipc_area_acknowledge(a, 3));
	assert_false(ipc_area_trim(a));
	assert_true(ipc_area_trim(a));
	assert_int_equal(mapped.data[second], 0);
	/* The acknowledgement has ended the offer. */
	assert_int_equal(ipc_area_map(&offer).size, 0);
	ipc_area_unmap(&mapped);
	ipc_area_close(a);
}

static int begin(void **state)
{
	(void)state;
	sent = here = gone = answers = requests = 0;
	loop = loop_wait_new();
	snprintf(folder, sizeof(folder), "/tmp/holdfast-area-XXXXXX");
	assert_non_null(mkdtemp(folder));
	snprintf(path, sizeof(path), "%s/http-0.sock", folder);
	assert_int_equal(ipc_listen(&consensus, loop, path, 1, &handlers, NULL), ERR_OK);
	begin_session();
	return 0;
}

static int end(void **state)
{
	(void)state;
	ipc_close(http);
	ipc_close(consensus);
	loop_free(loop);
	unlink(path);
	return rmdir(folder);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(results_that_find_no_room_keep_their_order, begin, end),
		cmocka_unit_test_setup_teardown(a_block_is_free_when_neither_side_needs_it, begin, end),
		cmocka_unit_test_setup_teardown(a_loan_outlives_its_session, begin, end),
		cmocka_unit_test_setup_teardown(a_result_outlives_its_sender, begin, end),
		cmocka_unit_test_setup_teardown(a_result_beyond_the_area_ends_the_session, begin, end),
		cmocka_unit_test(only_what_was_acknowledged_is_reused_or_trimmed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
