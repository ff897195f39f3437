/* The limit of the pipeline of writes, their costs, and the accounts of their clients. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/common/kv_steps.h"
#include "worker/replica/base/slow_entries.h"
#include "worker/replica/requests/writes/pipeline.h"
#include "worker/replica/requests/writes/write_cost.h"

/* One client keeps the pipeline full. A round takes `way_ms`, and the processor time of all that is inside. */
static void run_rounds(struct pipeline *p, int rounds, int64_t way_ms)
{
	static struct instant now = { 1 };
	struct flow_account a = { 0 };
	struct passage inside[1000];

	for (int i = 0; i < rounds; i++) {
		size_t count = 0;

		while (pipeline_has_room(p, 500)) {
			assert_true(count < countof(inside));
			inside[count++] = pipeline_enter(p, &a, 500, now);
		}
		now = instant_add(now, span_us(way_ms * 1000 + (int64_t)p->used_us));
		while (count > 0)
			pipeline_leave(p, &inside[--count], true);
		pipeline_adjust(p, now);
	}
	assert_int_equal(p->used_us + p->flows + a.piped_us, 0);
}

static void test_the_limit_follows_the_length_of_the_way(void **state)
{
	struct pipeline p;

	(void)state;
	pipeline_init(&p);
	run_rounds(&p, 100, 0);
	assert_in_range(p.limit_us, PIPELINE_LIMIT_MIN_US, 10000);
	/* Two thirds of the rate take twice as much work inside as the way is long. */
	run_rounds(&p, 100, 50);
	assert_in_range(p.limit_us, 25000, 150000);
	run_rounds(&p, 100, 0);
	assert_in_range(p.limit_us, PIPELINE_LIMIT_MIN_US, 10000);
}

static void test_one_stall_does_not_empty_the_pipeline(void **state)
{
	struct pipeline p;
	uint64_t before;

	(void)state;
	pipeline_init(&p);
	run_rounds(&p, 100, 50);
	before = p.limit_us;
	assert_in_range(before, 100000, 150000);
	run_rounds(&p, 1, 5000);
	assert_int_equal(p.limit_us, before - before / 4);
}

static void test_a_write_that_was_given_up_tells_no_time(void **state)
{
	struct flow_account a = { 0 };
	struct passage probe;
	struct pipeline p;

	(void)state;
	pipeline_init(&p);
	probe = pipeline_enter(&p, &a, 25, (struct instant){ 1 });
	pipeline_leave(&p, &probe, false);
	pipeline_adjust(&p, (struct instant){ 2 });
	assert_int_equal(p.base.ns, 0);
	assert_true(pipeline_enter(&p, &a, 25, (struct instant){ 3 }).is_probe);
}

static struct write_cost cost_of_step(struct kv_step step, uint64_t allowance)
{
	struct buf steps = { 0 }, txn = { 0 }, command = { 0 };
	struct write_cost cost;

	kv_step_put(&steps, &step);
	kv_txn_put(&txn, &(struct kv_txn){ .steps = buf_bytes(&steps) });
	kv_command_put(&command,
	    &(struct kv_command){ .flags = KV_ALLOWANCE, .allowance = allowance, .txn = buf_bytes(&txn) });
	cost = write_cost_of(buf_bytes(&command));
	buf_free(&steps);
	buf_free(&txn);
	buf_free(&command);
	return cost;
}

static void test_a_slow_delete_makes_the_next_one_dearer_but_no_put(void **state)
{
	const struct kv_step removal = { .kind = STEP_DELETE_RANGE, .key = bytes_text("k") };
	const struct write_cost delete = cost_of_step(removal, 0);
	const struct write_cost put =
	    cost_of_step((struct kv_step){ .kind = STEP_PUT, .key = bytes_text("k") }, 0);
	struct flow_account a = { 0 };

	(void)state;
	assert_int_equal(write_cost_final(put, span_ms(8)), put.plain_us);
	assert_int_equal(write_cost_final(delete, span_ms(8)), 8000);
	assert_int_equal(
	    write_cost_final(delete, span_ms(60000)), cost_of_step(removal, UINT64_MAX).plain_us);
	write_cost_learn(delete, 8000, &a);
	assert_in_range(write_cost_expected(delete, &a), 2000, 2100);
	assert_int_equal(write_cost_expected(put, &a), put.plain_us);
	for (int i = 0; i < 40; i++)
		write_cost_learn(delete, delete.plain_us, &a);
	assert_int_equal(write_cost_expected(delete, &a), delete.plain_us);
}

