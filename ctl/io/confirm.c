#include "ctl/io/confirm.h"

#include <ctype.h>
#include <poll.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/text/escape.h"
#include "ctl/cli/options.h"
#include "ctl/io/output.h"
#include "ctl/io/typed.h"

#define QUESTION_BYTES_MOST 8192
#define ANSWER_BYTES_MOST 8
#define PATIENCE_MS (10 * 60 * 1000)

static bool may_ask_question(void)
{
	/* The foreground group is -1 for a terminal that is not the controlling one, which any process may read. */
	const pid_t foreground = tcgetpgrp(STDIN_FILENO);

	/* A job of lock or run may begin long after its user has left, and a question would hold its lock. */
	if (getenv("HOLDFAST_LEASE") != NULL)
		return false;
	return !option_given(OPT_YES) && isatty(STDIN_FILENO) && (foreground <= 0 || foreground == getpgrp());
}

bool confirm_is_due(void)
{
	return may_ask_question() && typed_by_person();
}

static void show_question(const char *question)
{
	SCOPED_BUF line = { 0 };

	escape_text(&line, bytes_text(question), "");
	buf_append_text(&line, " [y/N] ");
	output_live("");
	output_flush(stdout);
	output_bytes(stderr, buf_bytes(&line));
	/* Nobody can answer a question that has only gone into a file. */
	if (!isatty(STDERR_FILENO) && write(STDIN_FILENO, line.data, line.size) == -1)
		remark("cannot show the question on the terminal");
}

/* Reads single bytes, so that the lines after the answer stay for the shell. */
static bool read_confirmation(void)
{
	struct pollfd terminal = { .fd = STDIN_FILENO, .events = POLLIN };
	char answer[ANSWER_BYTES_MOST] = "";
	size_t size = 0;
	unsigned char c = 0;

	while (poll(&terminal, 1, PATIENCE_MS) == 1 && read(STDIN_FILENO, &c, 1) == 1) {
		if (c == '\n' || c == '\r')
			return strcmp(answer, "y") == 0 || strcmp(answer, "yes") == 0;
		if (!isblank(c) && size < sizeof(answer) - 1)
			answer[size++] = (char)tolower(c);
	}
	output_bytes(stderr, bytes_text("\n"));
	return false;
}

__attribute__((format(printf, 1, 0))) static void ask_question(const char *format, va_list args)
{
	char question[QUESTION_BYTES_MOST];

	(void)vsnprintf(question, sizeof(question), format, args);
	show_question(question);
	if (!read_confirmation())
		quit(EXIT_FAILED, "nothing was changed; answer y to continue, or add --yes");
}

void confirm_ask(const char *format, ...)
{
	va_list args;

	if (!confirm_is_due())
		return;
	va_start(args, format);
	ask_question(format, args);
	va_end(args);
}

bool confirm_demand(const char *format, ...)
{
	va_list args;

	if (!may_ask_question())
		return option_given(OPT_YES);
	va_start(args, format);
	ask_question(format, args);
	va_end(args);
	return true;
}
