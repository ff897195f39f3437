#include <malloc.h>
#include <setjmp.h>
#include <stdarg.h>
#include <unistd.h>

#include <cmocka.h>

#include "tests/common/http_served.h"

#define CLIENTS 200
#define BYTES_MOST 4096

/* What the server allocates for each of its clients when all of them have said this, part by part. */
static size_t bytes_for(const char *part, size_t parts)
{
	struct server_options o = calm();
	struct fixture *f = served_open(&o);
	int fds[CLIENTS];
	size_t before, bytes;

	for (size_t i = 0; i < CLIENTS; i++)
		fds[i] = connect_client(f);
	served_turn(f);
	before = mallinfo2().uordblks;
	for (; parts > 0; parts--) {
		for (size_t i = 0; i < CLIENTS; i++)
			say(fds[i], bytes_text(part));
		for (int i = 0; i < 10; i++)
			served_turn(f);
	}
	/* With the address sanitizer both are 0. */
	bytes = mallinfo2().uordblks - before;
	for (size_t i = 0; i < CLIENTS; i++)
		close(fds[i]);
	served_close(f);
	return bytes / CLIENTS;
}

static void few_bytes_of_a_slow_client_take_little_memory(void **state)
{
	(void)state;
	assert_in_range(bytes_for("GET /x HTTP/1.1\r\nHost:", 1), 0, BYTES_MOST);
	assert_in_range(bytes_for("GET-/x-HTTP/1.1-Host:", 10), 0, BYTES_MOST);
}

static void request_behind_one_that_waits_takes_little_memory(void **state)
{
	(void)state;
	assert_in_range(
	    bytes_for("GET /later HTTP/1.1\r\nHost: h\r\n\r\nGET /x HTTP/1.1\r\nHost: h\r\n\r\n", 1), 0,
	    BYTES_MOST);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(few_bytes_of_a_slow_client_take_little_memory),
		cmocka_unit_test(request_behind_one_that_waits_takes_little_memory),
	};

	return cmocka_run_group_tests_name("http_memory", tests, NULL, NULL);
}
