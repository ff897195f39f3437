#define _GNU_SOURCE
#include <dirent.h>
#include <err.h>
#include <fcntl.h>
#include <linux/close_range.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sysexits.h>
#include <unistd.h>

#include "common/conf/etcd_mode.h"
#include "common/report/etcd_words.h"
#include "common/report/journal.h"
#include "config.h"
#include "daemon/advertised.h"
#include "daemon/args.h"
#include "daemon/backup_keys.h"
#include "daemon/core_dumps.h"
#include "daemon/credentials.h"
#include "daemon/offline.h"
#include "daemon/reload_client.h"
#include "daemon/preflight.h"
#include "daemon/promote.h"
#include "daemon/supervisor.h"
#include "daemon/volume_fit.h"

/* The Makefile defines COMMIT: "+69b4a20" in a git checkout that is not at a version's tag, otherwise "". */
#define VERSION_LINE PACKAGE_NAME " " PACKAGE_VERSION COMMIT

/* What close_range() does from Linux 5.11 on. */
static void mark_listed_descriptors(void)
{
	DIR *list = opendir("/proc/self/fd");

	if (list == NULL)
		return;
	for (const struct dirent *entry; (entry = readdir(list)) != NULL;)
		if (atoi(entry->d_name) > STDERR_FILENO)
			fcntl(atoi(entry->d_name), F_SETFD, FD_CLOEXEC);
	closedir(list);
}

/* Descriptors 0 to 2 must be open. Otherwise a socket could get one of these numbers, and receive the log. All other
 * inherited descriptors are kept from the workers. */
static void tidy_descriptors(void)
{
	int fd;

	while ((fd = open("/dev/null", O_RDWR)) != -1 && fd <= STDERR_FILENO)
		;
	if (fd != -1)
		close(fd);
	if (close_range(STDERR_FILENO + 1, ~0u, CLOSE_RANGE_CLOEXEC) == -1)
		mark_listed_descriptors();
}

/* Under the program etcd, the command line is etcd's. The process takes its name too, which exec has changed. */
static char **take_launcher_arguments(char **argv)
{
	static char **arguments;
	const char *format = getenv(LAUNCHER_VARIABLE);
	size_t count = 0;

	if (format == NULL)
		return argv;
	prctl(PR_SET_NAME, basename(argv[0]));
	log_open("supervisor");
	log_set_json(strcmp(format, "json") == 0);
	do {
		SCOPED_TEXT name = xasprintf(LAUNCHER_ARGUMENT_VARIABLE, count);

		arguments = xreallocarray(arguments, count + 1, sizeof(*arguments));
		arguments[count] = getenv(name);
		unsetenv(name);
	} while (arguments[count++] != NULL);
	return count > 1 ? arguments : argv;
}

static void print_conf(const struct conf *c)
{
	SCOPED_BUF text = { 0 };

	conf_print(c, &text);
	fputs(buf_text(&text), stdout);
}

static void name_files_read(struct conf *c)
{
	if (c->files_read.size > 0)
		log_info("read %s", buf_text(&c->files_read));
	else
		log_info("no configuration file was read; specify one with -c");
}

static void must_read_credentials(struct conf *c, bool tests)
{
	struct buf why = { 0 };
	const enum err e = tests ? credentials_test(c, &why) : credentials_read(c, NULL, &why);

	if (e == ERR_OK)
		return;
	if (etcd_mode_has(c, ETCD_MODE_EXIT_STATUS))
		fatalx(EX_CONFIG, "%s", buf_text(&why));
	warnx("%s", buf_text(&why));
	_exit(e == ERR_PERMISSION ? EX_NOPERM : EX_CONFIG);
}

static int run_node(struct conf *c, char **argv)
{
	signal(SIGPIPE, SIG_IGN);
	log_own_stderr();
	log_open("supervisor");
	journal_use(JOURNAL_SOCKET);
	log_set_level(c->log_level);
	backup_keys_read(c, NULL);
	return supervise(c, argv);
}

int main(int argc, char **argv)
{
	struct args_offline offline;
	struct conf *c;
	int status = EX_OK;
	enum args_what what;

	(void)argc;
	tidy_descriptors();
	argv = take_launcher_arguments(argv);
	what = args_read(argv, &c, &offline);
	if (c != NULL) {
		log_set_json(conf_logs_json(c));
		log_set_fatal_status(etcd_mode_has(c, ETCD_MODE_EXIT_STATUS) ? EXIT_FAILURE : 0);
		volume_fit(c, volume_measure(c->node_data));
		if (!c->node_core_dumps)
			core_dumps_forbid();
	}
	if (what == ARGS_RUN || what == ARGS_TEST || what == ARGS_RECOVER)
		must_read_credentials(c, what == ARGS_TEST);
	else if (c != NULL)
		credentials_settle_address(c);
	switch (what) {
	case ARGS_RUN:
		return run_node(c, argv);
	case ARGS_TEST:
		name_files_read(c);
		preflight_check(c);
		advertised_check(c);
		puts("the configuration is good");
		break;
	case ARGS_CHECK_ETCD:
		log_set_json(false);
		must_read_credentials(c, true);
		if (c->etcd_take_over[0] != '\0')
			offline_check_etcd(c);
		break;
	case ARGS_PRINT:
		print_conf(c);
		break;
	case ARGS_RESTORE:
	case ARGS_RECOVER:
	case ARGS_YES:
	case ARGS_REVISION_FLOOR:
	case ARGS_REVISION_BASE:
	case ARGS_UNTIL:
	case ARGS_FOLLOW:
	case ARGS_RESET_ACCESS:
		offline_run(c, what, &offline);
	case ARGS_PROMOTE:
	case ARGS_FORCE:
		status = promote_standby(c->node_data, offline.forces);
		break;
	case ARGS_RELOAD:
		status = reload_client_run(offline.pid);
		break;
	case ARGS_MAKE_SECRET:
		credentials_make_secret(offline.secret);
		break;
	case ARGS_HELP:
		args_print_help(stdout);
		break;
	case ARGS_VERSION:
		puts(VERSION_LINE);
		break;
	case ARGS_BUILD:
		puts(VERSION_LINE "\nbuilt by a C compiler of version " __VERSION__);
		break;
	}
	conf_free(c);
	return status;
}
