#include "launcher/running_etcd.h"

#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/report/etcd_words.h"
#include "common/report/log.h"

static void read_process_words(const char *pid, const char *name, struct arguments *out)
{
	SCOPED_TEXT path = xasprintf("/proc/%s/%s", pid, name), word = NULL;
	FILE *f = fopen(path, "re");
	size_t room = 0;

	out->list = xcalloc(1, sizeof(*out->list));
	while (f != NULL && getdelim(&word, &room, '\0', f) > 0)
		arguments_add(out, "%s", word);
	/* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): the analyser does not know that `word` frees itself */
	if (f == NULL || ferror(f))
		fatal(EXIT_FAILURE,
		    "--" OWN_PREFIX "check needs the pid of etcd, and its user or root: cannot read %s",
		    path);
	fclose(f);
}

static bool has_launcher_variable(const struct arguments *environment)
{
	for (size_t i = 0; i < environment->count; i++)
		if (bytes_begins(bytes_text(environment->list[i]), bytes_text(LAUNCHER_VARIABLE "=")))
			return true;
	return false;
}

void running_etcd_read(const char *pid, struct arguments *command_line, struct arguments *environment)
{
	SCOPED_TEXT directory = xasprintf("/proc/%s/cwd", pid);

	if (strcmp(pid, "0") == 0)
		fatalx(EXIT_FAILURE, "the pid 0 means that etcd is stopped; give --" OWN_PREFIX
				     "check without a pid, and with etcd's flags");
	read_process_words(pid, "cmdline", command_line);
	read_process_words(pid, "environ", environment);
	if (command_line->count == 0)
		fatalx(EXIT_FAILURE, "process %s has no command line; give the pid of etcd", pid);
	if (strstr(basename(command_line->list[0]), "holdfastd") != NULL ||
	    has_launcher_variable(environment))
		fatalx(EXIT_FAILURE, "process %s is already running Holdfast", pid);
	if (strstr(basename(command_line->list[0]), "etcd") == NULL)
		fatalx(EXIT_FAILURE, "process %s is not etcd, but %s", pid, command_line->list[0]);
	if (chdir(directory) == -1)
		fatal(EXIT_FAILURE, "cannot change into %s", directory);
}
