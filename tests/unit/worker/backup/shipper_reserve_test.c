/* What a shipper promises of its oldest base, and what a node that does not ship makes of the heartbeats of the one that does. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "tests/common/shipper_case.h"

#define DAY SHIPPER_CASE_DAY_MS
#define OTHER_NODE 8
#define BASE_1 "/base/0000000000000001-"

static int setup(void **state)
{
	shipper_case_init(*state = xmalloc(sizeof(struct shipper_case)));
	return 0;
}

static int teardown(void **state)
{
	shipper_case_fini(*state);
	free(*state);
	return 0;
}

/* --- the promise --- */

/* A base for each of the entries 1 to `count`, about a day apart. */
static struct shipper_case *ship_bases(void **state, uint64_t count)
{
	struct shipper_case *c = *state;

	shipper_case_start(c);
	while (c->duty.applied < count) {
		shipper_case_pass(c, DAY + SHIPPER_CASE_HOUR_MS);
		shipper_case_write(c);
	}
	shipper_case_pass(c, 12000);
	return c;
}

static void expect_gaps(const struct shipper_case *c, uint64_t count, bool has_gap)
{
	assert_int_equal(c->metrics.backup_gaps_total->value, count);
	assert_int_equal(c->metrics.backup_has_gap->value, has_gap);
}

static void each_loss_of_the_oldest_base_counts_once_and_shows_until_the_retention_has_passed(void **state)
{
	struct shipper_case *c = ship_bases(state, 3);

	expect_gaps(c, 0, false);
	shipper_case_remove(c, BASE_1);
	shipper_case_pass(c, 30000);
	expect_gaps(c, 1, true);
	shipper_case_remove(c, "/base/0000000000000002-");
	shipper_case_pass(c, DAY);
	expect_gaps(c, 2, true);
	assert_int_equal(c->report.promised_revision, 1);
	shipper_case_pass(c, 7 * DAY);
	expect_gaps(c, 2, false);
	assert_int_equal(c->report.promised_revision, 3);
}

static void the_promise_outlasts_a_start_in_the_heartbeat_or_on_other_nodes(void **state)
{
	struct shipper_case *c = ship_bases(state, 2);
	const struct ipc_shipper before = c->report;

	shipper_case_remove(c, BASE_1);
	shipper_case_start(c);
	expect_gaps(c, 1, true);
	shipper_case_remove(c, "heartbeat");
	c->duty.vouched = before.index;
	c->duty.timeline = before.timeline;
	c->duty.promised_revision = before.promised_revision;
	c->duty.retention_ms = before.retention_ms;
	shipper_case_start(c);
	expect_gaps(c, 2, true);
}

static void neither_the_pruning_nor_a_raised_retention_breaks_the_promise(void **state)
{
	struct shipper_case *c = ship_bases(state, 11);

	assert_true(shipper_case_count(c, BASE_1) == 0 && c->report.promised_revision > 1);
	/* The other nodes have last heard the first promise. */
	shipper_case_remove(c, "heartbeat");
	c->duty.promised_revision = c->duty.timeline = 1;
	c->duty.retention_ms = 7 * DAY;
	c->options.retention = span_ms(30 * DAY);
	shipper_case_start(c);
	shipper_case_pass(c, 30000);
	expect_gaps(c, 0, false);
	assert_int_equal(c->report.retention_ms, 30 * DAY);
}

static void a_gap_in_the_deltas_shows_until_the_retention_has_passed(void **state)
{
	struct shipper_case *c = ship_bases(state, 1);

	c->duty.applied = c->log_first = 4;
	shipper_case_pass(c, 6 * DAY);
	expect_gaps(c, 1, true);
	shipper_case_pass(c, 2 * DAY);
	expect_gaps(c, 1, false);
}

static void a_purge_brings_one_base(void **state)
{
	struct shipper_case *c = ship_bases(state, 1);

	shipper_case_write(c);
	c->duty.purged = 2;
	shipper_case_pass(c, 30000);
	shipper_case_write(c);
	assert_int_equal(shipper_case_count(c, "/base/"), 2);
}

/* --- the heartbeats of another node --- */

