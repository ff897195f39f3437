#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "worker/http/inbox.h"

static void receive_text(struct inbox *in, const char *text)
{
	memcpy(inbox_room(), text, strlen(text));
	inbox_take_room(in, strlen(text));
}

static void assert_holds(const struct inbox *in, const char *text)
{
	assert_true(bytes_equal(inbox_bytes(in), bytes_text(text)));
}

static void a_whole_request_is_not_copied(void **state)
{
	const uint8_t *room = inbox_room();
	struct inbox in = { 0 };

	(void)state;
	receive_text(&in, "request");
	assert_ptr_equal(inbox_bytes(&in).data, room);
	inbox_drop(&in, in.size);
	assert_null(in.memory);
}

static void a_rest_survives_other_clients_and_leaves_no_trace(void **state)
{
	static const uint8_t zeros[INBOX_ROOM_BYTES];
	struct inbox a = { 0 }, b = { 0 };

	(void)state;
	receive_text(&a, "first,sec");
	inbox_drop(&a, strlen("first,"));
	receive_text(&b, "another client");
	assert_holds(&a, "sec");
	assert_int_equal(a.cap, strlen("sec"));
	receive_text(&b, " goes on");
	receive_text(&a, "ond");
	assert_holds(&a, "second");
	assert_holds(&b, "another client goes on");
	assert_memory_equal(inbox_room(), zeros, sizeof(zeros));
	inbox_drop(&a, a.size);
	inbox_drop(&b, b.size);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_whole_request_is_not_copied),
		cmocka_unit_test(a_rest_survives_other_clients_and_leaves_no_trace),
	};

	return cmocka_run_group_tests_name("inbox", tests, NULL, NULL);
}
