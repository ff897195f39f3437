/* links: worker/consensus/ranking.c common/ipc/hot.c common/wire.c common/buf.c common/mem.c */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "common/ipc/hot.h"
#include "worker/consensus/ranking.h"

static struct hot_item first_of(struct bytes items, const char *subject)
{
	struct reader r = reader_of(items);
	struct hot_item item;

	assert_true(hot_item_get(&r, &item));
	assert_true(bytes_equal(item.subject, bytes_text(subject)));
	return item;
}

static void the_costly_are_found_among_many_others(void **state)
{
	struct ranking ranking = { 0 };
	struct buf b = { 0 };
	struct hot_lists l;
	struct reader r;

	(void)state;
	ranking_add(&ranking, bytes_text("early and large"), 1, 100000);
	for (uint32_t i = 0; i < 100000; i++) {
		ranking_add(&ranking, bytes_of(&i, sizeof(i)), 1, 100);
		if (i >= 50000 && i % 100 == 0)
			ranking_add(&ranking, bytes_text("late and frequent"), 1, 1);
	}
	ranking_put(&ranking, &b);
	r = reader_of(buf_bytes(&b));
	assert_true(hot_lists_get(&r, &l));
	assert_false(l.exact);
	assert_int_equal(ranking.requests, 100501);
	assert_in_range(first_of(l.by_requests, "late and frequent").requests, 500 - 100501 / 512, 500);
	assert_int_equal(first_of(l.by_bytes, "early and large").bytes, 100000);
	ranking_clear(&ranking);
	buf_free(&b);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(the_costly_are_found_among_many_others) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
