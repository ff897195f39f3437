/* Scans of the state, one after the other. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/common/replica_alone.h"
#include "worker/replica/state/scan.h"

struct counting_user {
	struct scan_user user;
	unsigned slices;
	bool is_complete;
};

static void count_slice(struct replica *r, struct scan_user *u, struct bytes frames, bool last)
{
	struct counting_user *c = (struct counting_user *)u;

	(void)r;
	assert_true(frames.size > 0);
	c->slices++;
	c->is_complete = last;
}

static void a_slice_of_an_ended_scan_reaches_nobody(void **state)
{
	struct counting_user first = { .user.slice = count_slice }, second = first;
	struct alone *a = alone_new("");

	(void)state;
	alone_write(a, 1, "key");
	alone_pass(a, 2000);
	assert_true(scan_begin(a->replica, &first.user));
	scan_want(a->replica, &first.user, SCAN_SLICE_BYTES);
	scan_end(a->replica, &first.user);
	assert_true(scan_begin(a->replica, &second.user));
	alone_pass(a, 10);
	assert_int_equal(first.slices + second.slices, 0);
	scan_want(a->replica, &second.user, SCAN_SLICE_BYTES);
	alone_pass(a, 10);
	assert_int_equal(second.slices, 1);
	assert_true(second.is_complete);
	alone_free(a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_slice_of_an_ended_scan_reaches_nobody),
	};

	return cmocka_run_group_tests_name("scan", tests, NULL, NULL);
}
