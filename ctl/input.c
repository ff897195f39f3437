#include "ctl/input.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#include "ctl/output.h"

bool path_is_standard(const char *path)
{
	return path == NULL || strcmp(path, "-") == 0;
}

FILE *input_open(const char *path)
{
	FILE *f = path_is_standard(path) ? stdin : fopen(path, "re");

	if (f == NULL)
		quit(EXIT_FAILED, "cannot read %s: %s", path, strerror(errno));
	return f;
}

uint64_t input_size(FILE *f)
{
	struct stat s;

	return fstat(fileno(f), &s) == 0 && S_ISREG(s.st_mode) ? (uint64_t)s.st_size : 0;
}

bool input_line(FILE *f, struct buf *line)
{
	buf_clear(line);
	for (int c = 0; c != '\n' && (c = getc_unlocked(f)) != EOF;) {
		if (line->size == INPUT_BYTES_MOST)
			quit(EXIT_FAILED, "a line of the input has more than %u bytes", INPUT_BYTES_MOST);
		*buf_extend(line, 1) = (uint8_t)c;
	}
	if (ferror(f))
		quit(EXIT_FAILED, "cannot read the input: %s", strerror(errno));
	return line->size > 0;
}

void input_read(const char *path, size_t most, struct buf *to)
{
	FILE *f = input_open(path);
	const char *name = f == stdin ? "standard input" : path;

	for (size_t got; (got = fread(buf_reserve(to, BUFSIZ), 1, BUFSIZ, f)) > 0;)
		if ((to->size += got) > most)
			quit(EXIT_FAILED, "%s has more than %zu bytes", name, most);
	if (ferror(f))
		quit(EXIT_FAILED, "cannot read %s: %s", name, strerror(errno));
	if (f != stdin)
		fclose(f);
}
