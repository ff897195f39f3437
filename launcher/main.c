#define _GNU_SOURCE /* environ */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/report/log.h"
#include "config.h"
#include "launcher/check.h"
#include "launcher/command_line.h"
#include "launcher/holdfastd.h"
#include "launcher/member_dir.h"
#include "launcher/translate.h"

/* The program etcd. It turns etcd's flags into options, and becomes holdfastd. */

/* Whoever starts etcd does not expect PORT or JOIN to mean anything. */
static void forget_short_variables(void)
{
#define FLAG(...)
#define VARIABLE(name, ...) unsetenv(name);
#include "common/conf/flag.def"
#undef VARIABLE
#undef FLAG
}

static bool has_own_flag(const struct settings *s, const char *flag)
{
	for (size_t i = 0; i < s->own.count; i++)
		if (strcspn(s->own.list[i], "=") == strlen(flag) &&
		    strncmp(s->own.list[i], flag, strlen(flag)) == 0)
			return true;
	return false;
}

/* These flags of holdfastd start nothing, so the directory stays as it is. */
static bool only_asks(const struct settings *s)
{
	static const char *const questions[] = { "--print", "--T", "--test", "--t", "--help", "--version" };

	for (size_t q = 0; q < countof(questions); q++)
		if (has_own_flag(s, questions[q]))
			return true;
	return false;
}

__attribute__((noreturn)) static void start_member(const struct settings *s, char **argv)
{
	const struct member_paths paths = holdfastd_paths(s);
	struct arguments a = holdfastd_begin(&paths);

	translate_log_flags(s, &a);
	log_info("this is Holdfast " PACKAGE_VERSION " running in place of etcd");
	translate_flags(s, &a);
	translate_own_flags(s, &a);
	if (only_asks(s))
		holdfastd_become(&a, argv);
	/* Before the directory is made: installers take one that is not empty for that of a member. */
	if (!holdfastd_run(&a, (const char *[]){ "-T", NULL }))
		fatalx(EXIT_FAILURE, "this member cannot start with these flags");

	if (!member_dir_claim(paths.data, paths.wal, settings_join(s), has_own_flag(s, "--restore")))
		holdfastd_add_takeover(s, &paths, &a);
	else if (settings_is_on(s, FLAG_FORCE_NEW_CLUSTER) && access(paths.node, F_OK) == 0 &&
		 !holdfastd_run(&a, (const char *[]){ "--recover-alone", "--yes", NULL }))
		fatalx(EXIT_FAILURE, "--force-new-cluster failed");
	holdfastd_become(&a, argv);
}

int main(int argc, char **argv)
{
	struct settings s = { 0 };

	(void)argc;
	log_open("launcher");
	translate_log_format(true);
	command_line_read(&s, argv, environ);
	forget_short_variables();
	if (!s.checks)
		start_member(&s, argv);
	_exit(check_swap(&s));
}
