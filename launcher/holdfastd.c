#include "launcher/holdfastd.h"

#include <fcntl.h>
#include <libgen.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/os/one_program.h"
#include "common/report/etcd_words.h"
#include "common/report/log.h"
#include "config.h"
#include "launcher/child.h"
#include "launcher/member_dir.h"

static char *find_holdfastd(void)
{
	char *self = realpath("/proc/self/exe", NULL);
	char *path = xasprintf("%s/holdfastd", self != NULL ? dirname(self) : SBINDIR);

	free(self);
	if (access(path, X_OK) == 0)
		return path;
	if (access(SBINDIR "/holdfastd", X_OK) == -1)
		fatal(EXIT_FAILURE, "cannot find holdfastd at %s or in " SBINDIR, path);
	free(path);
	return xstrdup(SBINDIR "/holdfastd");
}

void holdfastd_become(const struct arguments *a, char *const *command_line)
{
	for (size_t i = 0; i <= a->count; i++) {
		SCOPED_TEXT name = xasprintf(LAUNCHER_ARGUMENT_VARIABLE, i);

		if ((i < a->count ? setenv(name, a->list[i], 1) : unsetenv(name)) == -1)
			fatal(EXIT_FAILURE, "cannot set %s", name);
	}
	execv(a->list[0], command_line);
	fatal(EXIT_FAILURE, "cannot run %s", a->list[0]);
}

bool holdfastd_run(struct arguments *a, const char *const *flags)
{
	const pid_t child = child_fork();

	if (child == 0) {
		dup2(open("/dev/null", O_WRONLY | O_CLOEXEC), STDOUT_FILENO);
		for (; *flags != NULL; flags++)
			arguments_add(a, "%s", *flags);
		holdfastd_become(a, (char *[]){ "holdfastd", NULL });
	}
	return child_has_succeeded(child);
}

/* A relative path gets ./, so that holdfastd expands no ~ in it. */
static char *anchor_path(const char *given)
{
	return xasprintf("%s%s", given[0] == '/' ? "" : "./", given);
}

static char *choose_data_dir(const struct settings *s)
{
	const char *given = s->values[FLAG_DATA_DIR];

	return given != NULL ? anchor_path(given) : xasprintf("./%s.etcd", settings_text(s, FLAG_NAME));
}

struct member_paths holdfastd_paths(const struct settings *s)
{
	struct member_paths paths = { .data = choose_data_dir(s) };

	paths.node = xasprintf("%s/" MEMBER_DIR_NODE, paths.data);
	if (s->values[FLAG_WAL_DIR] != NULL)
		paths.wal = anchor_path(s->values[FLAG_WAL_DIR]);
	return paths;
}

struct arguments holdfastd_begin(const struct member_paths *paths)
{
	struct arguments a = { 0 };
	SCOPED_TEXT program = one_program_path != NULL ? one_program_path() : find_holdfastd();

	arguments_add(&a, "%s", program);
	arguments_add(&a, "--config=/dev/null");
	arguments_add(&a, "--node-data=%s", paths->node);
	if (paths->wal != NULL)
		arguments_add(&a, "--etcd-wal-dir=%s", paths->wal);
	return a;
}

void holdfastd_add_takeover(const struct settings *s, const struct member_paths *paths, struct arguments *a)
{
	arguments_add(a, "--etcd-take-over=%s", paths->data);
	arguments_add(
	    a, "--etcd-take-over-alone=%s", settings_is_on(s, FLAG_FORCE_NEW_CLUSTER) ? "yes" : "no");
}
