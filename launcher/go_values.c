#include "launcher/go_values.h"

#include <ctype.h>
#include <string.h>

#include "common/text/go_duration.h"
#include "common/text/hex.h"
#include "common/text/quantity.h"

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
	const char *at = text + (text[0] == '-' || text[0] == '+');
	const unsigned base = take_base(&at);
	int64_t n = 0;

	for (;; at += 1 + (at[1] == '_')) {
		const int digit = hex_digit((uint8_t)*at);

		if (digit < 0 || (unsigned)digit >= base)
			return false;
		if (ckd_mul(&n, n, base) || ckd_add(&n, n, digit))
			n = INT64_MAX;
		if (at[1] == '\0')
			break;
	}
	*out = text[0] == '-' ? -n : n;
	return true;
}

bool go_parse_duration(const char *text, uint64_t *ns)
{
	const char *at = text + (text[0] == '-' || text[0] == '+');
	int64_t as_go;

	if (!quantity_parse_ns(bytes_text(at), ns)) {
		if (go_duration_parse(bytes_text(text), &as_go) == GO_DURATION_MALFORMED)
			return false;
		*ns = (uint64_t)as_go;
	}
	if (text[0] == '-')
		*ns = 0;
	return true;
}
