#define _GNU_SOURCE /* environ */
#include <fcntl.h>
#include <libgen.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/report/log.h"
#include "config.h"
#include "launcher/command_line.h"
#include "launcher/member_dir.h"
#include "launcher/translate.h"

/* The program etcd. It turns etcd's flags into options, and becomes holdfastd. */

static char *find_holdfastd(void)
{
	char *self = realpath("/proc/self/exe", NULL);
	char *path = xasprintf("%s/holdfastd", self != NULL ? dirname(self) : SBINDIR);

	free(self);
	if (access(path, X_OK) == 0)
		return path;
	free(path);
	return xstrdup(SBINDIR "/holdfastd");
}

/* Whoever starts etcd does not expect PORT or JOIN to mean anything. */
static void forget_short_variables(void)
{
#define FLAG(...)
#define VARIABLE(name, ...) unsetenv(name);
#include "common/conf/flag.def"
#undef VARIABLE
#undef FLAG
}

__attribute__((noreturn)) static void become_holdfastd(const struct arguments *a)
{
	execv(a->list[0], a->list);
	fatal(EXIT_FAILURE, "cannot run %s", a->list[0]);
}

/* Runs holdfastd with further flags, which end with NULL. Only its log is kept. Returns whether it has succeeded. */
static bool run_holdfastd(struct arguments *a, const char *const *flags)
{
	pid_t child = fork();
	int status;

	if (child == -1)
		fatal(EXIT_FAILURE, "cannot fork");
	if (child == 0) {
		prctl(PR_SET_PDEATHSIG, SIGKILL);
		dup2(open("/dev/null", O_WRONLY | O_CLOEXEC), STDOUT_FILENO);
		for (; *flags != NULL; flags++)
			arguments_add(a, "%s", *flags);
		become_holdfastd(a);
	}
	return waitpid(child, &status, 0) == child && status == 0;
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

int main(int argc, char **argv)
{
	struct arguments a = { 0 };
	struct settings s = { 0 };
	char *data_dir, *node_dir, *wal_dir;
	bool alone;

	(void)argc;
	log_open("launcher");
	log_set_json(true);
	command_line_read(&s, argv, environ);
	forget_short_variables();
	data_dir = choose_data_dir(&s);
	wal_dir = s.values[FLAG_WAL_DIR] != NULL ? anchor_path(s.values[FLAG_WAL_DIR]) : NULL;
	node_dir = xasprintf("%s/" MEMBER_DIR_NODE, data_dir);

	arguments_add(&a, "%s", find_holdfastd());
	arguments_add(&a, "--config=/dev/null");
	arguments_add(&a, "--node-data=%s", node_dir);
	translate_log_flags(&s, &a);
	log_info("this is Holdfast " PACKAGE_VERSION " in the place of etcd");
	translate_flags(&s, &a);
	/* As in etcd. After a takeover, all clients wait for the first image. */
	arguments_add(&a, "--raft-image-rate=0");
	for (size_t i = 0; i < s.own.count; i++)
		arguments_add(&a, "%s", s.own.list[i]);
	/* Before the directory is made: installers take one that is not empty for that of a member. */
	if (!run_holdfastd(&a, (const char *[]){ "-T", NULL }))
		fatalx(EXIT_FAILURE, "holdfastd refuses the options that these flags stand for");

	alone = settings_is_on(&s, FLAG_FORCE_NEW_CLUSTER);
	if (!member_dir_claim(
		data_dir, wal_dir, strcmp(settings_text(&s, FLAG_INITIAL_CLUSTER_STATE), "existing") == 0)) {
		arguments_add(&a, "--etcd-take-over=%s", data_dir);
		arguments_add(&a, "--etcd-take-over-alone=%s", alone ? "yes" : "no");
		if (wal_dir != NULL)
			arguments_add(&a, "--etcd-wal-dir=%s", wal_dir);
	} else if (alone && access(node_dir, F_OK) == 0 &&
		   !run_holdfastd(&a, (const char *[]){ "--recover-alone", "--yes", NULL })) {
		fatalx(EXIT_FAILURE, "--force-new-cluster has failed");
	}
	become_holdfastd(&a);
}
