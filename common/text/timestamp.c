#include "common/text/timestamp.h"

#include <string.h>
#include <sys/param.h>
#include <time.h>

#include "common/wire.h"

#define DAY_MS 86400000U
#define ERA_DAYS 146097U
#define DAYS_BEFORE_1970 719468U /* from March 1 of the year 0 */
#define LAST_MS UINT64_C(253402300799999) /* of the year 9999 */

/* strptime() would skip blanks, and take numbers of any width and the 31st of any month. */

static bool is_digit_next(const struct reader *r)
{
	return r->left > 0 && *r->at >= '0' && *r->at <= '9';
}

static int parse_digits(struct reader *r, int digits, int most)
{
	int number = 0;

	for (; digits > 0 && is_digit_next(r); digits--)
		number = number * 10 + (wire_get_u8(r) - '0');
	r->bad = r->bad || digits > 0 || number > most;
	return number;
}

static uint8_t accept_one_of(struct reader *r, const char *marks)
{
	uint8_t mark = wire_get_u8(r);

	r->bad = r->bad || mark == 0 || strchr(marks, mark) == NULL;
	return mark;
}

static int parse_field_after(struct reader *r, const char *marks, int most)
{
	accept_one_of(r, marks);
	return parse_digits(r, 2, most);
}

/* Returns the seconds from 1970 to the beginning of the day. */
static int64_t parse_date(struct reader *r)
{
	struct tm written = { .tm_year = parse_digits(r, 4, 9999) - 1900 }, normalized;
	int64_t seconds;

	written.tm_mon = parse_field_after(r, "-", 12) - 1;
	written.tm_mday = parse_field_after(r, "-", 31);
	normalized = written;
	seconds = timegm(&normalized);
	r->bad = r->bad || normalized.tm_mon != written.tm_mon;
	return seconds;
}

static int parse_fraction_ms(struct reader *r)
{
	int ms = 0;

	if (r->left == 0 || *r->at != '.')
		return 0;
	wire_get_u8(r);
	r->bad = r->bad || !is_digit_next(r);
	for (int weight = 100; !r->bad && is_digit_next(r); weight /= 10)
		ms += weight * parse_digits(r, 1, 9);
	return ms;
}

static int parse_offset_s(struct reader *r)
{
	uint8_t sign = accept_one_of(r, "Zz+-");
	int minutes;

	if (sign == 'Z' || sign == 'z')
		return 0;
	minutes = parse_digits(r, 2, 23) * 60;
	minutes += parse_field_after(r, ":", 59);
	return (sign == '-' ? -minutes : minutes) * 60;
}

bool timestamp_parse(struct bytes text, uint64_t *ms)
{
	struct reader r = reader_of(text);
	int64_t seconds = parse_date(&r);
	int fraction_ms;

	seconds += (int64_t)parse_field_after(&r, "Tt +", 23) * 3600;
	seconds += (int64_t)parse_field_after(&r, ":", 59) * 60;
	seconds += parse_field_after(&r, ":", 60); /* 60 is a leap second */
	fraction_ms = parse_fraction_ms(&r);
	seconds -= parse_offset_s(&r);
	*ms = seconds < 0 ? 0 : (uint64_t)(seconds * 1000 + fraction_ms);
	return reader_done(&r);
}

static void write_two_digits(uint8_t *at, unsigned number)
{
	at[0] = (uint8_t)('0' + (number / 10));
	at[1] = (uint8_t)('0' + (number % 10));
}

/* Each record of a list has a time, and gmtime() with strftime() would cost more than all the rest of it. So this counts by itself, in
 * years that begin in March, and in eras of 400 years from the year 0. */
void timestamp_put(struct buf *to, uint64_t ms)
{
	static const char form[] = "0000-00-00T00:00:00.000Z";
	const uint64_t shown = MIN(ms, LAST_MS);
	const unsigned days = (unsigned)(shown / DAY_MS) + DAYS_BEFORE_1970,
		       of_day = (unsigned)(shown % DAY_MS);
	const unsigned of_era = days % ERA_DAYS;
	const unsigned years = (of_era - (of_era / 1460) + (of_era / 36524) - (of_era / 146096)) / 365;
	const unsigned of_year = of_era - ((365 * years) + (years / 4) - (years / 100));
	const unsigned months = ((5 * of_year) + 2) / 153,
		       year = (days / ERA_DAYS * 400) + years + (months >= 10);
	uint8_t *at = memcpy(buf_extend(to, sizeof(form) - 1), form, sizeof(form) - 1);

	write_two_digits(at, year / 100);
	write_two_digits(at + 2, year % 100);
	write_two_digits(at + 5, ((months + 2) % 12) + 1);
	write_two_digits(at + 8, of_year - (((153 * months) + 2) / 5) + 1);
	write_two_digits(at + 11, of_day / 3600000);
	write_two_digits(at + 14, of_day / 60000 % 60);
	write_two_digits(at + 17, of_day / 1000 % 60);
	write_two_digits(at + 20, of_day % 1000 / 10);
	at[22] = (uint8_t)('0' + (of_day % 10));
}
