/*
 * A job of holdfastctl ends as a whole. Each script leaves an orphan in a session of its own, which writes to a pipe if it
 * is allowed to live.
 */
#include <poll.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "ctl/job/job.h"

static const struct job_deadline never = { { INT64_MAX }, { INT64_MAX } };
static int witness[2];

static int open_witness(void **state)
{
	(void)state;
	return pipe(witness);
}

/* `then` is what the script does once the orphan is there. */
static void start_script(const char *then)
{
	char script[256], *argv[] = { "bash", "-c", script, NULL };

	snprintf(script, sizeof(script),
	    "exec >&%d; trap '' TERM; (setsid sh -c 'sleep 8; echo late' &); echo $PPID; %s", witness[1],
	    then);
	job_start(argv, never, span_ms(0));
}

/* Returns the guard. */
static pid_t await_script(void)
{
	char line[32] = "";

	close(witness[1]);
	assert_true(read(witness[0], line, sizeof(line) - 1) > 0);
	return (pid_t)strtol(line, NULL, 10);
}

/* With a timeout of 0, they must be dead already. */
static void assert_all_die(int timeout_ms)
{
	struct pollfd p = { .fd = witness[0], .events = POLLIN };

	assert_int_equal(poll(&p, 1, timeout_ms), 1);
	assert_int_equal(p.revents, POLLHUP);
	close(witness[0]);
}

static void the_end_of_the_command_is_not_the_end_of_the_job(void **state)
{
	struct job_result result;

	(void)state;
	start_script("exit 3");
	await_script();
	result = job_finish();
	assert_all_die(0);
	assert_int_equal(result.end, JOB_SWEPT);
	assert_int_equal(result.status, 3);
}

static void even_a_stopped_guard_keeps_the_deadline(void **state)
{
	pid_t guard;

	(void)state;
	start_script("sleep 8; echo late");
	kill(guard = await_script(), SIGSTOP);
	job_set_deadline((struct job_deadline){ clock_now(), clock_now() });
	/* A failure must not leave it stopped. */
	poll(&(struct pollfd){ .fd = witness[0], .events = POLLIN }, 1, -1);
	kill(guard, SIGCONT);
	assert_all_die(-1);
	assert_int_equal(job_finish().end, JOB_OVERDUE);
}

static void the_job_dies_with_its_guard(void **state)
{
	(void)state;
	start_script("sleep 8; echo late");
	kill(await_script(), SIGKILL);
	assert_int_equal(job_finish().end, JOB_UNGUARDED);
	assert_all_die(0);
}

static void the_job_dies_with_its_owner(void **state)
{
	pid_t owner = fork(), guard;

	(void)state;
	if (owner == 0) {
		start_script("sleep 8; echo late");
		_exit(job_finish().status);
	}
	guard = await_script();
	kill(owner, SIGKILL);
	waitpid(owner, NULL, 0);
	assert_all_die(-1);
	waitpid(guard, NULL, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(the_end_of_the_command_is_not_the_end_of_the_job, open_witness),
		cmocka_unit_test_setup(even_a_stopped_guard_keeps_the_deadline, open_witness),
		cmocka_unit_test_setup(the_job_dies_with_its_guard, open_witness),
		cmocka_unit_test_setup(the_job_dies_with_its_owner, open_witness),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
