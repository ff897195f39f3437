#define _GNU_SOURCE /* pipe2 */
#include "launcher/check.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/report/log.h"
#include "launcher/child.h"
#include "launcher/holdfastd.h"
#include "launcher/member_dir.h"
#include "launcher/translate.h"

/* --- the judgement --- */

static void add_all_options(const struct settings *s, struct arguments *a)
{
	translate_flags(s, a);
	translate_own_flags(s, a);
}

/* Adds a part of the options, unless this program or holdfastd refuses it. A refusal ends the process, so a child tries first. */
static bool try_part(const struct settings *s, translation part, struct arguments *a, bool is_quiet)
{
	const pid_t child = child_fork();

	if (child == 0) {
		if (is_quiet)
			dup2(open("/dev/null", O_WRONLY | O_CLOEXEC), STDERR_FILENO);
		part(s, a);
		_exit(
		    holdfastd_run(a, (const char *[]){ "--check-etcd", NULL }) ? EXIT_SUCCESS : EXIT_FAILURE);
	}
	if (!child_has_succeeded(child))
		return false;
	part(s, a);
	return true;
}

/* The check goes on without the parts that are refused. */
static void add_accepted_options(const struct settings *s, struct arguments *a)
{
	for (const translation *part = translations; *part != NULL; part++)
		try_part(s, *part, a, false);
	try_part(s, translate_own_flags, a, false);
}

static bool judge_swap(const struct settings *s)
{
	const struct member_paths paths = holdfastd_paths(s);
	struct arguments a = holdfastd_begin(&paths);
	bool is_accepted = true;

	if (!try_part(s, add_all_options, &a, true)) {
		is_accepted = false;
		add_accepted_options(s, &a);
	}
	is_accepted &= member_dir_fits_guard(paths.data, paths.wal, settings_join(s));
	holdfastd_add_takeover(s, &paths, &a);
	return holdfastd_run(&a, (const char *[]){ "--check-etcd", NULL }) && is_accepted;
}

/* --- the report --- */

struct report {
	struct buf said; /* each line between two line feeds; holdfastd repeats its warnings at each run */
	unsigned problems;
};

static void report_line(struct report *r, const char *line)
{
	static const struct {
		const char *mark, *kind;
	} marks[] = { { "] error: ", "problem" }, { "] warning: ", "warning" }, { "] info: ", "note" } };
	const char *bracket = strchr(line, ']'), *kind = "problem", *text = line;
	char *finding;

	for (size_t i = 0; text == line && bracket != NULL && i < countof(marks); i++)
		if (bytes_begins(bytes_text(bracket), bytes_text(marks[i].mark))) {
			kind = marks[i].kind;
			text = bracket + strlen(marks[i].mark);
		}
	finding = xasprintf("\n%s: %s", kind, text);
	if (strstr(buf_text(&r->said), finding) == NULL) {
		buf_append_text(&r->said, finding);
		r->problems += strcmp(kind, "problem") == 0;
		fputs(finding + 1, stdout);
		fflush(stdout);
	}
	free(finding);
}

/* Returns the number of problems. */
static unsigned report_log(int fd)
{
	struct report r = { .problems = 0 };
	FILE *log = fdopen(fd, "r");
	SCOPED_TEXT line = NULL;
	size_t room = 0;

	if (log == NULL)
		fatal(EXIT_FAILURE, "cannot read the findings");
	while (getline(&line, &room, log) > 0)
		report_line(&r, line);
	/* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): the analyser does not know that `line` frees itself */
	fclose(log);
	buf_free(&r.said);
	return r.problems;
}

int check_swap(const struct settings *s)
{
	unsigned problems;
	bool is_ready;
	pid_t child;
	int ends[2];

	if (pipe2(ends, O_CLOEXEC) == -1)
		fatal(EXIT_FAILURE, "cannot create a pipe");
	if ((child = child_fork()) == 0) {
		dup2(ends[1], STDERR_FILENO);
		translate_log_format(false);
		_exit(judge_swap(s) ? EXIT_SUCCESS : EXIT_FAILURE);
	}
	close(ends[1]);
	problems = report_log(ends[0]);
	is_ready = child_has_succeeded(child) && problems == 0;
	if (is_ready)
		puts("This member is ready for the swap. Run the check on the other members too.");
	else if (problems == 0)
		puts("The check has ended before it was complete. Do not swap yet.");
	else
		printf("This member is not ready for the swap. Fix %s, and check again.\n",
		    problems == 1 ? "the problem" : "the problems");
	fflush(stdout);
	return is_ready ? EXIT_SUCCESS : EXIT_FAILURE;
}
