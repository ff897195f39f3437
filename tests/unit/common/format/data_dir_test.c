/* Laws of the table of a data directory, for all of its rows and all sets of proofs. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "common/format/data_dir.h"

static void no_row_hides_another(void **state)
{
	(void)state;
	for (enum data_row row = 0; row < DATA_ROWS; row++)
		if (strchr(data_files[row].name, '*') == NULL)
			assert_int_equal(data_row_of(data_name(row)), row);
	assert_int_equal(data_row_of("state.12"), DATA_STATES);
	assert_int_equal(data_row_of("state.12-damaged-20270101T000000Z"), DATA_DAMAGED);
	assert_int_equal(data_row_of("log.before-recovery-20270101T000000Z"), DATA_RECOVERED);
	assert_int_equal(data_row_of("unfinished.new"), DATA_DRAFT);
	assert_int_equal(data_row_of("standby.sock"), DATA_STANDBY);
	assert_true(data_name_is_own("identity-of-a-later-version"));
}

static void other_peoples_files_are_unknown_and_safe(void **state)
{
	static const char *const names[] = { "", "logs", "login.defs", "passwd.new", "statement", ".log",
		"set", "*" };

	(void)state;
	for (size_t i = 0; i < countof(names); i++) {
		assert_false(data_name_is_own(names[i]));
		assert_int_equal(data_row_of(names[i]), DATA_UNKNOWN);
	}
	assert_int_equal(data_files[DATA_UNKNOWN].at_restore, FATE_BLOCKS);
	assert_int_equal(data_files[DATA_UNKNOWN].repair, FATE_KEPT);
}

static void each_operation_leaves_what_it_should(void **state)
{
	unsigned ignored = 0, replaced = 0, after_repair = 0, after_aside = 0;

	(void)state;
	for (const struct data_file *f = data_files; f < data_files + DATA_ROWS; f++) {
		ignored |= f->at_restore == FATE_IGNORED ? f->proof : 0;
		replaced |= f->at_restore != FATE_BLOCKS ? f->proof : 0;
		after_repair |= f->repair == FATE_KEPT ? f->proof : 0;
		after_aside |= f->aside == FATE_KEPT ? f->proof : 0;
	}
	assert_int_equal(data_kind_of(ignored, false), DATA_DIR_EMPTY);
	assert_int_equal(data_kind_of(replaced, true), DATA_DIR_UNUSED);
	assert_int_equal(
	    after_repair & (PROVES_IDENTITY | PROVES_LOG | PROVES_STATE | PROVES_REPAIR), PROVES_REPAIR);
	assert_int_equal(after_aside, PROVES_MOVE);
}

static void data_is_never_taken_for_none(void **state)
{
	(void)state;
	for (unsigned proofs = 0; proofs <= PROVES_ALL; proofs++)
		for (int is_unformed = 0; is_unformed < 2; is_unformed++) {
			const enum data_kind kind = data_kind_of(proofs, is_unformed);

			assert_int_equal(kind, data_kind_of(proofs ^ PROVES_LOCK, is_unformed));
			assert_int_equal(kind == DATA_DIR_EMPTY, (proofs | PROVES_LOCK) == PROVES_LOCK);
			assert_int_equal(kind == DATA_DIR_UNFINISHED, (proofs & PROVES_PLAN) != 0);
			if (kind == DATA_DIR_UNUSED)
				assert_true(
				    is_unformed && (proofs | PROVES_LOCK | PROVES_STATE) ==
						       (PROVES_LOCK | PROVES_STATE | PROVES_IDENTITY));
			if (kind == DATA_DIR_MEMBER)
				assert_true(!is_unformed &&
					    (proofs & (PROVES_IDENTITY | PROVES_REPAIR)) == PROVES_IDENTITY);
		}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(no_row_hides_another),
		cmocka_unit_test(other_peoples_files_are_unknown_and_safe),
		cmocka_unit_test(each_operation_leaves_what_it_should),
		cmocka_unit_test(data_is_never_taken_for_none),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
