#include "common/soft_assert.h"

#include <stdio.h>
#include <stdlib.h>

#define FAILURE_TEXT "an internal check has failed, please report this bug: %s file=%s function=%s count=%lu"

/* NULL: a failure aborts. */
static void (*failure_log)(const char *format, ...);

void soft_assert_log_to(void (*log)(const char *format, ...))
{
	failure_log = log;
}

void soft_assert_fail(struct soft_assertion *a)
{
	const unsigned long count = atomic_fetch_add(&a->failures, 1) + 1;

	if (failure_log == NULL) {
		(void)fprintf(stderr, FAILURE_TEXT "\n", a->condition, a->file, a->function, count);
		abort();
	}
	if ((count & (count - 1)) == 0)
		failure_log(FAILURE_TEXT, a->condition, a->file, a->function, count);
}
