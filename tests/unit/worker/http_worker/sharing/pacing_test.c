#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/http_role.h"
#include "worker/http_worker/sharing/pacing.h"

#define MIB ((size_t)1 << 20)

static void a_call_that_must_wait_gives_its_reservation_up(void **state)
{
	struct http *h = ((struct fixture *)*state)->worker.role_state;
	struct served_call a = { .http = h, .call.reserved = 20 * MIB, .pacing.flow = 1 };
	struct served_call b = { .http = h, .call.reserved = 20 * MIB, .pacing.flow = 2 };

	pacing_set_limits(h, 100 * MIB, 0);
	assert_true(pacing_reserve(&a.call) && pacing_reserve(&b.call));
	a.call.reserved = 70 * MIB;
	assert_false(pacing_reserve(&a.call));
	assert_int_equal(a.pacing.reserved, 0);
	assert_int_equal(b.pacing.reserved, 20 * MIB);
	memory_allotment_release(&a.pacing.allotment);
	memory_allotment_release(&b.pacing.allotment);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(
		    a_call_that_must_wait_gives_its_reservation_up, open_fixture, close_fixture),
	};

	return cmocka_run_group_tests_name("pacing", tests, NULL, NULL);
}