static void test_only_slow_entries_are_listed(void **state)
{
	struct slow_entries slow = { 0 };
	struct instant at = { 1 };

	(void)state;
	assert_int_equal(slow_entries_find(&slow, 1).ns, 0);
	for (int64_t index = 1; index <= 9; index++)
		at = slow_entries_note(&slow, (uint64_t)index, at,
		    instant_add(at, index % 2 == 0 ? span_ms(index) : span_us(5)));
	for (int64_t index = 1; index <= 10; index++)
		assert_int_equal(slow_entries_find(&slow, (uint64_t)index).ns,
		    index % 2 == 0 && index < 10 ? span_ms(index).ns : 0);
	buf_free(&slow.list);
}

static void test_idle_accounts_are_forgotten(void **state)
{
	struct flow_accounts all;
	struct flow_account *kept;

	(void)state;
	flow_accounts_init(&all);
	kept = flow_account_ref(&all, 1);
	for (uint64_t flow = 2; flow < 2000; flow++)
		flow_account_unref(&all, flow_account_ref(&all, flow));
	assert_int_equal(HASH_COUNT(all.by_flow), FLOW_ACCOUNTS_IDLE_MAX + 1);
	assert_ptr_equal(flow_account_ref(&all, 1), kept);
	flow_accounts_fini(&all);
}

static bool is_uneven_with(struct flow_accounts *all, struct flow_account *a, uint32_t requests, int64_t ms)
{
	const struct instant now = { span_ms(ms).ns };

	a->requests = requests;
	flow_accounts_note(all, a, now);
	return flow_accounts_are_uneven(all, now);
}

static void test_only_a_modest_client_makes_busy_ones_uneven(void **state)
{
	struct flow_accounts all;
	struct flow_account *busy, *alike, *modest;

	(void)state;
	flow_accounts_init(&all);
	busy = flow_account_ref(&all, 1);
	alike = flow_account_ref(&all, 2);
	modest = flow_account_ref(&all, 3);
	assert_false(is_uneven_with(&all, busy, 256, 1000));
	assert_true(is_uneven_with(&all, alike, 1, 1000));
	assert_false(is_uneven_with(&all, alike, 100, 1100));
	assert_true(is_uneven_with(&all, busy, 2000, 1110));
	for (int64_t ms = 1200; ms < 4000; ms += 100)
		is_uneven_with(&all, busy, 256, ms);
	assert_false(is_uneven_with(&all, alike, 100, 4000));
	assert_true(is_uneven_with(&all, modest, 1, 4001));
	assert_true(is_uneven_with(&all, alike, 100, 5000));
	assert_true(is_uneven_with(&all, busy, 256, 5000));
	assert_false(is_uneven_with(&all, busy, 256, 4001 + FLOW_ACTIVE_MS));
	flow_accounts_fini(&all);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_the_limit_follows_the_length_of_the_way),
		cmocka_unit_test(test_one_stall_does_not_empty_the_pipeline),
		cmocka_unit_test(test_a_write_that_was_given_up_tells_no_time),
		cmocka_unit_test(test_a_slow_delete_makes_the_next_one_dearer_but_no_put),
		cmocka_unit_test(test_only_slow_entries_are_listed),
		cmocka_unit_test(test_idle_accounts_are_forgotten),
		cmocka_unit_test(test_only_a_modest_client_makes_busy_ones_uneven),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
