/* links: worker/store/synced.c worker/store/dir.c tests/common/folder.c common/crc.c common/mem.c common/buf.c common/err.c common/log.c common/clock.c */
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/resource.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/folder.h"
#include "worker/store/synced.h"

/* A start takes a directory with this file for a complete state. */
static void an_interrupted_first_start_leaves_no_empty_file(void **state)
{
	char *home = folder_new("synced");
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
	assert_int_equal(synced_make(home), ERR_OK);
	assert_true(synced_exists(home));
	folder_remove(home);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_interrupted_first_start_leaves_no_empty_file),
	};

	return cmocka_run_group_tests_name("synced", tests, NULL, NULL);
}
