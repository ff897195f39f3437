/* Runs the command of credential_process. It may have secrets among its words and on its standard error, so neither is shown. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pwd.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/conf/conf.h"
#include "worker/backup/target/credential_fetch.h"

#define LOOK_MS 20
#define STATUS_NOT_STARTED 127

struct credential_command {
	char *program;
	char **argv, **environment;
	long descriptors_max;
	pid_t parent;
};

struct user_text {
	char text[64];
};

/* A user without a name is called by its number. */
static struct user_text name_own_user(void)
{
	struct passwd entry, *found = NULL;
	struct user_text name;
	char strings[4096];

	if (getpwuid_r(geteuid(), &entry, strings, sizeof(strings), &found) == 0 && found != NULL)
		snprintf(name.text, sizeof(name.text), "%s", found->pw_name);
	else
		snprintf(name.text, sizeof(name.text), "%u", geteuid());
	return name;
}

static bool is_trusted_writer(uint32_t writer)
{
	return writer == 0 || writer == geteuid();
}

/* Returns the path of the program, which the caller frees. */
static char *find_credential_program(const char *name)
{
	const char *variable = getenv("PATH");
	const char *folders = variable != NULL ? variable : "/usr/local/bin:/usr/bin:/bin";

	for (size_t size; strchr(name, '/') == NULL && *folders != '\0';
	    folders += size + (folders[size] == ':')) {
		char *path = xasprintf("%.*s/%s", (int)(size = strcspn(folders, ":")), folders, name);

		if (folders[0] == '/' && access(path, X_OK) == 0)
			return path;
		free(path);
	}
	return xstrdup(strchr(name, '/') != NULL ? name : "");
}

static enum err check_credential_program(struct credential_fetch *f, const char *program)
{
	struct stat st;

	if (stat(program, &st) == -1 || access(program, X_OK) == -1)
		return credential_fail(f, "cannot run the program of credential_process: %m; give its full "
					  "path, and quote only single words");
	if (!is_trusted_writer(conf_file_writer(&st)))
		return credential_fail(f,
		    "credential_process was not run, because other users can change %s; run chown root and "
		    "chmod go-w on it",
		    program);
	return ERR_OK;
}

static char **list_command_words(const struct buf *words)
{
	char **list = xcalloc(words->size + 1, sizeof(*list)), **next = list;

	for (size_t at = 0; at < words->size; at += strlen(*next++) + 1)
		*next = (char *)words->data + at;
	return list;
}

/* Holdfast's own variables name descriptors that the command lacks, or have tokens. */
static char **list_command_variables(void)
{
	size_t count = 0;
	char **list;

	while (environ[count] != NULL)
		count++;
	list = xcalloc(count + 1, sizeof(*list));
	count = 0;
	for (char **v = environ; *v != NULL; v++)
		if (!bytes_begins(bytes_text(*v), bytes_text("HOLDFAST_")) &&
		    !bytes_begins(bytes_text(*v), bytes_text("LISTEN_")) &&
		    !bytes_begins(bytes_text(*v), bytes_text("ETCD")))
			list[count++] = *v;
	return list;
}

/* The parent has other threads, so this may only make system calls. */
__attribute__((noreturn)) static void become_credential_command(
    const struct credential_command *c, int output)
{
	const int null = open("/dev/null", O_RDWR);
	sigset_t none;

	prctl(PR_SET_PDEATHSIG, SIGKILL);
	/* In a session of its own it has no terminal to wait for, and one signal ends all that it starts. */
	if (setsid() == -1 || getppid() != c->parent || dup2(output, STDOUT_FILENO) == -1 ||
	    dup2(null, STDIN_FILENO) == -1 || dup2(null, STDERR_FILENO) == -1)
		_exit(STATUS_NOT_STARTED);
	if (close_range(STDERR_FILENO + 1, ~0U, 0) == -1)
		for (int fd = STDERR_FILENO + 1; fd < c->descriptors_max; fd++)
			close(fd);
	for (int number = 1; number < NSIG; number++)
		signal(number, SIG_DFL);
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	execve(c->program, c->argv, c->environment);
	_exit(STATUS_NOT_STARTED);
}

