#include "common/text/quantity.h"

#include <stdio.h>
#include <strings.h>

#include "common/text/unicode.h"

#define SECOND UINT64_C(1000000000)

struct unit {
	const char *names; /* each is followed by a space */
	uint64_t factor;
};

static const struct unit time_units[] = {
	{ "w week weeks ", SECOND * 7 * 24 * 3600 },
	{ "d day days ", SECOND * 24 * 3600 },
	{ "h hr hrs hour hours ", SECOND * 3600 },
	{ "m min mins minute minutes ", SECOND * 60 },
	{ "s sec secs second seconds ", SECOND },
	{ "ms msec millisecond milliseconds ", 1000000 },
	{ "us \u00b5s \u03bcs usec ", 1000 },
	{ "ns ", 1 },
	{ NULL, 0 },
};

static const struct unit size_units[] = {
	{ "TiB Ti T ", UINT64_C(1) << 40 },
	{ "GiB Gi G ", 1u << 30 },
	{ "MiB Mi M ", 1u << 20 },
	{ "KiB Ki K ", 1u << 10 },
	{ "TB ", UINT64_C(1000000000000) },
	{ "GB ", 1000000000 },
	{ "MB ", 1000000 },
	{ "kB ", 1000 },
	{ "B byte bytes ", 1 },
	{ NULL, 0 },
};

/* A number with its unit: "1.5 s". */
struct amount {
	uint64_t whole;
	struct bytes fraction, unit;
};

/* Removes and returns the digits, or else the other characters, with which *text begins. */
static struct bytes cut_run(struct bytes *text, bool digits)
{
	struct bytes run = bytes_of(text->data, 0);

	while (run.size < text->size && (run.data[run.size] >= '0' && run.data[run.size] <= '9') == digits)
		run.size++;
	return bytes_take(text, run.size);
}

bool quantity_parse_count(struct bytes text, uint64_t *out)
{
	struct bytes digits = cut_run(&text, true);
	uint64_t value = 0;

	if (digits.size == 0 || text.size > 0)
		return false;
	for (size_t i = 0; i < digits.size; i++)
		if (ckd_mul(&value, value, 10) || ckd_add(&value, value, digits.data[i] - '0'))
			return false;
	*out = value;
	return true;
}

static bool parse_amount(struct bytes *text, struct amount *out)
{
	*out = (struct amount){ 0 };
	if (!quantity_parse_count(cut_run(text, true), &out->whole))
		return false;
	if (bytes_begins(*text, bytes_text("."))) {
		*text = bytes_from(*text, 1);
		if ((out->fraction = cut_run(text, true)).size == 0)
			return false;
	}
	out->unit = unicode_trim(cut_run(text, false));
	return true;
}

/* Returns 0 if the name is not that of a unit. */
static uint64_t find_factor(const struct unit *units, struct bytes name)
{
	for (; units->names != NULL; units++)
		for (const char *at = units->names; *at != '\0'; at += strcspn(at, " ") + 1)
			if (strcspn(at, " ") == name.size &&
			    strncasecmp(at, (const char *)name.data, name.size) == 0)
				return units->factor;
	return 0;
}

/* Adds the amount to *sum. False on overflow. */
static bool add_amount(const struct amount *a, uint64_t factor, uint64_t *sum)
{
	uint64_t whole, part = 0;

	/* From the last digit to the first, which is exact without floating point. */
	for (size_t i = a->fraction.size; i-- > 0;)
		part = (part + (uint64_t)(a->fraction.data[i] - '0') * factor) / 10;
	return !ckd_mul(&whole, a->whole, factor) && !ckd_add(sum, *sum, whole) && !ckd_add(sum, *sum, part);
}

bool quantity_parse_ns(struct bytes text, uint64_t *out)
{
	uint64_t sum = 0, previous = UINT64_MAX;

	text = unicode_trim(text);
	if (bytes_equal(text, bytes_text("0")))
		text = bytes_text("0s");
	do {
		struct amount a;
		uint64_t factor;

		/* Elsewhere "M" is a month. */
		if (!parse_amount(&text, &a) || bytes_equal(a.unit, bytes_text("M")))
			return false;
		if ((factor = find_factor(time_units, a.unit)) == 0 || factor >= previous)
			return false;
		previous = factor;
		if (!add_amount(&a, factor, &sum))
			sum = UINT64_MAX;
	} while (text.size > 0);
	*out = sum;
	return true;
}

bool quantity_parse_ms(struct bytes text, uint64_t *out)
{
	uint64_t ns;

	if (!quantity_parse_ns(text, &ns))
		return false;
	*out = ns / 1000000 + (ns % 1000000 != 0);
	return true;
}

bool quantity_parse_bytes(struct bytes text, uint64_t *out)
{
	uint64_t sum = 0, factor;
	struct amount a;

	text = unicode_trim(text);
	if (!parse_amount(&text, &a) || text.size > 0)
		return false;
	factor = a.unit.size == 0 ? 1 : find_factor(size_units, a.unit);
	/* "4.096" may be meant as 4096. */
	if (factor == 0 || (factor == 1 && a.fraction.size > 0) || !add_amount(&a, factor, &sum))
		return false;
	*out = sum;
	return true;
}

struct scale {
	const char *unit;
	double next; /* how many make the next unit; 0: there is none */
};

static struct quantity scale_quantity(double value, const struct scale *s)
{
	struct quantity q;

	for (; s->next > 0 && value >= s->next; s++)
		value /= s->next;
	snprintf(q.text, sizeof(q.text), value < 10 ? "%.2g %s" : "%.0f %s", value, s->unit);
	return q;
}

struct quantity quantity_bytes(double bytes)
{
	static const struct scale units[] = { { "B", 1024 }, { "KiB", 1024 }, { "MiB", 1024 },
		{ "GiB", 1024 }, { "TiB", 0 } };

	return scale_quantity(bytes, units);
}

struct quantity quantity_seconds(double seconds)
{
	static const struct scale units[] = { { "ms", 1000 }, { "s", 60 }, { "min", 60 }, { "h", 24 },
		{ "d", 0 } };

	return scale_quantity(seconds * 1000, units);
}