/* It writes one each ten seconds. `arrives`: on this node's target. */
static void beat_elsewhere(struct shipper_case *c, uint64_t node, int count, bool arrives)
{
	for (int i = 0; i < count; i++) {
		const struct heartbeat h = { c->chain.points[1], node, c->wall_ms, 10000,
			.written_ms = c->wall_ms };

		if (arrives)
			assert_int_equal(heartbeat_write(&c->chain.playback.inventory, &h), ERR_OK);
		c->duty.claimant = OTHER_NODE;
		c->duty.claimed_timeline = 1;
		c->duty.claimed_ms = c->wall_ms;
		shipper_case_pass(c, 10000);
	}
}

static struct shipper_case *start_in_reserve(void **state)
{
	struct shipper_case *c = *state;

	c->duty.ships = false;
	shipper_case_start(c);
	return c;
}

static void expect_look(const struct shipper_case *c, bool is_confirmed, bool differs)
{
	assert_int_equal(c->metrics.backup_target_confirmed->value, is_confirmed);
	assert_int_equal(c->metrics.backup_target_differs->value, differs);
}

static void a_target_without_the_claimed_heartbeats_differs_until_they_arrive(void **state)
{
	struct shipper_case *c = start_in_reserve(state);

	expect_look(c, false, false);
	beat_elsewhere(c, OTHER_NODE, 1, false);
	expect_look(c, false, false);
	beat_elsewhere(c, OTHER_NODE, 1, false);
	expect_look(c, false, true);
	beat_elsewhere(c, OTHER_NODE, 1, true);
	expect_look(c, true, false);
}

static void an_old_heartbeat_of_the_same_node_does_not_count(void **state)
{
	struct shipper_case *c = start_in_reserve(state);

	beat_elsewhere(c, OTHER_NODE, 20, true);
	beat_elsewhere(c, OTHER_NODE, 5, false);
	expect_look(c, true, false);
	beat_elsewhere(c, OTHER_NODE, 10, false);
	expect_look(c, false, true);
}

static void a_node_whose_target_differs_keeps_its_doubt_when_it_steps_in(void **state)
{
	struct shipper_case *c = start_in_reserve(state);

	beat_elsewhere(c, OTHER_NODE, 2, false);
	c->duty.ships = true;
	shipper_case_pass(c, 2000);
	expect_look(c, false, false);
	assert_true(c->report.is_healthy && c->metrics.backup_target_lacked->value == 1);
}

static void neither_a_second_shipper_nor_an_outage_for_all_makes_targets_differ(void **state)
{
	struct shipper_case *c = start_in_reserve(state);

	beat_elsewhere(c, OTHER_NODE + 1, 10, true);
	expect_look(c, false, false);
	beat_elsewhere(c, OTHER_NODE, 1, true);
	c->target_fails = true;
	shipper_case_pass(c, 60000);
	shipper_case_pass(c, 60000);
	shipper_case_pass(c, 60000);
	expect_look(c, false, false);
}

static void a_node_steps_in_while_its_look_hangs_and_says_what_its_target_lacked(void **state)
{
	struct shipper_case *c = ship_bases(state, 1);

	c->duty.ships = false;
	c->lanes[1].hangs = true;
	beat_elsewhere(c, OTHER_NODE, 1, false);
	assert_int_equal(c->metrics.backup_target_lacked->value, 0);
	c->duty.applied = c->duty.vouched = 3;
	c->duty.timeline = c->duty.ships = 1;
	shipper_case_pass(c, 2000);
	assert_true(c->report.index == 3 && c->metrics.backup_target_lacked->value == 1);
	c->duty.ships = false;
	shipper_case_pass(c, 1000);
	assert_int_equal(c->metrics.backup_target_lacked->value, 0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
	const struct CMUnitTest tests[] = {
		TEST(each_loss_of_the_oldest_base_counts_once_and_shows_until_the_retention_has_passed),
		TEST(the_promise_outlasts_a_start_in_the_heartbeat_or_on_other_nodes),
		TEST(neither_the_pruning_nor_a_raised_retention_breaks_the_promise),
		TEST(a_gap_in_the_deltas_shows_until_the_retention_has_passed),
		TEST(a_purge_brings_one_base),
		TEST(a_target_without_the_claimed_heartbeats_differs_until_they_arrive),
		TEST(an_old_heartbeat_of_the_same_node_does_not_count),
		TEST(a_node_whose_target_differs_keeps_its_doubt_when_it_steps_in),
		TEST(neither_a_second_shipper_nor_an_outage_for_all_makes_targets_differ),
		TEST(a_node_steps_in_while_its_look_hangs_and_says_what_its_target_lacked),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
