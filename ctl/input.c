#include "ctl/input.h"

#include <errno.h>
#include <string.h>

#include "ctl/output.h"

static bool path_is_standard(const char *path)
{
	return path == NULL || strcmp(path, "-") == 0;
}

static FILE *input_open(const char *path)
{
	FILE *f = path_is_standard(path) ? stdin : fopen(path, "re");

	if (f == NULL)
		quit(EXIT_FAILED, "cannot read %s: %s", path, strerror(errno));
	return f;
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
