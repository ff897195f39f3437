#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/kv_leases.h"
#include "worker/kv/lease/timers.h"
#include "worker/kv/history/window.h"

static uint64_t led_term;

void lead(uint64_t term)
{
	lead_at_level(term, FEATURE_LEVEL_MOST);
}

void lead_at_level(uint64_t term, unsigned level)
{
	drive_raise(&d, level);
	window_set_limit(kv_window(d.kv), UINT64_MAX);
	led_term = term;
	let_pass(0);
}

void let_pass(uint64_t ms)
{
	d.time_ms += ms;
	kv_set_clock(d.kv, led_term, d.time_ms);
}

enum err write_step(struct kv_step s)
{
	kv_step_put(&steps, &s);
	return (enum err)write_steps()->error;
}

enum err read_step(struct kv_step s)
{
	kv_step_put(&steps, &s);
	return (enum err)drive_read(&d, &steps)->error;
}

void grant(uint64_t id, uint64_t ttl_ms)
{
	assert_int_equal(write_step(STEP(GRANT, .lease = id, .ttl_ms = ttl_ms)), ERR_OK);
}

void attach(uint64_t id, unsigned count, size_t value_bytes)
{
	struct buf value = { 0 };
	char key[32];

	buf_extend(&value, value_bytes);
	for (unsigned i = 0; i < count; i++) {
		snprintf(key, sizeof(key), "%u/%u", (unsigned)id, i);
		kv_step_put(&steps, &STEP(PUT, .key = T(key), .value = buf_bytes(&value), .lease = id));
	}
	assert_int_equal(write_steps()->error, ERR_OK);
	buf_free(&value);
}

/* Leaves the steps of the first list that has any. The next survey finds the others again. */
bool survey(void)
{
	struct buf lists[SURVEY_LISTS] = { 0 };
	struct kv_survey found;

	do {
		assert_int_equal(kv_survey(d.kv, d.time_ms, lists, &found), ERR_OK);
		for (size_t i = 0; i < SURVEY_LISTS; i++) {
			if (steps.size == 0)
				buf_append(&steps, buf_bytes(&lists[i]));
			buf_free(&lists[i]);
		}
	} while (found.incomplete && steps.size == 0);
	return steps.size > 0;
}

unsigned reap(void)
{
	unsigned entries = 0;

	while (survey()) {
		assert_int_equal(write_steps()->error, ERR_OK);
		assert_true(++entries < 1000);
	}
	return entries;
}

uint64_t count_records(enum kv_table table)
{
	uint64_t count;

	assert_int_equal(table_count(d.table, table, NONE, NONE, &count), ERR_OK);
	return count;
}
