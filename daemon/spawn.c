#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sysexits.h>
#include <unistd.h>

#include "common/conf/s3_profile.h"
#include "common/os/one_program.h"
#include "common/report/log.h"
#include "common/mem.h"
#include "daemon/spawn.h"

/* The Makefile defines WORKERDIR and WORKERDIR_FROM_SBINDIR. */

#define FIRST_INHERITED 3 /* SD_LISTEN_FDS_START */
#define INHERITED_MAX 67
/* glibc reads these only at a program's start. One arena, because the others grow in steps too small for a huge page. Large
 * results stay out of it, or the holes that they leave would double its size. */
#define HUGE_PAGE_TUNABLES                                                                                   \
	"glibc.malloc.hugetlb=1:glibc.malloc.arena_max=1:"                                                   \
	"glibc.malloc.mmap_threshold=0x400000:glibc.malloc.trim_threshold=0x2000000"

static int program_fd = -1; /* holdfast-worker as it was at the start */

/* Its number is above those that place_descriptors() overwrites. */
static void hold_program(const char *path)
{
	int fd = open(path, O_PATH | O_CLOEXEC);

	if (fd == -1 || (program_fd = fcntl(fd, F_DUPFD_CLOEXEC, FIRST_INHERITED + INHERITED_MAX)) == -1)
		fatal(EX_OSERR, "cannot open %s", path);
	close(fd);
}

static bool program_was_replaced(const char *path)
{
	struct stat held, named;

	return fstat(program_fd, &held) == -1 || stat(path, &named) == -1 || held.st_dev != named.st_dev ||
	       held.st_ino != named.st_ino;
}

/* The worker's path, if it is in this directory, which is relative to this program's and is empty or ends with a slash. Else NULL. */
static char *find_worker_nearby(const char *directory)
{
	char *self = realpath("/proc/self/exe", NULL), *path;

	if (self == NULL)
		return NULL;
	path = xasprintf("%s/%sholdfast-worker", dirname(self), directory);
	free(self);
	if (access(path, X_OK) == 0)
		return path;
	free(path);
	return NULL;
}

const char *spawn_program(void)
{
	static const char *path;

	if (path != NULL)
		return path;
	/* This file; as it is built; as it is installed, wherever that tree has been moved; as it was configured. */
	if (one_program_path != NULL)
		path = one_program_path();
	else if ((path = find_worker_nearby("")) == NULL &&
		 (path = find_worker_nearby(WORKERDIR_FROM_SBINDIR "/")) == NULL)
		path = WORKERDIR "/holdfast-worker";
	if (access(path, X_OK) == -1)
		fatal(EX_UNAVAILABLE,
		    "cannot find holdfast-worker next to this program, in %s relative to it, or at %s",
		    WORKERDIR_FROM_SBINDIR, path);
	hold_program(path);
	return path;
}

/* Between fork and exec an error can only end the process. */
__attribute__((noreturn)) static void die(const char *what)
{
	log_error("cannot start a worker: %s", what);
	_exit(EX_OSERR);
}

/* Moves the descriptors to 3, 4, ... in this order, and clears close-on-exec. They are first duplicated to higher
 * numbers, because one may occupy the place of another. */
static void place_descriptors(const int *fds, size_t count)
{
	int lifted[INHERITED_MAX];

	for (size_t i = 0; i < count; i++)
		if ((lifted[i] = fcntl(fds[i], F_DUPFD_CLOEXEC, FIRST_INHERITED + INHERITED_MAX)) == -1)
			die("cannot duplicate a descriptor");
	for (size_t i = 0; i < count; i++)
		if (dup2(lifted[i], FIRST_INHERITED + (int)i) == -1)
			die("cannot place a descriptor");
}

static void reset_signals(void)
{
	sigset_t none;

	for (int number = 1; number < NSIG; number++)
		signal(number, SIG_DFL); /* some signals can't be changed; they have the default anyway */
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
}

static void set_environment_number(const char *name, long number)
{
	char text[24];

	snprintf(text, sizeof(text), "%ld", number);
	setenv(name, text, 1);
}

static void set_environment(const struct spawn *s)
{
	unsetenv("NOTIFY_SOCKET"); /* only the supervisor talks to systemd */
	unsetenv("WATCHDOG_USEC");
	unsetenv("WATCHDOG_PID");
	unsetenv("LISTEN_FDNAMES");
	if (!s->uses_target)
		s3_profile_unset_variables();
	if (s->huge_pages)
		setenv("GLIBC_TUNABLES", HUGE_PAGE_TUNABLES, 0);
	/* sd_listen_fds() in the worker checks the pid. */
	set_environment_number("LISTEN_PID", getpid());
	set_environment_number("LISTEN_FDS", (long)s->socket_count);
	set_environment_number("HOLDFAST_CHANNEL", FIRST_INHERITED + (long)s->socket_count);
	if (s->metrics != -1)
		set_environment_number("HOLDFAST_METRICS", FIRST_INHERITED + (long)s->socket_count + 1);
}

static void become_worker(const struct spawn *s, const char *program, pid_t parent)
{
	int fds[INHERITED_MAX];
	size_t count = 0;

	while (count < s->socket_count) {
		fds[count] = s->sockets[count];
		count++;
	}
	fds[count++] = s->channel;
	if (s->metrics != -1)
		fds[count++] = s->metrics;
	if (s->lock != -1)
		fds[count++] = s->lock;
	place_descriptors(fds, count);
	set_environment(s);
	if (!user_drop(s->user))
		die("cannot switch to the workers' user");
	/* A second safeguard; the first is the end of the channel. This comes after user_drop(), because changing the
	 * user clears it. */
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	/* The supervisor may have died before prctl(). */
	if (getppid() != parent)
		_exit(EX_UNAVAILABLE);
	reset_signals();
	/* The path is preferred, so that debuggers and tracers see a name. */
	if (program_was_replaced(program))
		fexecve(program_fd, (char *const *)s->argv, environ);
	else
		execv(program, (char *const *)s->argv);
	die(program);
}

void spawn_instead(const char *const *argv, int conf, int lock, const struct user *user)
{
	const char *program = spawn_program();

	place_descriptors((int[]){ conf, lock }, lock != -1 ? 2 : 1);
	set_environment_number("HOLDFAST_CONF", FIRST_INHERITED);
	if (!user_drop(user))
		die("cannot switch to the workers' user");
	reset_signals();
	execv(program, (char *const *)argv);
	die(program);
}

pid_t spawn_worker(const struct spawn *s)
{
	const char *program = spawn_program();
	sigset_t all, before;
	pid_t parent = getpid(), pid;
	int error;

	/* If the child received a signal before exec, the loop's handler would run there and write into a pipe that
	 * it shares with the parent. */
	sigfillset(&all);
	sigprocmask(SIG_BLOCK, &all, &before);
	pid = fork();
	if (pid == 0)
		become_worker(s, program, parent);
	error = errno;
	sigprocmask(SIG_SETMASK, &before, NULL);
	errno = error;
	return pid;
}
