#include "launcher/go_values.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "common/text/quantity.h"

#define DIGITS "0123456789"

/* Moves *text behind a prefix that names the base. Go refuses 08 and 09, which can only be decimal. */
static unsigned take_base(const char **text)
{
	const char *at = *text;
	const int letter = at[0] == '0' ? tolower((unsigned char)at[1]) : 0;

	if (letter != 'x' && letter != 'o' && letter != 'b')
		return at[0] == '0' && strpbrk(at, "89") == NULL ? 8 : 10;
	*text += at[2] == '_' ? 3 : 2;
	return letter == 'x' ? 16 : letter == 'o' ? 8 : 2;
}

bool go_parse_integer(const char *text, int64_t *out)
{
	static const char digits[] = DIGITS "abcdef";
	const char *at = text + (text[0] == '-' || text[0] == '+');
	const unsigned base = take_base(&at);
	int64_t n = 0;

	for (;; at += 1 + (at[1] == '_')) {
		const char *digit = memchr(digits, tolower((unsigned char)*at), base);

		if (digit == NULL)
			return false;
		if (__builtin_mul_overflow(n, base, &n) || __builtin_add_overflow(n, digit - digits, &n))
			n = INT64_MAX;
		if (at[1] == '\0')
			break;
	}
	*out = text[0] == '-' ? -n : n;
	return true;
}

/* Adds one number with its unit, and moves *text behind it. */
static bool add_duration_part(const char **text, double *ns)
{
	static const struct {
		const char *name;
		double ns;
	} units[] = { { "ns", 1 }, { "us", 1e3 }, { "\xc2\xb5s", 1e3 }, { "\xce\xbcs", 1e3 }, { "ms", 1e6 },
		{ "s", 1e9 }, { "m", 60e9 }, { "h", 3600e9 } };
	const char *unit = *text + strspn(*text, DIGITS ".");
	const struct bytes name = bytes_of(unit, strcspn(unit, DIGITS "."));
	char *end;
	const double n = strtod(*text, &end);

	for (size_t i = 0; end == unit && unit > *text && i < sizeof(units) / sizeof(units[0]); i++)
		if (bytes_equal(name, bytes_text(units[i].name))) {
			*ns += n * units[i].ns;
			*text = unit + name.size;
			return true;
		}
	return false;
}

bool go_parse_duration(const char *text, uint64_t *ns)
{
	const char *at = text + (text[0] == '-' || text[0] == '+');
	double sum = 0;

	if (!quantity_parse_ns(bytes_text(at), ns)) {
		do {
			if (!add_duration_part(&at, &sum))
				return false;
		} while (*at != '\0');
		*ns = sum < (double)INT64_MAX ? (uint64_t)(sum + 0.5) : INT64_MAX;
	}
	if (text[0] == '-')
		*ns = 0;
	return true;
}
