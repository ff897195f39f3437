/* Points in time as people type them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <cmocka.h>

#include "common/text/timestamp.h"
#include "common/text/moment.h"

#define NOW_MS INT64_C(1772323800000) /* 2026-03-01T00:10:00Z, which is 01:10 in the zone of these tests */

static void expect_moment(const char *text, const char *expected)
{
	struct buf read = { 0 };
	int64_t ms;

	if (moment_parse(bytes_text(text), NOW_MS, &ms))
		timestamp_put(&read, (uint64_t)ms);
	if (strcmp(buf_text(&read), expected) != 0)
		fail_msg("\"%s\" is read as \"%s\", not as \"%s\"", text, buf_text(&read), expected);
	buf_free(&read);
}

static void times_ago(void **state)
{
	(void)state;
	expect_moment("10m", "2026-03-01T00:00:00.000Z");
	expect_moment("-1h30m", "2026-02-28T22:40:00.000Z");
	expect_moment("5 minutes ago", "2026-03-01T00:05:00.000Z");
	expect_moment(" \"1.5s Ago\" ", "2026-03-01T00:09:58.500Z");
}

static void times_of_day_are_local_unless_they_name_a_zone(void **state)
{
	(void)state;
	expect_moment("00:30", "2026-02-28T23:30:00.000Z");
	expect_moment("today 1:05:07", "2026-03-01T00:05:07.000Z");
	expect_moment("Yesterday 23:50", "2026-02-28T22:50:00.000Z");
	expect_moment("00:05 UTC", "2026-03-01T00:05:00.000Z");
	expect_moment("19:00-05:00", "2026-03-01T00:00:00.000Z");
}

static void dates_are_checked(void **state)
{
	(void)state;
	expect_moment("2026-01-02", "2026-01-01T23:00:00.000Z");
	expect_moment("2025-07-02 14:30", "2025-07-02T12:30:00.000Z");
	expect_moment("2026-01-02T03:04:05Z", "2026-01-02T03:04:05.000Z");
	expect_moment("2026-01-02t03:04:05.123456789z", "2026-01-02T03:04:05.123Z");
	expect_moment("2026-01-02 03:04:05,5+05:30", "2026-01-01T21:34:05.500Z");
	expect_moment("2026-01-02 03:04:05 -0100", "2026-01-02T04:04:05.000Z");
}

static void what_is_no_moment(void **state)
{
	static const char *const texts[] = { "", "ago", "17", "yesterday", "10 parsecs", "100000d", "25:00",
		"12:30:", "12:30 CET", "2:30 pm", "2026-02-30", "2026-13-01", "26-01-02", "2026-01-02T",
		"2026-01-02 03", "2026-01-02T03:04:05.Z", "2026-01-02T03:04:05Zx", "03/01/2026" };

	(void)state;
	for (size_t i = 0; i < countof(texts); i++)
		expect_moment(texts[i], "");
}

/* Each day from 1970 to 9999, at a time of day that moves. */
static void times_are_written_as_the_c_library_writes_them(void **state)
{
	struct buf ours = { 0 };
	char theirs[64];
	struct tm parts;

	(void)state;
	for (uint64_t ms = 0; ms < UINT64_C(253402300800000); ms += 86400000 - 7919) {
		const time_t seconds = (time_t)(ms / 1000);

		gmtime_r(&seconds, &parts);
		snprintf(theirs, sizeof(theirs), "%04d-%02d-%02dT%02d:%02d:%02d.%03dZ", parts.tm_year + 1900,
		    parts.tm_mon + 1, parts.tm_mday, parts.tm_hour, parts.tm_min, parts.tm_sec,
		    (int)(ms % 1000));
		buf_clear(&ours);
		timestamp_put(&ours, ms);
		assert_string_equal(buf_text(&ours), theirs);
	}
	buf_clear(&ours);
	timestamp_put(&ours, UINT64_MAX);
	assert_string_equal(buf_text(&ours), "9999-12-31T23:59:59.999Z");
	buf_free(&ours);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(times_ago),
		cmocka_unit_test(times_of_day_are_local_unless_they_name_a_zone),
		cmocka_unit_test(dates_are_checked),
		cmocka_unit_test(what_is_no_moment),
		cmocka_unit_test(times_are_written_as_the_c_library_writes_them),
	};

	setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", 1);
	tzset();
	return cmocka_run_group_tests(tests, NULL, NULL);
}
