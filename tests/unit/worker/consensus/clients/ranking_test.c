#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "common/ipc/hot.h"
#include "worker/consensus/clients/ranking.h"

static struct hot_item first_of(struct bytes items, const char *subject)
{
	struct reader r = reader_of(items);
	struct hot_item item;

	assert_true(hot_item_get(&r, &item));
	assert_true(bytes_equal(item.subject, bytes_text(subject)));
	return item;
}

static void add(struct ranking *r, struct bytes subject, uint64_t bytes, uint64_t work_us)
{
	ranking_add(
	    r, &(struct hot_item){ .requests = 1, .bytes = bytes, .work_us = work_us, .subject = subject });
}

static struct hot_lists lists_of(const struct ranking *ranking, struct buf *room)
{
	struct hot_lists l;
	struct reader r;

	ranking_put(ranking, room);
	r = reader_of(buf_bytes(room));
	assert_true(hot_lists_get(&r, &l));
	return l;
}

static void the_costly_are_found_among_many_others(void **state)
{
	struct ranking ranking = { 0 };
	struct buf b = { 0 };
	struct hot_lists l;

	(void)state;
	add(&ranking, bytes_text("early and large"), 100000, 1);
	add(&ranking, bytes_text("early and laborious"), 1, 50000);
	for (uint32_t i = 0; i < 100000; i++) {
		add(&ranking, bytes_of(&i, sizeof(i)), 100, 10);
		if (i >= 50000 && i % 100 == 0)
			add(&ranking, bytes_text("late and frequent"), 1, 1);
	}
	l = lists_of(&ranking, &b);
	assert_false(l.exact);
	assert_int_equal(ranking.total.requests, 100502);
	assert_in_range(first_of(l.by_requests, "late and frequent").requests, 500 - 100501 / 512, 500);
	assert_int_equal(first_of(l.by_bytes, "early and large").bytes, 100000);
	assert_int_equal(first_of(l.by_work, "early and laborious").work_us, 50000);
	ranking_clear(&ranking);
	buf_free(&b);
}

static void an_idle_holder_of_memory_follows_the_busy(void **state)
{
	struct ranking ranking = { 0 };
	struct buf b = { 0 };
	struct hot_item item;
	struct reader r;

	(void)state;
	ranking_add(&ranking, &(struct hot_item){ .held_bytes = 7, .subject = bytes_text("holder") });
	for (uint32_t i = 0; i < 100000; i++)
		add(&ranking, bytes_of(&i, sizeof(i)), 100, 10);
	r = reader_of(lists_of(&ranking, &b).by_work);
	for (size_t i = 0; i <= RANKING_SHOWN_BY_WORK; i++)
		assert_true(hot_item_get(&r, &item));
	assert_true(reader_done(&r) && bytes_equal(item.subject, bytes_text("holder")));
	assert_int_equal(item.held_bytes, 7);
	ranking_clear(&ranking);
	buf_free(&b);
}

static void waits_add_up_and_the_longest_stays(void **state)
{
	const uint64_t waits_us[] = { 30, 500, 70 };
	struct ranking ranking = { 0 };
	struct buf b = { 0 };
	struct hot_item item;

	(void)state;
	for (size_t i = 0; i < 3; i++)
		ranking_add(&ranking, &(struct hot_item){ .answers = 1,
					  .wait_us = waits_us[i],
					  .wait_max_us = waits_us[i],
					  .subject = bytes_text("a") });
	item = first_of(lists_of(&ranking, &b).by_work, "a");
	assert_int_equal(item.answers, 3);
	assert_int_equal(item.wait_us, 600);
	assert_int_equal(item.wait_max_us, 500);
	assert_int_equal(ranking.total.wait_max_us, 500);
	ranking_clear(&ranking);
	buf_free(&b);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(the_costly_are_found_among_many_others),
		cmocka_unit_test(an_idle_holder_of_memory_follows_the_busy),
		cmocka_unit_test(waits_add_up_and_the_longest_stays) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
