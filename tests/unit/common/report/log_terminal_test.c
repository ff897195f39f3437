/* A terminal refuses a line while another process writes to it, just as if it were full. */
#include <errno.h>
#include <limits.h>
#include <pty.h>
#include <setjmp.h>
#include <stdarg.h>
#include <time.h>
#include <unistd.h>

#include <cmocka.h>

#include "common/report/log.h"

static int refusals, pauses;
static time_t now_s;
static int terminal[2];

ssize_t __wrap_write(int fd, const void *data, size_t size);
int __wrap_nanosleep(const struct timespec *wanted, struct timespec *left);
int __wrap_clock_gettime(clockid_t clock, struct timespec *out);
ssize_t __real_write(int fd, const void *data, size_t size);

ssize_t __wrap_write(int fd, const void *data, size_t size)
{
	if (fd != STDERR_FILENO)
		return __real_write(fd, data, size);
	errno = EAGAIN;
	return refusals-- > 0 ? -1 : (ssize_t)size;
}

int __wrap_nanosleep(const struct timespec *wanted, struct timespec *left)
{
	(void)wanted;
	(void)left;
	pauses++;
	return 0;
}

int __wrap_clock_gettime(clockid_t clock, struct timespec *out)
{
	(void)clock;
	*out = (struct timespec){ .tv_sec = now_s };
	return 0;
}

static bool arrives(int fd, int times_refused)
{
	const int before = dup(STDERR_FILENO);
	bool has_arrived;

	refusals = times_refused;
	dup2(fd, STDERR_FILENO);
	has_arrived = log_pass_line("line\n", 5);
	dup2(before, STDERR_FILENO);
	close(before);
	return has_arrived;
}

static int pass_a_calm_minute(void **state)
{
	(void)state;
	now_s += 60;
	pauses = 0;
	return arrives(terminal[1], 0) ? 0 : -1;
}

static void stopped_terminal_is_waited_for_once(void **state)
{
	(void)state;
	for (int i = 0; i < 100; i++, now_s++)
		assert_false(arrives(terminal[1], INT_MAX));
	assert_int_equal(pauses, 100);
}

static void slow_terminal_does_not_set_the_pace(void **state)
{
	(void)state;
	for (int i = 0; i < 1000; i++)
		arrives(terminal[1], i % 2);
	assert_int_equal(pauses, 100);
}

static void busy_terminal_gets_the_line(void **state)
{
	(void)state;
	assert_true(arrives(terminal[1], 3));
}

static void pipe_is_never_waited_for(void **state)
{
	int ends[2];

	(void)state;
	assert_int_equal(pipe(ends), 0);
	assert_false(arrives(ends[1], 1));
	close(ends[0]);
	close(ends[1]);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(stopped_terminal_is_waited_for_once, pass_a_calm_minute),
		cmocka_unit_test_setup(slow_terminal_does_not_set_the_pace, pass_a_calm_minute),
		cmocka_unit_test_setup(busy_terminal_gets_the_line, pass_a_calm_minute),
		cmocka_unit_test_setup(pipe_is_never_waited_for, pass_a_calm_minute),
	};

	if (openpty(&terminal[0], &terminal[1], NULL, NULL, NULL) == -1)
		return 1;
	return cmocka_run_group_tests_name("log_terminal", tests, NULL, NULL);
}
