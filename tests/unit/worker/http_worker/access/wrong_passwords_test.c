/* Which logins pause, and which wrong passwords are no new guesses. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "worker/http_worker/access/wrong_passwords.h"

static struct recent_table table;
static struct instant now;

static int empty_table(void **state)
{
	(void)state;
	memset(&table, 0, sizeof(table));
	now = (struct instant){ span_ms(100000).ns };
	return 0;
}

static struct login_attempt attempt_of(
    uint64_t flow, const char *name, const char *hash, const char *password)
{
	return wrong_passwords_attempt(bytes_text("secret"), flow, bytes_text(name), hash, password);
}

static struct login_attempt of_ann(const char *password)
{
	return attempt_of(1, "ann", "hash", password);
}

static enum attempt_turn admit(struct login_attempt a)
{
	return wrong_passwords_admit(&table, a, now);
}

/* Returns the milliseconds that a new wrong password has waited. */
static int64_t guess(int number)
{
	char password[16];
	int64_t ms = 0;

	snprintf(password, sizeof(password), "%d", number);
	for (; admit(of_ann(password)) == ATTEMPT_PAUSES; ms += 50)
		now = instant_add(now, span_ms(50));
	wrong_passwords_note(&table, of_ann(password), false, now);
	return ms;
}

static void guess_until_the_longest_pause(void)
{
	for (int i = 0; i < 11; i++)
		guess(i);
}

static void pauses_grow_to_two_seconds_and_end_with_a_login(void **state)
{
	static const int64_t expected[] = { 0, 0, 0, 0, 250, 500, 750, 1000, 1250, 1500, 1750, 2000, 2000 };

	(void)state;
	for (int i = 0; i < 13; i++)
		assert_int_equal(guess(i), expected[i]);
	assert_int_equal(admit(attempt_of(2, "ann", "hash", "right")), ATTEMPT_BEGINS);
	assert_int_equal(admit(attempt_of(1, "bob", "hash", "right")), ATTEMPT_BEGINS);
	now = instant_add(now, span_ms(2000));
	assert_int_equal(admit(of_ann("right")), ATTEMPT_BEGINS);
	wrong_passwords_note(&table, of_ann("right"), true, now);
	assert_int_equal(admit(of_ann("right")), ATTEMPT_BEGINS);
	assert_int_equal(guess(100) + guess(101), 0);
}

static void old_passwords_begin_no_pause(void **state)
{
	(void)state;
	guess_until_the_longest_pause();
	now = instant_add(now, span_ms(2000));
	for (int i = 0; i < 1000; i++)
		assert_int_equal(admit(of_ann(i % 2 == 0 ? "1" : "2")), ATTEMPT_REPEATS);
	assert_int_equal(admit(of_ann("right")), ATTEMPT_BEGINS);
}

static void a_pause_does_not_tell_which_password_is_old(void **state)
{
	(void)state;
	guess_until_the_longest_pause();
	assert_int_equal(admit(of_ann("1")), ATTEMPT_PAUSES);
	assert_int_equal(admit(attempt_of(2, "ann", "hash", "1")), ATTEMPT_BEGINS);
}

static void a_wrong_password_may_become_the_right_one(void **state)
{
	(void)state;
	guess(1);
	assert_int_equal(admit(of_ann("1")), ATTEMPT_REPEATS);
	assert_int_equal(admit(attempt_of(1, "ann", "other hash", "1")), ATTEMPT_BEGINS);
}

static void a_pause_gives_all_workers_one_guess_together(void **state)
{
	(void)state;
	guess_until_the_longest_pause();
	now = instant_add(now, span_ms(2000));
	assert_int_equal(admit(of_ann("a")), ATTEMPT_BEGINS);
	assert_int_equal(admit(of_ann("b")), ATTEMPT_PAUSES);
}

static void a_password_that_several_workers_check_counts_once(void **state)
{
	(void)state;
	for (int i = 0; i < 8; i++)
		wrong_passwords_note(&table, of_ann("old"), false, now);
	assert_int_equal(admit(of_ann("right")), ATTEMPT_BEGINS);
}

static void the_hashes_depend_on_the_secret(void **state)
{
	const struct login_attempt other =
	    wrong_passwords_attempt(bytes_text("other"), 1, bytes_text("ann"), "hash", "1");

	(void)state;
	assert_int_not_equal(other.suspect, of_ann("1").suspect);
	assert_int_not_equal(other.guess, of_ann("1").guess);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup(pauses_grow_to_two_seconds_and_end_with_a_login, empty_table),
		cmocka_unit_test_setup(old_passwords_begin_no_pause, empty_table),
		cmocka_unit_test_setup(a_pause_does_not_tell_which_password_is_old, empty_table),
		cmocka_unit_test_setup(a_wrong_password_may_become_the_right_one, empty_table),
		cmocka_unit_test_setup(a_pause_gives_all_workers_one_guess_together, empty_table),
		cmocka_unit_test_setup(a_password_that_several_workers_check_counts_once, empty_table),
		cmocka_unit_test(the_hashes_depend_on_the_secret),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
