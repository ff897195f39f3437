#include "worker/api/consul/query.h"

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
	for (size_t i = 0; i < sizeof(units) / sizeof(units[0]); i++)
		if (bytes_equal(bytes_between(text, begin, *at), bytes_text(units[i].name)))
			return units[i].ns;
	return 0;
}

/* Parses a number with its unit, such as "1.5s". */
static bool parse_duration_term(struct bytes text, size_t *at, int64_t *ns)
{
	int64_t whole = 0, fraction = 0, unit;
	double scale = 1;
	size_t digits = 0;

	for (; is_digit_at(text, *at); ++*at, digits++)
		if (__builtin_mul_overflow(whole, 10, &whole) ||
		    __builtin_add_overflow(whole, text.data[*at] - '0', &whole))
			return false;
	if (*at < text.size && text.data[*at] == '.')
		for (++*at; is_digit_at(text, *at); ++*at, digits++)
			if (scale < 1e18) {
				fraction = fraction * 10 + (text.data[*at] - '0');
				scale *= 10;
			}
	unit = parse_duration_unit(text, at);
	return digits > 0 && unit > 0 && !__builtin_mul_overflow(whole, unit, ns) &&
	       !__builtin_add_overflow(*ns, (int64_t)((double)fraction * ((double)unit / scale)), ns);
}

bool consul_parse_duration(struct bytes text, int64_t *ns)
{
	size_t at = text.size > 0 && (text.data[0] == '-' || text.data[0] == '+');
	int64_t term;

	*ns = 0;
	if (text.size == 0 || text.size > CONSUL_DURATION_BYTES_MAX)
		return false;
	if (text.size == at + 1 && text.data[at] == '0')
		return true;
	do {
		if (!parse_duration_term(text, &at, &term) || __builtin_add_overflow(*ns, term, ns))
			return false;
	} while (at < text.size);
	if (text.data[0] == '-')
		*ns = -*ns;
	return true;
}
