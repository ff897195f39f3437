#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/limits/deadline.h"

static struct instant at_ms(int64_t ms)
{
	return (struct instant){ span_ms(ms).ns };
}

static void the_cases_of_the_manual(void **state)
{
	static const struct {
		int64_t limit, timeout, patient, slow_disk, progress, end;
	} rows[] = {
		{ 5000, 0, false, 0, 0, 5000 },
		{ 5000, 500, true, 3000, 9000, 500 },
		{ 5000, 20000, false, 0, 9000, 5000 },
		{ 5000, 0, false, 3000, 9000, 8000 },
		{ 5000, 7000, false, 3000, 0, 7000 },
		{ 5000, 0, true, 0, 0, 5000 },
		{ 5000, 0, true, 3000, 9000, 9000 },
		{ 5000, 0, true, 3000, 6000, 8000 },
		{ 5000, 20000, true, 0, 90000, 20000 },
		{ 5000, 0, true, 0, 90000, 60000 },
		{ 70000, 0, true, 3000, 90000, 70000 },
	};

	(void)state;
	for (size_t i = 0; i < countof(rows); i++) {
		const struct span timeout =
		    rows[i].timeout != 0 ? span_ms(rows[i].timeout) : DEADLINE_NO_TIMEOUT;
		struct deadline d =
		    deadline_after(at_ms(1), span_ms(rows[i].limit), timeout, rows[i].patient != 0);

		d = deadline_extend(d, span_ms(rows[i].slow_disk), at_ms(1 + rows[i].progress));
		assert_int_equal(d.end.ns, at_ms(1 + rows[i].end).ns);
		/* Time that was granted stays, and a slow disk counts only once. */
		assert_int_equal(deadline_extend(d, span_ms(0), at_ms(0)).end.ns, d.end.ns);
		assert_int_equal(deadline_extend(d, span_ms(rows[i].slow_disk), at_ms(0)).end.ns, d.end.ns);
	}
}

static void nothing_extends_a_fixed_one(void **state)
{
	(void)state;
	assert_int_equal(
	    deadline_extend(deadline_at(at_ms(7)), span_ms(9), INSTANT_NEVER).end.ns, at_ms(7).ns);
	assert_int_equal(
	    deadline_extend(deadline_at(INSTANT_NEVER), span_ms(9), at_ms(1)).end.ns, INSTANT_NEVER.ns);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_cases_of_the_manual),
		cmocka_unit_test(nothing_extends_a_fixed_one),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
