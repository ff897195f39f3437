/* When a replica scrubs its state, and what it does about damage. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sysexits.h>

#include <cmocka.h>

#include "tests/common/mem_tables.h"
#include "tests/common/replica_alone.h"
#include "worker/replica/base/context.h"
#include "worker/replica/datadir/repair_note.h"

#define LIST "n1=n1:1, n2=n2:1, n3=n3:1"
#define EVERY_MS 5000

static void pass_in_turns(struct alone *a, int64_t ms)
{
	for (; ms > 0 && !a->died; ms -= 20) {
		alone_pass(a, 20);
		alone_clear(a);
	}
}

static struct alone *follower_that_scrubs(int64_t every_ms)
{
	struct alone *a = alone_follower_of(LIST, 2);

	a->scrub = span_ms(every_ms);
	a->repairs = a->may_die = true;
	alone_kill(a);
	pass_in_turns(a, 100);
	return a;
}

static uint64_t scrubs_of(const struct alone *a)
{
	return a->replica->metrics->scrubs_total->value;
}

static void misdirect_a_write(struct alone *a)
{
	struct table *t = mem_tables_in_force(a->tables);

	assert_int_equal(table_put(t, TABLE_KEYS, bytes_text("stray"), bytes_text("record")), ERR_OK);
	assert_int_equal(table_commit(t), ERR_OK);
}

static void scrub_follows_the_start_and_then_the_interval(void **state)
{
	struct alone *a = follower_that_scrubs(EVERY_MS);

	(void)state;
	assert_int_equal(scrubs_of(a), 1);
	pass_in_turns(a, EVERY_MS - 200);
	assert_int_equal(scrubs_of(a), 1);
	pass_in_turns(a, 400);
	assert_int_equal(scrubs_of(a), 2);
	alone_free(a);
}

static void scrub_follows_an_error_of_the_disk_once(void **state)
{
	struct alone *a = follower_that_scrubs(EVERY_MS);

	(void)state;
	disk_count_error(a->replica->env.disk, ENOSPC);
	pass_in_turns(a, 1000);
	assert_int_equal(scrubs_of(a), 1);
	disk_count_error(a->replica->env.disk, EIO);
	pass_in_turns(a, 2000);
	assert_int_equal(scrubs_of(a), 2);
	alone_free(a);
}

static void damage_is_left_to_a_repair(void **state)
{
	struct alone *a = follower_that_scrubs(EVERY_MS);
	struct repair_note note;

	(void)state;
	misdirect_a_write(a);
	pass_in_turns(a, EVERY_MS + 200);
	assert_true(a->died);
	assert_int_equal(a->status, EX_SOFTWARE);
	assert_int_equal(repair_note_read(&note, a->replica->env.disk), ERR_OK);
	assert_int_equal(note.part, PART_STATE);
	repair_note_free(&note);
	alone_free(a);
}

static void without_an_interval_nothing_is_scrubbed(void **state)
{
	struct alone *a = follower_that_scrubs(0);

	(void)state;
	misdirect_a_write(a);
	disk_count_error(a->replica->env.disk, EIO);
	pass_in_turns(a, 1000);
	assert_false(a->died);
	assert_int_equal(scrubs_of(a), 0);
	alone_free(a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(scrub_follows_the_start_and_then_the_interval),
		cmocka_unit_test(scrub_follows_an_error_of_the_disk_once),
		cmocka_unit_test(damage_is_left_to_a_repair),
		cmocka_unit_test(without_an_interval_nothing_is_scrubbed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
