/* The estimate of a table's size, whichever keys come first. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/mem_table.h"
#include "worker/kv/image/row_estimate.h"

/* Returns the bytes of those rows. */
static uint64_t put_rows(struct table *t, const char *prefix, int count, int digits)
{
	static char key[4096];
	uint64_t bytes = 0;

	for (int i = 0; i < count; i++) {
		bytes += 17 + (uint64_t)snprintf(key, sizeof(key), "%s%0*d", prefix, digits, i);
		assert_int_equal(table_put(t, TABLE_KEYS, bytes_text(key), bytes_text("v")), ERR_OK);
	}
	return bytes;
}

static void large_rows_count_wherever_they_lie(void **state)
{
	const char *const places[] = { "", "a/", "k/05", "m/", "z/" };

	(void)state;
	for (size_t i = 0; i < countof(places); i++) {
		struct table *t = mem_table_new();
		uint64_t bytes = put_rows(t, places[i], 32, 2000) + put_rows(t, "k/", 10000, 5) +
				 put_rows(t, "y/", 3000, 30);
		uint64_t estimate;

		assert_int_equal(row_estimate(t, &estimate), ERR_OK);
		assert_in_range(estimate, bytes * 3 / 4, bytes * 5 / 4);
		mem_table_free(t);
	}
}

static void an_empty_table_has_no_bytes(void **state)
{
	struct table *t = mem_table_new();
	uint64_t estimate = 1;

	(void)state;
	assert_true(row_estimate(t, &estimate) == ERR_OK && estimate == 0);
	mem_table_free(t);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(large_rows_count_wherever_they_lie),
		cmocka_unit_test(an_empty_table_has_no_bytes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
