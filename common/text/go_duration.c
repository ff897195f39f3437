#include "common/text/go_duration.h"

static bool is_digit_at(struct bytes text, size_t at)
{
	return at < text.size && text.data[at] >= '0' && text.data[at] <= '9';
}

/* Parses the unit at *at. Returns its nanoseconds, or 0 if there is none. */
static int64_t parse_duration_unit(struct bytes text, size_t *at)
{
	static const struct {
		const char *name;
		int64_t ns;
	} units[] = { { "ns", 1 }, { "us", 1000 }, { "\u00b5s", 1000 }, { "\u03bcs", 1000 },
		{ "ms", 1000000 }, { "s", 1000000000 }, { "m", 60000000000 }, { "h", 3600000000000 } };
	size_t begin = *at;

	while (*at < text.size && text.data[*at] != '.' && !is_digit_at(text, *at))
		++*at;
	for (size_t i = 0; i < countof(units); i++)
		if (bytes_equal(bytes_between(text, begin, *at), bytes_text(units[i].name)))
			return units[i].ns;
	return 0;
}

/* Adds a number with its unit, such as "1.5s", to *ns. Returns false if it is malformed. */
static bool add_duration_term(struct bytes text, size_t *at, int64_t *ns, bool *overflows)
{
	int64_t whole = 0, fraction = 0, unit;
	double scale = 1;
	size_t digits = 0;

	for (; is_digit_at(text, *at); ++*at, digits++)
		*overflows |= ckd_mul(&whole, whole, 10) || ckd_add(&whole, whole, text.data[*at] - '0');
	if (*at < text.size && text.data[*at] == '.')
		for (++*at; is_digit_at(text, *at); ++*at, digits++)
			if (scale < 1e18) {
				fraction = (fraction * 10) + (text.data[*at] - '0');
				scale *= 10;
			}
	unit = parse_duration_unit(text, at);
	*overflows |= ckd_mul(&whole, whole, unit) || ckd_add(ns, *ns, whole) ||
		      ckd_add(ns, *ns, (int64_t)((double)fraction * ((double)unit / scale)));
	return digits > 0 && unit > 0;
}

enum go_duration go_duration_parse(struct bytes text, int64_t *ns)
{
	size_t at = text.size > 0 && (text.data[0] == '-' || text.data[0] == '+');
	bool overflows = false;

	*ns = 0;
	if (text.size == at + 1 && text.data[at] == '0')
		return GO_DURATION_OK;
	do {
		if (!add_duration_term(text, &at, ns, &overflows))
			return GO_DURATION_MALFORMED;
	} while (at < text.size);
	*ns = (overflows ? INT64_MAX : *ns) * (text.data[0] == '-' ? -1 : 1);
	return overflows ? GO_DURATION_TOO_LARGE : GO_DURATION_OK;
}
