#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "common/mem.h"
#include "tests/common/folder.h"
#include "worker/store/synced.h"

/* A start takes a directory with this file for a complete state. */
static void an_interrupted_first_start_leaves_no_empty_file(void **state)
{
	char *home = folder_new("synced"), *draft = xasprintf("%s/" SYNCED_DRAFT, home);
	struct rlimit before;
	enum err e;

	(void)state;
	signal(SIGXFSZ, SIG_IGN);
	getrlimit(RLIMIT_FSIZE, &before);
	setrlimit(RLIMIT_FSIZE, &(struct rlimit){ 0, before.rlim_max });
	e = synced_make(home);
	setrlimit(RLIMIT_FSIZE, &before);
	assert_int_not_equal(e, ERR_OK);
	assert_false(synced_exists(home));
	assert_int_equal(access(draft, F_OK), 0);
	assert_int_equal(synced_make(home), ERR_OK);
	assert_true(synced_exists(home));
	assert_int_equal(access(draft, F_OK), -1);
	free(draft);
	folder_remove(home);
}

static void an_existing_file_is_not_replaced(void **state)
{
	char *home = folder_new("synced");
	struct synced *m;

	(void)state;
	assert_int_equal(synced_make(home), ERR_OK);
	assert_int_equal(synced_open(&m, home), ERR_OK);
	assert_int_equal(synced_raise(m, (struct synced_lsn){ 7, 9 }), ERR_OK);
	synced_close(m);
	assert_int_equal(synced_make(home), ERR_EXISTS);
	assert_int_equal(synced_open(&m, home), ERR_OK);
	assert_int_equal(synced_lsn(m).file, 7);
	synced_close(m);
	folder_remove(home);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_interrupted_first_start_leaves_no_empty_file),
		cmocka_unit_test(an_existing_file_is_not_replaced),
	};

	return cmocka_run_group_tests_name("synced", tests, NULL, NULL);
}
