#include "ctl/io/typed.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SUDO_NAME " (sudo) "

/* Returns the parent of a process of sudo, and 0 for any other process. */
static pid_t find_parent_of_sudo(pid_t pid)
{
	char line[128];
	const char *name = NULL;
	FILE *f;

	(void)snprintf(line, sizeof(line), "/proc/%d/stat", pid);
	if ((f = fopen(line, "re")) == NULL)
		return 0;
	if (fgets(line, sizeof(line), f) != NULL)
		name = strstr(line, SUDO_NAME);
	(void)fclose(f);
	return name == NULL ? 0 : (pid_t)strtol(name + strlen(SUDO_NAME "S"), NULL, 10);
}

bool typed_by_person(void)
{
	pid_t command = getpid();

	/* sudo gives its command a terminal and a process group even in a script, so it counts how sudo was started. */
	for (pid_t parent = getppid(), above; (above = find_parent_of_sudo(parent)) != 0; parent = above)
		command = parent;
	/* A shell gives each typed command a process group of its own. The commands of a script share the script's. */
	return getpgid(command) == command && getsid(command) != command;
}
