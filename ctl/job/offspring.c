#include "ctl/job/offspring.h"

#include <glob.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/buf.h"

struct pids {
	pid_t *at;
	size_t count;
};

/* A shell leaves us children of its own, as in: holdfastctl ... > >(tee log) */
static struct pids inherited;

static void add_unless_inherited(struct pids *to, pid_t pid)
{
	for (size_t i = 0; i < inherited.count; i++)
		if (inherited.at[i] == pid)
			return;
	to->at = xreallocarray(to->at, to->count + 1, sizeof(pid));
	to->at[to->count++] = pid;
}

static void add_children_of(struct pids *to, pid_t parent)
{
	char pattern[48];
	glob_t threads = { 0 };

	snprintf(pattern, sizeof(pattern), "/proc/%d/task/*/children", parent);
	glob(pattern, GLOB_NOSORT, NULL, &threads);
	for (size_t i = 0; i < threads.gl_pathc; i++) {
		FILE *f = fopen(threads.gl_pathv[i], "re");

		if (f == NULL)
			continue;
		for (pid_t pid; fscanf(f, "%d", &pid) == 1;)
			add_unless_inherited(to, pid);
		fclose(f);
	}
	globfree(&threads);
}

static struct pids own_children(void)
{
	struct pids children = { 0 };
	char self[16] = "";

	/* The /proc of another PID namespace would name the wrong processes. */
	if (readlink("/proc/self", self, sizeof(self) - 1) > 0 && atoi(self) == getpid())
		add_children_of(&children, getpid());
	return children;
}

void offspring_adopt(void)
{
	free(inherited.at);
	inherited = (struct pids){ 0 };
	inherited = own_children();
	prctl(PR_SET_CHILD_SUBREAPER, 1);
}

/* A shell starts its background commands with SIGINT and SIGQUIT ignored. */
static bool ignores_signal(pid_t pid, int number)
{
	unsigned long long ignored = 0;
	char line[256];
	FILE *status;

	snprintf(line, sizeof(line), "/proc/%d/status", pid);
	if (number == 0 || (status = fopen(line, "re")) == NULL)
		return false;
	while (fgets(line, sizeof(line), status) != NULL)
		if (strncmp(line, "SigIgn:", 7) == 0)
			ignored = strtoull(line + 7, NULL, 16);
	fclose(status);
	return (ignored >> (number - 1) & 1) != 0;
}

void offspring_signal(int number, pid_t spared, int heard)
{
	struct pids all = own_children();

	for (size_t i = 0; i < all.count; i++)
		add_children_of(&all, all.at[i]);
	/* Parents come first. Otherwise a shell would go on to its next command. */
	for (size_t i = 0; i < all.count; i++)
		if (spared != (spared < 0 ? -getpgid(all.at[i]) : all.at[i]) ||
		    ignores_signal(all.at[i], heard))
			kill(all.at[i], number);
	free(all.at);
}

bool offspring_reap(void)
{
	struct pids children = own_children();
	bool any = false;

	/* One that has just ended counts too: it may have left us children that are not in the list. */
	for (size_t i = 0; i < children.count; i++)
		any |= waitpid(children.at[i], NULL, WNOHANG) != -1;
	free(children.at);
	return any;
}
