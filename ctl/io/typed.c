#include "ctl/io/typed.h"

#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* These give their command a process group even in a script. So it counts how they were started. */
static const char *const wrappers[] = { " (sudo) ", " (tini) ", " (tini-static) ", " (docker-init) ",
	" (podman-init) ", " (catatonit) " };

/* Returns false if the process is none of them. */
static bool find_parent_of_wrapper(pid_t pid, pid_t *parent)
{
	char line[128];
	bool is_read;
	FILE *f;

	(void)snprintf(line, sizeof(line), "/proc/%d/stat", pid);
	if ((f = fopen(line, "re")) == NULL)
		return false;
	is_read = fgets(line, sizeof(line), f) != NULL;
	(void)fclose(f);
	for (size_t i = 0; is_read && i < countof(wrappers); i++) {
		const char *name = strstr(line, wrappers[i]);

		if (name != NULL) {
			/* The letter of its state comes first. */
			*parent = (pid_t)strtol(name + strlen(wrappers[i]) + 1, NULL, 10);
			return true;
		}
	}
	return false;
}

bool typed_by_person(void)
{
	pid_t command = getpid();

	/* A job of lock or run has a process group of its own too. */
	if (getenv("HOLDFAST_LEASE") != NULL)
		return false;
	for (pid_t parent = getppid(), above; find_parent_of_wrapper(parent, &above); parent = above)
		command = parent;
	/* A shell gives each typed command a process group of its own. The commands of a script share the script's. */
	return getpgid(command) == command && getsid(command) != command;
}
