#include "worker/etcdfile/release.h"

#include <ctype.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>

#define MINOR_LEAST 4 /* earlier releases make none of the checks */
#define MINORS (RELEASE_MINOR_MOST - MINOR_LEAST + 1)
#define NEVER UINT_MAX
#define NUMBER_DIGITS_MAX 3

static const struct {
	unsigned since[MINORS];
	bool is_assumed;
	const char *entry;
} release_checks[] = {
#define CHECK(NAME, in4, in5, in6, in7, assumed, entry) { { in4, in5, in6, in7 }, assumed, entry },
#include "worker/etcdfile/release.def"
#undef CHECK
};

static unsigned find_release_checks(unsigned minor, unsigned patch)
{
	unsigned checks = 0;

	for (unsigned i = 0; minor >= MINOR_LEAST && i < CHECK_COUNT; i++)
		if (patch >= release_checks[i].since[minor - MINOR_LEAST])
			checks |= 1U << i;
	return checks;
}

/* Reads a dot and a number, and advances *text. */
static bool read_version_part(const char **text, unsigned *number)
{
	const size_t digits = **text == '.' ? strspn(*text + 1, "0123456789") : 0;

	if (digits == 0 || digits > NUMBER_DIGITS_MAX)
		return false;
	*number = (unsigned)strtoul(*text + 1, NULL, 10);
	*text += 1 + digits;
	return true;
}

static bool parse_version_word(const char *word, unsigned *checks)
{
	unsigned minor, patch;

	word += tolower((unsigned char)*word) == 'v';
	if (*word++ != '3' || !read_version_part(&word, &minor) || !read_version_part(&word, &patch) ||
	    minor > RELEASE_MINOR_MOST || (*word != '\0' && strchr("-+~_@ \t\r\n", *word) == NULL))
		return false;
	*checks = find_release_checks(minor, patch);
	return true;
}

bool release_parse(const char *text, unsigned *checks)
{
	/* The name of a program, a package or an image may come first. */
	for (const char *word = text; *word != '\0'; word++)
		if ((word == text || strchr(":- \t", word[-1]) != NULL) && parse_version_word(word, checks))
			return true;
	return false;
}

unsigned release_assumed_checks(void)
{
	unsigned checks = 0;

	for (unsigned i = 0; i < CHECK_COUNT; i++)
		checks |= (unsigned)release_checks[i].is_assumed << i;
	return checks;
}

/* The samples are the first release of each series, and those that have brought a check. */
bool release_sample(size_t n, unsigned *checks)
{
	const size_t series = n % MINORS, row = n / MINORS;
	const unsigned patch = row < CHECK_COUNT ? release_checks[row].since[series] : 0;

	*checks = find_release_checks(MINOR_LEAST + (unsigned)series, patch != NEVER ? patch : 0);
	return row <= CHECK_COUNT;
}

const char *release_describe_entry(enum release_check check)
{
	return release_checks[check].entry;
}
