#define _GNU_SOURCE
#include "common/text/moment.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/text/encoding.h"
#include "common/text/quantity.h"

/* A date and a time of day, as far as they have been read. */
struct wall_time {
	struct tm fields;
	bool dated, zoned;
	int days_back, ms;
	long offset_s;
};

static bool parse_time_ago(const char *text, int64_t now_ms, int64_t *out)
{
	struct bytes span = bytes_text(text + (*text == '-'));
	uint64_t ms;

	if (span.size > 4 && strcasecmp((const char *)span.data + span.size - 4, " ago") == 0)
		span.size -= 4;
	if (!quantity_parse_ms(span, &ms) || ms > (uint64_t)now_ms)
		return false;
	*out = now_ms - (int64_t)ms;
	return true;
}

/* Returns the rest of the text. Without a match that is all of it, and *fields is unchanged. */
static const char *parse_by_format(const char *text, const char *format, struct tm *fields)
{
	struct tm read = *fields;
	const char *rest = strptime(text, format, &read);

	if (rest == NULL)
		return text;
	*fields = read;
	return rest;
}

static const char *parse_day(const char *text, struct wall_time *t)
{
	const char *rest = parse_by_format(text, "%Y-%m-%d", &t->fields);

	t->dated = rest != text;
	if (t->dated)
		return rest + (toupper((unsigned char)*rest) == 'T' && rest[1] != '\0');
	t->days_back = strncasecmp(text, "yesterday ", strlen("yesterday ")) == 0;
	if (t->days_back > 0 || strncasecmp(text, "today ", strlen("today ")) == 0)
		return strchr(text, ' ');
	return text;
}

static const char *parse_time_of_day(const char *text, struct wall_time *t)
{
	const char *minutes = parse_by_format(text, " %H:%M", &t->fields), *rest;

	if (minutes == text)
		return text;
	rest = parse_by_format(minutes, ":%S", &t->fields);
	if (rest != minutes && (*rest == '.' || *rest == ',') && isdigit((unsigned char)rest[1]))
		for (int worth = 100; isdigit((unsigned char)*++rest); worth /= 10)
			t->ms += (*rest - '0') * worth;
	rest += strspn(rest, " ");
	t->zoned = *rest != '\0';
	if (strcasecmp(rest, "UTC") == 0 || strcasecmp(rest, "Z") == 0)
		return strchr(rest, '\0');
	rest = parse_by_format(rest, "%z", &t->fields);
	t->offset_s = t->zoned ? t->fields.tm_gmtoff : 0;
	return rest;
}

/* False: there is no such day. */
static bool count_wall_time(struct wall_time t, int64_t now_ms, int64_t *out)
{
	const time_t now = (time_t)(now_ms / 1000) + t.offset_s;
	const int typed_day = t.fields.tm_mday;
	struct tm today;
	time_t seconds;

	if (!t.dated) {
		if ((t.zoned ? gmtime_r : localtime_r)(&now, &today) == NULL)
			return false;
		t.fields.tm_year = today.tm_year;
		t.fields.tm_mon = today.tm_mon;
		t.fields.tm_mday = today.tm_mday - t.days_back;
	}
	t.fields.tm_isdst = -1;
	seconds = t.zoned ? timegm(&t.fields) - t.offset_s : mktime(&t.fields);
	*out = (int64_t)seconds * 1000 + t.ms;
	return seconds >= 0 && (!t.dated || t.fields.tm_mday == typed_day);
}

static bool parse_wall_time(const char *text, int64_t now_ms, int64_t *out)
{
	struct wall_time t = { 0 };
	const char *day = parse_day(text, &t), *rest = parse_time_of_day(day, &t);

	return *rest == '\0' && (t.dated || rest != day) && count_wall_time(t, now_ms, out);
}

bool moment_parse(struct bytes text, int64_t now_ms, int64_t *out)
{
	char *plain = bytes_dup_text(encoding_strip(text));
	bool good = parse_time_ago(plain, now_ms, out) || parse_wall_time(plain, now_ms, out);

	free(plain);
	return good;
}
