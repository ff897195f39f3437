#ifndef COMMON_SOFT_ASSERT_H
#define COMMON_SOFT_ASSERT_H

#include <stdatomic.h>

/*
 * An assertion about something that follows from log entries: the state, the window, events or leases. With assert(), a mistake
 * there would stop all members at once, and again when they replay the entry.
 *
 * So the workers and holdfastctl count a failure, log it, and go on. Any other program aborts, which fails a unit test, a fuzz
 * target or the simulator. The condition must have no effects, and the code after it must not rely on it. Any thread may use it.
 */
#define soft_assert(condition)                                                                               \
	do {                                                                                                 \
		static struct soft_assertion this_assertion = { __FILE__, __func__, #condition, 0 };         \
		if (!(condition))                                                                            \
			soft_assert_fail(&this_assertion);                                                   \
	} while (0)

struct soft_assertion {
	const char *file, *function, *condition;
	atomic_ulong failures;
};

/* Lets this process go on after failures. It logs the 1st, 2nd, 4th, 8th ... failure of each assertion, with their number. Call it
 * before any thread is started. */
void soft_assert_log_to(void (*log)(const char *format, ...));
/* For soft_assert(). */
void soft_assert_fail(struct soft_assertion *a) __attribute__((cold));

#endif
