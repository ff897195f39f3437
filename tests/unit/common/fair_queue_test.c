#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <string.h>

#include "common/fair_queue.h"

#define ITEMS 64

static struct fair_queue *queue;
static struct fair_item items[ITEMS];
static char names[ITEMS];
static size_t used;

static int set_up(void **state)
{
	(void)state;
	queue = fair_queue_new();
	used = 0;
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	fair_queue_free(queue);
	return 0;
}

/* Pushes an item for each letter, which is its flow. Returns the last. */
static struct fair_item *push(const char *flows, uint64_t cost)
{
	for (; *flows != '\0'; flows++, used++) {
		names[used] = *flows;
		items[used] = (struct fair_item){ .owner = &names[used], .cost = cost };
		fair_queue_push(queue, (uint64_t)*flows, &items[used]);
	}
	return &items[used - 1];
}

static void expect_turns(const char *flows)
{
	char taken[ITEMS + 1] = "";

	for (size_t i = 0; i < strlen(flows) && fair_queue_count(queue) > 0; i++) {
		struct fair_item *item = fair_queue_first(queue);

		taken[i] = *(const char *)item->owner;
		fair_queue_take(queue, item);
		assert_null(item->flow);
	}
	assert_string_equal(taken, flows);
}

static void test_one_flow_keeps_its_order(void **state)
{
	struct fair_item urgent = { 0 };

	(void)state;
	assert_null(fair_queue_first(queue));
	push("aaa", 1);
	fair_queue_push_front(queue, 'a', &urgent);
	assert_ptr_equal(fair_queue_first(queue), &urgent);
	assert_ptr_equal(fair_queue_newest(queue, 'a'), &items[2]);
	fair_queue_take(queue, &urgent);
	for (size_t i = 0; i < used; i++) {
		assert_ptr_equal(fair_queue_first(queue), &items[i]);
		fair_queue_take(queue, &items[i]);
	}
	assert_null(fair_queue_first(queue));
	assert_null(fair_queue_newest(queue, 'a'));
	assert_null(fair_queue_newest(queue, 'b'));
}

static void test_flows_share_by_cost(void **state)
{
	(void)state;
	push("aaa", 3);
	push("bbbbbbb", 1);
	assert_int_equal(fair_queue_count(queue), 10);
	assert_int_equal(fair_queue_flows(queue), 2);
	expect_turns("abbbabbbab");
	assert_int_equal(fair_queue_flows(queue), 0);
}

static void test_a_newcomer_is_next_but_has_saved_nothing(void **state)
{
	(void)state;
	push("aaaaaaaaaa", 1);
	expect_turns("aaaaaa");
	push("bbbb", 1);
	expect_turns("babababa");
}

static void test_a_later_charge_counts_also_for_an_idle_flow(void **state)
{
	(void)state;
	fair_queue_charge(queue, 'a', 1000);
	fair_queue_charge(queue, 'a', 4);
	assert_int_equal(fair_queue_debt(queue, push("aa", 1)), 4);
	push("bbbbbb", 1);
	expect_turns("bbbbab");
	fair_queue_charge(queue, 'a', 9);
	expect_turns("ba");
}

static void test_a_removed_item_costs_nothing(void **state)
{
	struct fair_item *gone = push("a", 9);

	(void)state;
	push("ab", 1);
	fair_queue_remove(queue, gone);
	fair_queue_remove(queue, gone);
	fair_queue_remove(queue, push("c", 1));
	assert_int_equal(fair_queue_flows(queue), 2);
	expect_turns("ab");
}

static void test_a_skipped_flow_gets_no_burst(void **state)
{
	(void)state;
	push("aaaabbbbbbbb", 1);
	for (int i = 0; i < 5; i++)
		fair_queue_take(queue, fair_queue_skip(fair_queue_first(queue)));
	assert_null(fair_queue_skip(fair_queue_skip(fair_queue_first(queue))));
	expect_turns("abababa");
}

static void test_idle_flows_are_forgotten(void **state)
{
	(void)state;
	fair_queue_charge(queue, 'a', 9);
	push("b", 1);
	for (uint64_t other = 0; other < FAIR_QUEUE_IDLE_MAX; other++)
		fair_queue_charge(queue, 1000 + other, 1);
	push("abb", 1);
	expect_turns("babb");
}

/* As with reads: a job takes all that waits, but does only the first. Meanwhile a new flow arrives. */
static void test_items_that_come_back_undone_keep_their_places(void **state)
{
	char done[8] = "";

	(void)state;
	push("abcd", 1);
	for (size_t round = 0; round < sizeof(done) - 1; round++) {
		struct fair_item *job[4];
		size_t count = 0;

		for (; count < 4; count++) {
			job[count] = fair_queue_first(queue);
			fair_queue_take(queue, job[count]);
		}
		push((char[]){ (char)('e' + round), '\0' }, 1);
		done[round] = *(const char *)job[0]->owner;
		fair_queue_charge(queue, (uint64_t)done[round], 700);
		while (--count > 0)
			fair_queue_push_front(queue, (uint64_t)*(const char *)job[count]->owner, job[count]);
	}
	assert_string_equal(done, "abcdefg");
}

static void test_an_item_that_comes_back_after_a_charge_waits(void **state)
{
	struct fair_item *paused = push("a", 1);

	(void)state;
	push("bb", 1);
	expect_turns("a");
	fair_queue_charge(queue, 'a', 9);
	fair_queue_push_front(queue, 'a', paused);
	expect_turns("bba");
}

/* Nine new flows always wait, each with one item. Returns how many go before a flow that owes as much as five items cost. */
static uint64_t count_overtakers(uint64_t cost_before, uint64_t cost_after)
{
	struct fair_item *debtor, *item;
	uint64_t next = 1000, gone = 0;

	fair_queue_charge(queue, 'a', 5 * (cost_before + cost_after));
	debtor = push("a", 1);
	for (; used < 10; used++) {
		items[used] = (struct fair_item){ .cost = cost_before };
		fair_queue_push(queue, next++, &items[used]);
	}
	for (; gone < 10000 && (item = fair_queue_first(queue)) != debtor; gone++) {
		fair_queue_take(queue, item);
		fair_queue_charge(queue, 1000 + gone, cost_after);
		fair_queue_push(queue, next++, item);
	}
	return gone;
}

static void test_ever_new_flows_starve_nobody(void **state)
{
	(void)state;
	assert_in_range(count_overtakers(700, 0), 5 * 9, 6 * 10);
}

static void test_nor_do_they_if_they_are_charged_afterwards(void **state)
{
	(void)state;
	assert_in_range(count_overtakers(0, 700), 5 * 9, 6 * 10);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(test_one_flow_keeps_its_order, set_up, tear_down),
		cmocka_unit_test_setup_teardown(test_flows_share_by_cost, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
		    test_a_newcomer_is_next_but_has_saved_nothing, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
		    test_a_later_charge_counts_also_for_an_idle_flow, set_up, tear_down),
		cmocka_unit_test_setup_teardown(test_a_removed_item_costs_nothing, set_up, tear_down),
		cmocka_unit_test_setup_teardown(test_a_skipped_flow_gets_no_burst, set_up, tear_down),
		cmocka_unit_test_setup_teardown(test_idle_flows_are_forgotten, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
		    test_items_that_come_back_undone_keep_their_places, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
		    test_an_item_that_comes_back_after_a_charge_waits, set_up, tear_down),
		cmocka_unit_test_setup_teardown(test_ever_new_flows_starve_nobody, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
		    test_nor_do_they_if_they_are_charged_afterwards, set_up, tear_down),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
