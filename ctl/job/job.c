#include "ctl/job/job.h"

#include <errno.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ctl/job/guard.h"
#include "ctl/job/offspring.h"
#include "ctl/io/output.h"
#include "ctl/job/signals.h"

static struct guard_board *board;
static pid_t guard; /* 0: it has ended */
static int guard_status;

static void relay_to_guard(int number, bool from_terminal)
{
	sigqueue(guard, number, (union sigval){ .sival_int = from_terminal });
}

void job_set_deadline(struct job_deadline deadline)
{
	board->kill_ns = deadline.kill.ns;
	board->terminate_ns = deadline.terminate.ns;
}

void job_start(char **argv, struct job_deadline deadline, struct span grace)
{
	pid_t owner = getpid();
	sigset_t all, before;

	board = mmap(NULL, sizeof(*board), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	if (board == MAP_FAILED)
		quit(EXIT_CANNOT_RUN, "cannot run %s: %s", argv[0], strerror(errno));
	job_set_deadline(deadline);
	offspring_adopt();
	output_flush(stdout);
	signal(SIGCHLD, SIG_DFL);
	sigfillset(&all);
	sigprocmask(SIG_BLOCK, &all, &before);
	if ((guard = fork()) == -1)
		quit(EXIT_CANNOT_RUN, "cannot run %s: %s", argv[0], strerror(errno));
	if (guard == 0)
		guard_run(board, owner, argv, grace, &before);
	signals_relay(relay_to_guard);
	sigprocmask(SIG_SETMASK, &before, NULL);
}

/* Other children are those that a shell has left us, and orphans. */
static void reap_guard(int flags)
{
	int status;

	for (pid_t pid; guard != 0 && (pid = waitpid(-1, &status, flags)) > 0;)
		if (pid == guard) {
			signals_relay(NULL);
			guard = 0;
			guard_status = status;
		}
}

bool job_runs(void)
{
	reap_guard(WNOHANG);
	return guard != 0;
}

/* The processes of a dead guard have become our children. Returns whether some are left. */
static bool kill_unguarded(void)
{
	for (int kills = 0; kills < GUARD_KILLS_MOST; kills++) {
		offspring_signal(SIGKILL, 0, 0);
		if (!offspring_reap())
			return false;
		usleep(GUARD_TICK_MS * 1000);
	}
	return true;
}

struct job_result job_finish(void)
{
	struct job_result result;

	reap_guard(0);
	result = board->result;
	if (WIFSIGNALED(guard_status))
		result = (struct job_result){ .end = JOB_UNGUARDED, .survivors = kill_unguarded() };
	else if (WEXITSTATUS(guard_status) != EXIT_OK)
		result.status =
		    WEXITSTATUS(guard_status); /* the guard could not start CMD, and has printed why */
	munmap(board, sizeof(*board));
	return result;
}
