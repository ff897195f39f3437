#define _GNU_SOURCE
#include "ctl/io/output.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/text/escape.h"
#include "ctl/io/typed.h"

#define BRIEF_BYTES 48
#define CHARACTER_BYTES_MOST 4

static bool closed; /* standard output, at the start */

void output_init(void)
{
	/* Each gets a descriptor that can be neither read nor written, and that CMD does not inherit. */
	for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) {
		if (fcntl(fd, F_GETFD) != -1)
			continue;
		closed |= fd == STDOUT_FILENO;
		if (open("/", O_PATH | O_CLOEXEC) != fd)
			_exit(EXIT_FAILED);
	}
}

bool output_is_closed(void)
{
	return closed;
}

void output_require(void)
{
	if (closed)
		quit(EXIT_FAILED, "cannot write the output: standard output is closed");
}

void output_live(const char *text)
{
	static bool shown;

	if ((shown || *text != '\0') && output_is_for_person(stderr))
		fprintf(stderr, "\r%s\033[K", text);
	shown = *text != '\0';
}

static void write_remark(const char *format, va_list args)
{
	char text[4096];

	vsnprintf(text, sizeof(text), format, args);
	output_live("");
	fflush(stdout);
	fputs("holdfastctl: ", stderr);
	output_escaped(stderr, bytes_text(text));
	fputc('\n', stderr);
}

void remark(const char *format, ...)
{
	va_list args;

	va_start(args, format);
	write_remark(format, args);
	va_end(args);
}

static void (*before_quit)(void);

void quit_with(void (*clean_up)(void))
{
	before_quit = clean_up;
}

void quit(int status, const char *format, ...)
{
	va_list args;

	va_start(args, format);
	write_remark(format, args);
	va_end(args);
	fflush(NULL);
	if (before_quit != NULL)
		before_quit();
	_exit(status);
}

void output_bytes(FILE *to, struct bytes b)
{
	if (b.size > 0)
		fwrite(b.data, 1, b.size, to);
}

static void escape_except(FILE *to, struct bytes b, const char *kept)
{
	SCOPED_BUF safe = { 0 };

	escape_text(&safe, b, kept);
	output_bytes(to, buf_bytes(&safe));
}

void output_escaped(FILE *to, struct bytes b)
{
	escape_except(to, b, "");
}

void output_brief(FILE *to, struct bytes b)
{
	size_t size = b.size < BRIEF_BYTES ? b.size : BRIEF_BYTES;

	while (size < b.size && size > BRIEF_BYTES - CHARACTER_BYTES_MOST && (b.data[size] & 0xc0) == 0x80)
		size--;
	output_escaped(to, bytes_of(b.data, size));
	if (size < b.size)
		fputs("...", to);
}

void output_fact(const char *label, const char *text)
{
	printf("%-*s ", OUTPUT_LABEL_COLUMNS, label);
	output_escaped(stdout, bytes_text(*text != '\0' ? text : "-"));
	putchar('\n');
}

bool output_is_terminal(FILE *f)
{
	static int known = -1; /* a list asks for each record */

	if (known == -1)
		known = isatty(STDOUT_FILENO);
	return f == stdout ? known : isatty(fileno(f));
}

bool output_is_for_person(FILE *f)
{
	static int is_typed = -1;

	if (!output_is_terminal(f))
		return false;
	if (is_typed == -1)
		is_typed = typed_by_person();
	return is_typed;
}

void output_text(FILE *to, struct bytes b)
{
	if (output_is_terminal(to))
		escape_except(to, b, "\\\t\n");
	else
		output_bytes(to, b);
}

void output_flush(FILE *f)
{
	if (fflush(f) == 0 && !ferror(f))
		return;
	if (f == stdout)
		output_require();
	quit(EXIT_FAILED, "cannot write the output: %s", strerror(errno));
}

void output_require_reader(FILE *f)
{
	struct pollfd p = { .fd = fileno(f) };

	if (poll(&p, 1, 0) != 1 || (p.revents & (POLLERR | POLLHUP)) == 0)
		return;
	raise(SIGPIPE);
	quit(EXIT_FAILED, "cannot write the output: %s", strerror(EPIPE));
}

static bool wants_colour(void)
{
	const char *no = getenv("NO_COLOR"), *term = getenv("TERM");

	return (no == NULL || *no == '\0') && term != NULL && strcmp(term, "dumb") != 0 &&
	       output_is_for_person(stdout);
}

void output_coloured(enum colour c, const char *text)
{
	bool coloured = c != COLOUR_NONE && wants_colour();

	if (coloured)
		printf("\033[%dm", c);
	output_escaped(stdout, bytes_text(text));
	if (coloured)
		fputs("\033[0m", stdout);
}

struct quantity quantity_duration(uint64_t ms)
{
	static const struct {
		char name;
		uint64_t ms;
	} units[] = { { 'd', 86400000 }, { 'h', 3600000 }, { 'm', 60000 }, { 's', 1000 } };
	struct quantity q = { "" };

	if (ms < 10000) {
		snprintf(q.text, sizeof(q.text), ms < 1000 ? "%gms" : "%gs",
		    ms < 1000 ? (double)ms : (double)(ms - ms % 100) / 1000);
		return q;
	}
	for (size_t i = 0; i < countof(units); ms %= units[i++].ms)
		if (ms >= units[i].ms)
			snprintf(q.text + strlen(q.text), sizeof(q.text) - strlen(q.text), "%" PRIu64 "%c",
			    ms / units[i].ms, units[i].name);
	return q;
}