/* Returns false at the end of the pipe. */
static bool read_command_output(int fd, struct buf *output)
{
	ssize_t n = 1;

	while (output->size <= FETCHED_BYTES_MAX &&
	       (n = read(fd, output->data + output->size, FETCHED_BYTES_MAX + 1 - output->size)) > 0)
		output->size += (size_t)n;
	return n != 0;
}

/* It waits for the process and not for the end of the pipe, which an agent that the command has started may keep open. */
static enum err await_credential_command(struct credential_fetch *f, pid_t pid, int fd, struct buf *output)
{
	struct pollfd readable = { .fd = fd, .events = POLLIN };
	bool has_ended = false;
	int status = 0;

	buf_reserve_exactly(output, FETCHED_BYTES_MAX + 1);
	while (!has_ended && output->size <= FETCHED_BYTES_MAX && !f->is_cancelled &&
	       !instant_passed(f->deadline, clock_now())) {
		poll(&readable, 1, LOOK_MS);
		has_ended = waitpid(pid, &status, WNOHANG) != 0;
		readable.fd = read_command_output(fd, output) ? fd : -1;
	}
	if (!has_ended) {
		kill(pid, SIGKILL);
		kill(-pid, SIGKILL);
		waitpid(pid, NULL, 0);
	}
	if (output->size > FETCHED_BYTES_MAX)
		return credential_fail(
		    f, "credential_process printed more than %zu KiB", FETCHED_BYTES_MAX / 1024);
	if (!has_ended)
		return credential_fail(f, "credential_process timed out and was killed");
	if (status == 0)
		return ERR_OK;
	return credential_fail(f, "credential_process terminated with %s %d; run it as user %s to see why",
	    WIFEXITED(status) ? "status" : "signal",
	    WIFEXITED(status) ? WEXITSTATUS(status) : WTERMSIG(status), name_own_user().text);
}

static enum err run_credential_command(struct credential_fetch *f, const struct credential_command *c)
{
	struct buf output = { 0 };
	int ends[2];
	enum err e;
	pid_t pid;

	if (pipe2(ends, O_CLOEXEC) == -1)
		return credential_fail(f, "cannot start credential_process: %m");
	fcntl(ends[0], F_SETFL, O_NONBLOCK);
	if ((pid = fork()) == 0)
		become_credential_command(c, ends[1]);
	e = pid == -1 ? credential_fail(f, "cannot start credential_process: %m") : ERR_OK;
	close(ends[1]);
	if (e == ERR_OK && (e = await_credential_command(f, pid, ends[0], &output)) == ERR_OK)
		e = credential_take_json(f, buf_bytes(&output));
	close(ends[0]);
	credential_wipe(&output);
	return e;
}

enum err credential_process_run(struct credential_fetch *f, uint32_t writer)
{
	struct credential_command c = { .descriptors_max = sysconf(_SC_OPEN_MAX), .parent = getpid() };
	struct buf words = { 0 };
	enum err e;

	if (!is_trusted_writer(writer))
		return credential_fail(f,
		    "credential_process was not run, because other users can change the file that names it; "
		    "make root or user %s its owner, and run chmod go-w on it",
		    name_own_user().text);
	if (!credential_split_command(f->profile->process, &words) || words.size == 0) {
		e = credential_fail(f, "credential_process has an unterminated quote");
	} else {
		c.argv = list_command_words(&words);
		c.environment = list_command_variables();
		c.program = find_credential_program((const char *)words.data);
		if ((e = check_credential_program(f, c.program)) == ERR_OK)
			e = run_credential_command(f, &c);
	}
	free(c.program);
	free(c.argv);
	free(c.environment);
	credential_wipe(&words);
	return e;
}
