#define _GNU_SOURCE /* pipe2 */
#include "ctl/client/background.h"

#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <sys/param.h>
#include <sys/wait.h>
#include <unistd.h>

#include "ctl/io/output.h"

/* The command's clean-up must not run a second time here. */
static void detach_from_command(int messages)
{
	int null;

	setsid();
	quit_with(NULL);
	dup2(messages, STDERR_FILENO);
	closefrom(STDERR_FILENO + 1);
	if ((null = open("/dev/null", O_RDWR | O_CLOEXEC)) == -1)
		_exit(EXIT_FAILED);
	dup2(null, STDIN_FILENO);
	dup2(null, STDOUT_FILENO);
	close(null);
}

void background_start(struct background *b, void (*work)(void))
{
	sigset_t all;
	sigset_t before;
	int ends[2];
	pid_t pid;

	if (pipe2(ends, O_CLOEXEC) == -1)
		return;
	sigfillset(&all);
	sigprocmask(SIG_BLOCK, &all, &before);
	/* The child keeps all signals blocked, so neither the command's handlers nor a SIGTERM interrupt its work. */
	if ((pid = fork()) == 0) {
		detach_from_command(ends[1]);
		work();
		_exit(EXIT_OK);
	}
	sigprocmask(SIG_SETMASK, &before, NULL);
	close(ends[1]);
	if (pid == -1)
		close(ends[0]);
	else
		*b = (struct background){ .pid = pid, .messages = ends[0] };
}

bool background_finish(struct background *b, struct instant deadline, bool *has_spoken)
{
	struct pollfd p = { .fd = b->messages, .events = POLLIN };
	char text[BUFSIZ];
	ssize_t size;

	do {
		const int64_t left_ms = span_to_ms(instant_between(clock_now(), deadline));

		if (poll(&p, 1, (int)MIN(MAX(left_ms, 0), INT_MAX)) != 1)
			return false;
		if ((size = read(b->messages, text, sizeof(text))) > 0) {
			output_live("");
			output_bytes(stderr, bytes_of(text, (size_t)size));
			*has_spoken = true;
		}
	} while (size > 0);
	close(b->messages);
	waitpid(b->pid, NULL, 0);
	b->pid = 0;
	return true;
}
