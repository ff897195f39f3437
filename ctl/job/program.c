#include "ctl/job/program.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ctl/io/output.h"
#include "ctl/job/signals.h"

static struct program running; /* that of program_run() */

static bool is_in_foreground(void)
{
	int fd = open("/dev/tty", O_RDONLY | O_CLOEXEC);
	bool foreground = fd != -1 && tcgetpgrp(fd) == getpgrp();

	if (fd != -1)
		close(fd);
	return foreground;
}

static void become_program(char **argv, int input, pid_t parent, const sigset_t *mask)
{
	signals_release();
	signal(SIGPIPE, SIG_DFL); /* libcurl ignores it during its callbacks */
	sigprocmask(SIG_SETMASK, mask, NULL);
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	if (getppid() != parent || signals_status() != 0)
		_exit(signals_status());
	dup2(input, STDIN_FILENO);
	execvp(argv[0], argv);
	quit(errno == ENOENT ? EXIT_NO_PROGRAM : EXIT_CANNOT_RUN, "cannot run %s: %s", argv[0],
	    strerror(errno));
}

struct program program_start(char **argv, int input, const sigset_t *mask)
{
	/* In a group of its own, the program could not read from the terminal. */
	struct program p = { .leads = !is_in_foreground() };
	pid_t parent = getpid();

	signal(SIGCHLD, SIG_DFL);
	if ((p.pid = fork()) == -1)
		quit(EXIT_CANNOT_RUN, "cannot run %s: %s", argv[0], strerror(errno));
	if (p.leads)
		setpgid(p.pid, p.pid); /* in both processes, whichever runs first */
	if (p.pid == 0)
		become_program(argv, input, parent, mask);
	return p;
}

pid_t program_signal(struct program p, int number, bool from_terminal)
{
	pid_t target = p.leads && signal_asks_to_end(number) ? -p.pid : p.pid;

	if (from_terminal && !p.leads)
		return 0;
	kill(target, number);
	return target;
}

int program_status(int wait_status)
{
	return WIFEXITED(wait_status) ? WEXITSTATUS(wait_status) : SIGNALLED + WTERMSIG(wait_status);
}

static void relay_to_program(int number, bool from_terminal)
{
	program_signal(running, number, from_terminal);
}

int program_run(char **argv, int input)
{
	sigset_t all, before;
	int status;

	output_flush(stdout);
	sigfillset(&all);
	sigprocmask(SIG_BLOCK, &all, &before);
	running = program_start(argv, input, &before);
	signals_relay(relay_to_program);
	sigprocmask(SIG_SETMASK, &before, NULL);
	if (waitpid(running.pid, &status, 0) == -1)
		quit(EXIT_FAILED, "cannot wait for the command: %s", strerror(errno));
	signals_relay(NULL);
	return program_status(status);
}
