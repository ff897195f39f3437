#define _GNU_SOURCE
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <sys/auxv.h>
#include <unistd.h>

#include <cmocka.h>

static void a_confined_process_counts_one_processor(void **state)
{
	cpu_set_t one;

	(void)state;
	assert_in_range(sysconf(_SC_NPROCESSORS_ONLN), 1, 4);
	CPU_ZERO(&one);
	CPU_SET((size_t)sched_getcpu(), &one);
	assert_int_equal(sched_setaffinity(0, sizeof(one), &one), 0);
	assert_int_equal(sysconf(_SC_NPROCESSORS_ONLN), 1);
}

static void other_questions_reach_the_c_library(void **state)
{
	(void)state;
	assert_int_equal(sysconf(_SC_PAGESIZE), getauxval(AT_PAGESZ));
	assert_int_equal(sysconf(-1), -1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_confined_process_counts_one_processor),
		cmocka_unit_test(other_questions_reach_the_c_library),
	};

	return cmocka_run_group_tests_name("the processors that libraries see", tests, NULL, NULL);
}
