#include "ctl/program.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ctl/offspring.h"
#include "ctl/output.h"
#include "ctl/settings.h"

#define MOMENT_US 20000
#define KILLS_MOST 100 /* a process of another user cannot be killed */
#define SIGNALLED 128

static const int ending_signals[] = { SIGHUP, SIGINT, SIGQUIT, SIGTERM, 0 };
static volatile sig_atomic_t caught, target; /* target: for kill(2), negative for a group; 0: none */
static volatile sig_atomic_t told; /* like target: who has got the caught signal */
static pid_t child;

static void signal_target(int number)
{
	if (target != 0)
		kill(target, number);
}

static void on_ending_signal(int number, siginfo_t *info, void *context)
{
	int saved = errno;

	(void)context;
	caught = number;
	told = target;
	/* A terminal sends Ctrl-C to a program in our group by itself. */
	if (target < 0 || info->si_code != SI_KERNEL || number == SIGHUP)
		signal_target(number);
	else
		told = -getpgrp();
	errno = saved;
}

/* Ignored signals stay ignored, as under nohup. */
static void handle_ending_signals(struct sigaction action)
{
	struct sigaction before;

	for (const int *s = ending_signals; *s != 0; s++)
		if (sigaction(*s, NULL, &before) == 0 && before.sa_handler != SIG_IGN)
			sigaction(*s, &action, NULL);
}

void signals_catch(void)
{
	handle_ending_signals(
	    (struct sigaction){ .sa_sigaction = on_ending_signal, .sa_flags = SA_SIGINFO | SA_RESTART });
}

int signals_status(void)
{
	return caught != 0 ? SIGNALLED + caught : 0;
}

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
	handle_ending_signals((struct sigaction){ .sa_handler = SIG_DFL });
	signal(SIGPIPE, SIG_DFL); /* libcurl ignores it during its callbacks */
	sigprocmask(SIG_SETMASK, mask, NULL);
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	if (getppid() != parent || caught != 0)
		_exit(signals_status());
	dup2(input, STDIN_FILENO);
	execvp(argv[0], argv);
	quit(errno == ENOENT ? EXIT_NO_PROGRAM : EXIT_CANNOT_RUN, "cannot run %s: %s", argv[0],
	    strerror(errno));
}

void program_start(char **argv, int input)
{
	/* In a group of its own, the program could not read from the terminal. */
	bool group = !is_in_foreground();
	pid_t parent = getpid();
	sigset_t all, before;

	settings_export();
	output_flush(stdout);
	signal(SIGCHLD, SIG_DFL);
	sigfillset(&all);
	sigprocmask(SIG_BLOCK, &all, &before);
	if ((child = fork()) == -1)
		quit(EXIT_CANNOT_RUN, "cannot run %s: %s", argv[0], strerror(errno));
	if (group)
		setpgid(child, child); /* in both processes, whichever runs first */
	if (child == 0)
		become_program(argv, input, parent, &before);
	target = group ? -child : child;
	sigprocmask(SIG_SETMASK, &before, NULL);
}

enum program_state program_await(void)
{
	siginfo_t info = { 0 };

	usleep(MOMENT_US);
	offspring_reap(child);
	/* It stays a zombie, so that its number cannot name another group. */
	if (waitid(P_PID, (id_t)child, &info, WEXITED | WNOHANG | WNOWAIT) == 0 && info.si_pid == 0)
		return PROGRAM_RUNS;
	return info.si_code == CLD_EXITED ? PROGRAM_EXITED : PROGRAM_KILLED;
}

static bool is_anything_left(void)
{
	return program_await() == PROGRAM_RUNS || offspring_reap(child);
}

void program_stop(enum program_state state, struct instant kill_at)
{
	/* Those that got the signal that killed the program are cleaning up, and a second one would interrupt that. */
	bool spare_told = state == PROGRAM_KILLED && told != 0;
	int kills = 0;

	if (!spare_told)
		signal_target(SIGTERM);
	offspring_signal(SIGTERM, spare_told ? told : target);
	while (!instant_passed(kill_at, clock_now()) && is_anything_left())
		;
	signal_target(SIGKILL);
	do
		offspring_signal(SIGKILL, 0);
	while (is_anything_left() && ++kills < KILLS_MOST);
}

int program_reap(void)
{
	int status;

	if (waitpid(child, &status, 0) == -1)
		quit(EXIT_FAILED, "cannot wait for the command: %s", strerror(errno));
	target = 0;
	return WIFEXITED(status) ? WEXITSTATUS(status) : SIGNALLED + WTERMSIG(status);
}
