/* The shipper on a target in memory: its heartbeat, lost files, other timelines, wrong clocks, stops and troubles. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "tests/common/hex.h"
#include "tests/common/shipper_case.h"

#define HOUR SHIPPER_CASE_HOUR_MS
#define DAY SHIPPER_CASE_DAY_MS
#define BASE_1 "-1/base/0000000000000001-"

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

/* A base of entry 1, and a delta for each further one. */
static struct shipper_case *start_at(void **state, uint64_t index)
{
	struct shipper_case *c = *state;

	shipper_case_start(c);
	while (c->duty.applied < index)
		shipper_case_write(c);
	assert_int_equal(c->report.index, index);
	return c;
}

static void reload(struct shipper_case *c)
{
	shipper_refresh(c->shipper);
	shipper_case_pass(c, 2000);
}

static uint64_t gaps(const struct shipper_case *c)
{
	return c->metrics.backup_gaps_total->value;
}

static void expect_restorable(struct shipper_case *c)
{
	struct kv_meta meta;

	assert_int_equal(chain_case_restore(&c->chain, (struct backup_goal){ 0 }, &meta), ERR_OK);
	assert_int_equal(meta.revision, c->duty.applied);
	assert_int_equal(c->report.index, c->duty.applied);
}

/* A copy of the disks ships an entry that this cluster does not have. */
static void ship_as_copy(struct shipper_case *c, uint32_t timeline, uint64_t index, bool is_base)
{
	struct chain_file f = { .end = c->chain.points[index], .entries = !is_base };

	f.end.tag++;
	c->chain.playback.inventory.history.timeline = timeline;
	chain_case_write(&c->chain, &f, buf_bytes(&c->chain.images[index]));
	c->chain.playback.inventory.history.timeline = 1;
}

/* --- the heartbeat --- */

static void a_heartbeat_keeps_its_bytes_and_any_change_shows(void **state)
{
	struct shipper_case *c = *state;
	const struct inventory *v = &c->chain.playback.inventory;
	struct heartbeat h = { { 3, 4, 5, 6 }, 1, 2, 7, 8, { 9, 10, 11 }, { 1, { { 12, 13, 14, 2, 15 } } } };
	struct buf golden = { 0 };

	assert_int_equal(heartbeat_write(v, &h), ERR_OK);
	assert_string_equal(c->chain.files.list[0].name, "00000000000000c1-1/heartbeat");
	buf_append(&golden, blob_bytes(c->chain.files.list[0].content));
	expect_hex(buf_bytes(&golden), "8c000000"
				       "e43e745f"
				       "c100000000000000"
				       "01000000"
				       "0100000000000000"
				       "0200000000000000"
				       "0300000000000000"
				       "0400000000000000"
				       "06000000"
				       "0500000000000000"
				       "0700000000000000"
				       "0800000000000000"
				       "0900000000000000"
				       "0a00000000000000"
				       "0b00000000000000"
				       "28000000"
				       "0c00000000000000"
				       "0d00000000000000"
				       "0e00000000000000"
				       "0200000000000000"
				       "0f00000000000000");
	for (size_t i = 0; i < golden.size; i++) {
		mem_files_put(&c->chain.files, heartbeat_name(v->history).text, bytes_of(golden.data, i));
		assert_int_equal(heartbeat_read(v, &h), ERR_DAMAGED);
		golden.data[i] ^= 1;
		mem_files_put(&c->chain.files, heartbeat_name(v->history).text, buf_bytes(&golden));
		assert_int_equal(heartbeat_read(v, &h), ERR_DAMAGED);
		golden.data[i] ^= 1;
	}
	buf_free(&golden);
}

static void a_heartbeat_of_version_0_12_has_no_sizes(void **state)
{
	static const uint8_t file[104] = { 0x60, 0, 0, 0, 0xbd, 0xf9, 0xea, 0x26, 0xc1, [16] = 1, [20] = 1,
		[28] = 2, [36] = 3, [44] = 4, [52] = 6, [56] = 5, [64] = 7, [72] = 8, [80] = 9, [88] = 10,
		[96] = 11 };
	struct shipper_case *c = *state;

	mem_files_put(&c->chain.files, "00000000000000c1-1/heartbeat", bytes_of(file, sizeof(file)));
	assert_int_equal(shipper_case_heartbeat(c, 1).promise.retention_ms, 11);
	assert_int_equal(shipper_case_heartbeat(c, 1).sizes.count, 0);
}

static void a_heartbeat_of_version_0_11_has_no_promise(void **state)
{
	static const uint8_t file[80] = { 0x48, 0, 0, 0, 0x5f, 0x9b, 0x78, 0xc0, 0xc1, [16] = 1, [20] = 1,
		[28] = 2, [36] = 3, [44] = 4, [52] = 6, [56] = 5, [64] = 7, [72] = 8 };
	struct shipper_case *c = *state;

	mem_files_put(&c->chain.files, "00000000000000c1-1/heartbeat", bytes_of(file, sizeof(file)));
	assert_true(shipper_case_heartbeat(c, 1).written_ms == 8 &&
		    shipper_case_heartbeat(c, 1).promise.revision == 0);
}

static void an_idle_cluster_rewrites_its_heartbeat_only_with_a_majority(void **state)
{
	struct shipper_case *c = start_at(state, 2);
	struct heartbeat h;

	shipper_case_pass(c, 60000);
	h = shipper_case_heartbeat(c, 1);
	assert_in_range(h.sequence, 6, 7);
	assert_in_range(h.complete.time_ms, c->wall_ms - 10000, c->wall_ms);
	assert_true(
	    h.complete.index == 2 && h.shipper == 7 && h.period_ms == 10000 && c->chain.files.count == 3);
	c->lacks_majority = true;
	shipper_case_pass(c, 30000);
	shipper_case_write(c);
	expect_restorable(c);
	assert_int_equal(shipper_case_heartbeat(c, 1).sequence, h.sequence);
	c->lacks_majority = false;
	shipper_case_start(c);
	assert_int_equal(shipper_case_heartbeat(c, 1).sequence, h.sequence + 1);
}

static void a_heartbeat_waits_until_the_target_has_its_present(void **state)
{
	struct shipper_case *c = *state;

	c->options.interval = span_ms(60000);
	start_at(state, 2);
	shipper_case_write(c);
	shipper_case_pass(c, 30000);
	assert_true(shipper_case_heartbeat(c, 1).complete.time_ms < c->duty.wall_ms);
	shipper_case_pass(c, 30000);
	assert_int_equal(shipper_case_heartbeat(c, 1).complete.index, 3);
	assert_int_equal(shipper_case_heartbeat(c, 1).period_ms, 60000);
}

static void a_heartbeat_needs_a_base_but_waits_for_no_later_one(void **state)
{
	struct shipper_case *c = *state;

	c->duty.ships = false;
	shipper_case_start(c);
	c->duty.ships = c->lanes[1].hangs = true;
	shipper_case_pass(c, 20000);
	assert_int_equal(c->chain.files.count, 0);
	c->lanes[1].hangs = false;
	shipper_case_pass(c, 2000);
	c->duty.debt = c->lanes[1].hangs = true;
	shipper_case_write(c);
	shipper_case_pass(c, 20000);
	assert_true(c->report.insists && shipper_case_heartbeat(c, 1).complete.index == 2);
}

static void no_single_fast_clock_and_no_jump_gets_into_a_heartbeat(void **state)
{
	struct shipper_case *c = *state;
	const int64_t leader_ahead_ms[] = { -HOUR, HOUR };

	shipper_case_start(c);
	for (size_t i = 0; i < 2; i++) {
		c->leader_ahead_ms = leader_ahead_ms[i];
		shipper_case_pass(c, 10000);
		assert_in_range(c->wall_ms - shipper_case_heartbeat(c, 1).complete.time_ms, i == 0 ? HOUR : 0,
		    (i == 0 ? HOUR : 0) + 10000);
	}
	c->wall_ms += HOUR;
	shipper_case_pass(c, 10000);
	assert_true(shipper_case_heartbeat(c, 1).complete.time_ms <= c->wall_ms - HOUR);
	shipper_case_pass(c, HOUR);
	assert_true(shipper_case_heartbeat(c, 1).complete.time_ms >= c->wall_ms - 10000);
}

static void a_heartbeat_counts_beside_the_files_of_a_fast_shipper(void **state)
{
	struct shipper_case *c = *state;
	struct heartbeat h;

	c->leader_ahead_ms = -HOUR;
	h = shipper_case_heartbeat(start_at(state, 2), 1);
	assert_true(heartbeat_counts(&h, (struct backup_point){ .index = 3, .time_ms = c->wall_ms }));
	assert_false(
	    heartbeat_counts(&h, (struct backup_point){ .index = 3, .time_ms = c->wall_ms + 60000 }));
}

static void disks_that_were_set_back_leave_a_heartbeat_alone_whose_deltas_are_gone(void **state)
{
	struct shipper_case *c = start_at(state, 4);

	shipper_case_pass(c, 10000);
	shipper_case_remove(c, "/delta/");
	c->duty.applied = 1;
	shipper_case_start(c);
	assert_int_equal(shipper_case_heartbeat(c, 1).complete.index, 4);
	assert_int_equal(shipper_case_heartbeat(c, 2).complete.index, 1);
	assert_int_equal(c->metrics.backup_rival->value, 0);
}

/* --- lost files --- */

static void an_inspection_counts_the_loss_of_the_history_once(void **state)
{
	struct shipper_case *c = start_at(state, 3);

	shipper_case_remove(c, "");
	reload(c);
	reload(c);
	assert_int_equal(gaps(c), 1);
	expect_restorable(c);
}

static void an_idle_cluster_notices_lost_and_cut_files_before_its_next_heartbeat(void **state)
{
	struct shipper_case *c = start_at(state, 4);

	shipper_case_remove(c, "0000000000000003-n");
	shipper_case_pass(c, 12000);
	expect_restorable(c);
	shipper_case_cut(c, "0000000000000004-n");
	shipper_case_pass(c, 12000);
	expect_restorable(c);
	assert_int_equal(gaps(c), 0);
	shipper_case_cut(c, "/base/");
	shipper_case_pass(c, 12000);
	expect_restorable(c);
	assert_int_equal(gaps(c), 1);
}

/* A heartbeat would tell the size of the base, and the shipper that wrote it would remember it. */
static void without_a_heartbeat_an_empty_base_is_shipped_again(void **state)
{
	struct shipper_case *c = *state;

	c->options.heartbeat = span_ms(0);
	shipper_case_cut(start_at(state, 2), "/base/");
	shipper_case_start(c);
	shipper_case_pass(c, 2000);
	expect_restorable(c);
}

static void without_a_heartbeat_the_pruning_notices_a_lost_base(void **state)
{
	struct shipper_case *c = *state;

	c->options.heartbeat = span_ms(0);
	shipper_case_remove(start_at(state, 2), "");
	shipper_case_pass(c, 30000);
	shipper_case_write(c);
	expect_restorable(c);
	assert_true(gaps(c) == 1 && shipper_case_count(c, "heartbeat") == 0);
}

static void a_new_shipper_learns_of_a_loss_from_the_heartbeat_or_from_other_nodes(void **state)
{
	struct shipper_case *c = start_at(state, 2);

	shipper_case_remove(c, "/base/");
	shipper_case_start(c);
	assert_int_equal(gaps(c), 1);
	shipper_case_remove(c, "");
	c->duty.vouched = 2;
	c->duty.timeline = 1;
	shipper_case_start(c);
	assert_int_equal(gaps(c), 2);
}

static void a_loss_counts_although_its_point_is_reported_only_during_the_search(void **state)
{
	struct shipper_case *c = start_at(state, 2);

	shipper_case_remove(c, "");
	c->duty.ships = false;
	shipper_case_start(c);
	c->duty.ships = c->lanes[0].hangs = true;
	shipper_case_pass(c, 2000);
	c->duty.vouched = 2;
	c->duty.timeline = 1;
	shipper_case_pass(c, 2000);
	c->lanes[0].hangs = false;
	shipper_case_pass(c, 2000);
	assert_int_equal(gaps(c), 1);
	expect_restorable(c);
}

static void a_new_base_does_not_hide_the_loss_of_the_earlier_ones(void **state)
{
	struct shipper_case *c = start_at(state, 2);

	shipper_case_remove(c, "");
	c->duty.debt = 1;
	shipper_case_pass(c, 2000);
	assert_int_equal(gaps(c), 1);
}

static void a_cut_delta_whose_entries_have_left_the_log_is_a_gap(void **state)
{
	struct shipper_case *c = start_at(state, 4);

	shipper_case_cut(c, "0000000000000003-n");
	c->log_first = 4;
	reload(c);
	assert_int_equal(gaps(c), 1);
	expect_restorable(c);
}

static void a_reload_does_not_end_the_pause_for_nodes_with_longer_logs(void **state)
{
	struct shipper_case *c = start_at(state, 2);

	c->duty.others_first = 1;
	c->duty.applied = c->log_first = 4;
	shipper_case_start(c);
	reload(c);
	assert_int_equal(gaps(c), 0);
	/* None of them has stepped in. */
	shipper_case_pass(c, 8000);
	assert_int_equal(gaps(c), 1);
	expect_restorable(c);
}

/* --- timelines --- */

static void a_shipper_stays_on_its_timeline_also_after_a_start(void **state)
{
	struct shipper_case *c = start_at(state, 3);

	ship_as_copy(c, 2, 2, true);
	reload(c);
	assert_int_equal(shipper_case_count(c, "-1/base/"), 2);
	/* The log refutes the copy's timeline at first, and later it cannot tell. */
	for (c->log_first = 0; c->log_first <= 3; c->log_first += 3) {
		shipper_case_start(c);
		shipper_case_write(c);
		assert_int_equal(c->metrics.backup_rival->value, 1);
	}
	assert_true(shipper_case_count(c, "-2/") == 1 && shipper_case_count(c, "-3/") == 0);
	shipper_case_remove(c, "-2/");
	reload(c);
	assert_int_equal(c->metrics.backup_rival->value, 0);
	expect_restorable(c);
}

static void a_shipper_whose_timeline_was_continued_leaves_it_and_reports_while_it_grows(void **state)
{
	struct shipper_case *c = start_at(state, 2);

	ship_as_copy(c, 1, 3, false);
	shipper_case_pass(c, 12000);
	assert_true(
	    shipper_case_heartbeat(c, 1).sequence == 1 && shipper_case_heartbeat(c, 2).complete.index == 2);
	assert_int_equal(c->metrics.backup_rival->value, 1);
	ship_as_copy(c, 1, 4, false);
	reload(c);
	reload(c);
	assert_true(c->metrics.backup_rival->value == 1 && shipper_case_count(c, "-3/") == 0);
	shipper_case_pass(c, 2 * HOUR);
	assert_true(c->metrics.backup_rival->value == 0 && gaps(c) == 0);
}

static void a_file_of_a_copy_between_its_own_is_a_gap_and_brings_a_base(void **state)
{
	/* Its own deltas end at 2, 4 and 7. */
	static const struct {
		uint64_t end, entries;
	} files[] = { { 3, 1 }, { 4, 2 }, { 6, 4 }, { 5, 0 } };

	for (size_t i = 0; i < countof(files); i++) {
		struct shipper_case *c = start_at(state, 2);
		struct chain_file f = { .end = c->chain.points[files[i].end], .entries = files[i].entries };

		f.end.tag--;
		f.end.time_ms--;
		/* So that all the files arrive between two heartbeats. */
		while (shipper_case_heartbeat(c, 1).sequence < 2)
			shipper_case_pass(c, 500);
		c->duty.applied = 3;
		shipper_case_write(c);
		c->duty.applied = 6;
		shipper_case_write(c);
		chain_case_write(&c->chain, &f, buf_bytes(&c->chain.images[files[i].end]));
		shipper_case_pass(c, 30000);
		assert_true(gaps(c) == 1 && c->metrics.backup_has_gap->value == 1);
		assert_int_equal(shipper_case_count(c, "-1/base/0000000000000007"), 1);
		expect_restorable(c);
		teardown(state);
		setup(state);
	}
}

static void deltas_of_two_nodes_may_overlap(void **state)
{
	struct shipper_case *c = start_at(state, 5);

	chain_case_ship_delta(&c->chain, 2, 5);
	chain_case_ship_delta(&c->chain, 3, 6);
	c->duty.applied = 6;
	shipper_case_write(c);
	shipper_case_pass(c, 30000);
	assert_true(gaps(c) == 0 && shipper_case_count(c, "-1/base/") == 1);
	assert_int_equal(shipper_case_heartbeat(c, 1).complete.index, 7);
	expect_restorable(c);
}

static void disks_that_were_set_back_again_go_into_no_timeline_that_is_merely_old(void **state)
{
	struct shipper_case *c = *state;

	ship_as_copy(c, 1, 2, true);
	ship_as_copy(c, 2, 9, true);
	c->duty.applied = c->log_first = 5;
	shipper_case_start(c);
	assert_int_equal(shipper_case_count(c, "-3/base/"), 1);
}

static void disks_that_were_set_back_behind_a_hole_begin_a_timeline(void **state)
{
	const char *const lost[] = { "0000000000000002-n", "/base/" };
	struct shipper_case *c = *state;

	c->options.heartbeat = span_ms(0);
	for (size_t i = 0; i < 2; i++) {
		shipper_case_remove(c, "");
		c->duty.applied = 1;
		shipper_case_remove(start_at(state, 5), lost[i]);
		c->duty.applied = 3;
		shipper_case_start(c);
		assert_int_equal(shipper_case_count(c, "-2/base/"), 1);
	}
}

static void a_timeline_that_is_lost_begins_again_whatever_the_log_says_of_an_older_one(void **state)
{
	struct shipper_case *c = *state;

	ship_as_copy(c, 1, 2, true);
	c->duty.applied = c->duty.vouched = 3;
	c->duty.timeline = 2;
	for (uint64_t i = 0; i < 2; i++) {
		c->log_first = 3 * i;
		shipper_case_start(c);
		assert_true(gaps(c) == i + 1 && shipper_case_count(c, "-2/base/") == 1);
		shipper_case_remove(c, "-2/");
	}
}

/* --- clocks --- */

static void write_each_day(struct shipper_case *c, int days)
{
	for (int i = 0; i < days; i++) {
		shipper_case_pass(c, DAY + HOUR);
		shipper_case_write(c);
	}
}

static void a_jump_of_the_clock_prunes_nothing_and_its_base_stops_no_later_ones(void **state)
{
	struct shipper_case *c = start_at(state, 1);

	write_each_day(c, 1);
	c->wall_ms += 365 * DAY;
	shipper_case_write(c);
	c->wall_ms -= 365 * DAY;
	shipper_case_write(c);
	write_each_day(c, 5);
	assert_true(shipper_case_count(c, BASE_1) == 1 && shipper_case_count(c, "/base/") == 9);
	write_each_day(c, 3);
	assert_int_equal(shipper_case_count(c, "/base/0000000000000003-"), 0);
}

static void starts_under_a_clock_that_has_jumped_prune_only_after_the_retention(void **state)
{
	struct shipper_case *c = start_at(state, 1);

	write_each_day(c, 1);
	c->wall_ms += 365 * DAY;
	c->duty.wall_ms = c->wall_ms;
	for (int i = 0; i < 2; i++) {
		shipper_case_start(c);
		shipper_case_write(c);
		assert_int_equal(shipper_case_count(c, BASE_1), 1);
	}
	write_each_day(c, 8);
	assert_true(
	    shipper_case_count(c, BASE_1) == 0 && shipper_case_count(c, "/base/0000000000000003-") == 0);
}

static void a_clock_that_has_long_been_ahead_of_the_leaders_prunes_nothing(void **state)
{
	struct shipper_case *c = start_at(state, 1);

	write_each_day(c, 1);
	c->wall_ms += 30 * DAY;
	c->leader_ahead_ms = -30 * DAY;
	c->duty.ships = false;
	shipper_case_pass(c, 8 * DAY);
	c->duty.ships = true;
	shipper_case_pass(c, 2000);
	assert_true(c->report.is_healthy && shipper_case_count(c, BASE_1) == 1);
}

/* The last write has the slow clock's date too. */
static void ship_base_under_slow_clock(struct shipper_case *c, int64_t behind_ms)
{
	c->wall_ms -= (uint64_t)behind_ms;
	shipper_case_write(c);
	c->wall_ms += (uint64_t)behind_ms;
	assert_true(shipper_case_count(c, "/base/") > 1);
	reload(c);
}

static void a_base_that_a_slow_clock_has_dated_ends_no_chain_early(void **state)
{
	struct shipper_case *c = start_at(state, 1);

	shipper_case_pass(c, 6 * DAY);
	ship_base_under_slow_clock(c, 30 * DAY);
	write_each_day(c, 3);
	assert_int_equal(shipper_case_count(c, BASE_1), 1);
	write_each_day(c, 6);
	assert_int_equal(shipper_case_count(c, BASE_1), 0);
}

/* Or two bases with still earlier dates would end them. */
static void a_jump_back_puts_no_sound_base_into_the_future(void **state)
{
	struct shipper_case *c = start_at(state, 1);

	ship_base_under_slow_clock(c, 60 * DAY);
	ship_base_under_slow_clock(c, 50 * DAY);
	write_each_day(c, 2);
	shipper_case_start(c);
	shipper_case_write(c);
	ship_base_under_slow_clock(c, 30 * DAY);
	assert_int_equal(shipper_case_count(c, BASE_1), 1);
}

static void a_last_write_that_a_slow_clock_has_dated_puts_no_base_into_the_future(void **state)
{
	struct shipper_case *c = *state;

	c->options.retention = span_ms(HOUR / 2);
	ship_base_under_slow_clock(start_at(state, 1), DAY);
	assert_int_equal(shipper_case_count(c, BASE_1), 1);
}

static void a_cut_base_does_not_take_the_place_of_a_whole_one(void **state)
{
	struct shipper_case *c = start_at(state, 1);

	write_each_day(c, 2);
	shipper_case_cut(c, "/base/0000000000000002-");
	write_each_day(c, 6);
	assert_int_equal(shipper_case_count(c, BASE_1), 1);
	write_each_day(c, 1);
	assert_true(
	    shipper_case_count(c, BASE_1) == 0 && shipper_case_count(c, "/base/0000000000000002-") == 0);
}

/* --- stops and troubles --- */

static void a_stop_ships_without_the_turn_and_begins_no_base_that_can_wait(void **state)
{
	struct shipper_case *c = start_at(state, 2);

	c->duty.ships = false;
	write_each_day(c, 1);
	shipper_drain(c->shipper);
	assert_false(shipper_is_drained(c->shipper));
	c->duty.debt = 1;
	shipper_case_pass(c, 500);
	assert_true(shipper_is_drained(c->shipper) && shipper_case_count(c, "/base/") == 1);
	expect_restorable(c);
}

static void a_stop_waits_for_a_slow_target_longer_than_for_a_hung_one_but_not_for_good(void **state)
{
	struct shipper_case *c = *state;

	for (uint64_t progress = 0; progress <= 1; progress++) {
		int64_t ms = 0;

		shipper_case_start(c);
		c->lanes[0].hangs = true;
		shipper_case_write(c);
		for (shipper_drain(c->shipper); !shipper_is_drained(c->shipper) && ms < 60000; ms += 500) {
			c->env.delta_target->progress += progress;
			shipper_case_pass(c, 500);
		}
		assert_in_range(ms, progress ? SHIPPER_DRAIN_MS : 3000, progress ? SHIPPER_DRAIN_MS : 3500);
	}
}

static void a_stop_tries_a_target_that_has_failed_once_more(void **state)
{
	struct shipper_case *c = *state;

	for (int is_back = 0; is_back <= 1; is_back++) {
		shipper_case_start(c);
		c->target_fails = true;
		shipper_case_write(c);
		shipper_case_pass(c, 6000);
		c->target_fails = !is_back;
		shipper_drain(c->shipper);
		shipper_case_pass(c, 500);
		assert_true(shipper_is_drained(c->shipper));
		assert_int_equal(c->report.index == c->duty.applied, is_back);
		c->target_fails = false;
	}
}

static void a_trouble_ends_by_itself_on_an_idle_cluster_with_the_turn_or_without(void **state)
{
	struct shipper_case *c = start_at(state, 2);

	for (int i = 0; i < 4; i++) {
		c->duty.ships = i < 2;
		if ((c->target_fails = i % 2 == 0) && !c->duty.ships)
			shipper_case_start(c);
		shipper_case_pass(c, 12000);
		assert_int_equal(c->metrics.backup_shipping_failing->value, c->target_fails);
	}
}

/* Each retry fills a socket's buffer, which looks like progress. */
static void a_shipper_that_has_stalled_is_healthy_only_when_the_target_has_taken_something(void **state)
{
	struct shipper_case *c = start_at(state, 2);

	/* A delta hangs first, and then a heartbeat. */
	for (int is_idle = 0; is_idle <= 1; is_idle++) {
		c->lanes[0].hangs = true;
		if (!is_idle)
			shipper_case_write(c);
		shipper_case_pass(c, 20000);
		c->env.delta_target->progress++;
		shipper_case_pass(c, 500);
		assert_false(c->report.is_healthy || c->metrics.backup_shipping->value);
		c->lanes[0].hangs = false;
		shipper_case_pass(c, 500);
		assert_true(c->report.is_healthy);
	}
}

static void a_base_pays_only_the_debt_under_which_it_began(void **state)
{
	struct shipper_case *c = start_at(state, 2);

	c->duty.debt = c->lanes[1].hangs = true;
	shipper_case_pass(c, 1000);
	c->duty.debt = 2;
	c->lanes[1].hangs = false;
	shipper_case_pass(c, 5000);
	assert_true(c->report.paid == 2 && shipper_case_count(c, "/base/") == 3);
	shipper_stand_down(c->shipper);
	shipper_case_pass(c, 5000);
	assert_int_equal(shipper_case_count(c, "/base/"), 4);
}

static void bases_that_are_always_due_take_turns_with_the_pruning(void **state)
{
	struct shipper_case *c = *state;

	c->options.retention = span_ms(40000);
	c->options.chain_weight = 0;
	start_at(state, 1);
	/* Deltas outweigh each base before it arrives, and the inspection outlasts the pause after it. */
	while (c->duty.applied < 9) {
		c->lanes[0].hangs = false;
		c->lanes[1].hangs = true;
		shipper_case_write(c);
		if (c->report.insists && c->duty.applied < 9)
			shipper_case_write(c);
		shipper_case_pass(c, 20000);
		c->lanes[0].hangs = c->report.insists;
		c->lanes[1].hangs = false;
		shipper_case_pass(c, 1000);
	}
	assert_int_equal(shipper_case_count(c, BASE_1), 0);
	expect_restorable(c);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(
		    bases_that_are_always_due_take_turns_with_the_pruning, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_reload_does_not_end_the_pause_for_nodes_with_longer_logs, setup, teardown),
		cmocka_unit_test_setup_teardown(a_heartbeat_of_version_0_12_has_no_sizes, setup, teardown),
		cmocka_unit_test_setup_teardown(a_heartbeat_of_version_0_11_has_no_promise, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_base_that_a_slow_clock_has_dated_ends_no_chain_early, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_jump_back_puts_no_sound_base_into_the_future, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_last_write_that_a_slow_clock_has_dated_puts_no_base_into_the_future, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_timeline_that_is_lost_begins_again_whatever_the_log_says_of_an_older_one, setup,
		    teardown),
		cmocka_unit_test_setup_teardown(
		    disks_that_were_set_back_behind_a_hole_begin_a_timeline, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_heartbeat_keeps_its_bytes_and_any_change_shows, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    an_idle_cluster_rewrites_its_heartbeat_only_with_a_majority, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_heartbeat_waits_until_the_target_has_its_present, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_heartbeat_needs_a_base_but_waits_for_no_later_one, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    no_single_fast_clock_and_no_jump_gets_into_a_heartbeat, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_heartbeat_counts_beside_the_files_of_a_fast_shipper, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    disks_that_were_set_back_leave_a_heartbeat_alone_whose_deltas_are_gone, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    an_inspection_counts_the_loss_of_the_history_once, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    an_idle_cluster_notices_lost_and_cut_files_before_its_next_heartbeat, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    without_a_heartbeat_an_empty_base_is_shipped_again, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    without_a_heartbeat_the_pruning_notices_a_lost_base, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_new_shipper_learns_of_a_loss_from_the_heartbeat_or_from_other_nodes, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_loss_counts_although_its_point_is_reported_only_during_the_search, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_new_base_does_not_hide_the_loss_of_the_earlier_ones, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_cut_delta_whose_entries_have_left_the_log_is_a_gap, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_shipper_stays_on_its_timeline_also_after_a_start, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_shipper_whose_timeline_was_continued_leaves_it_and_reports_while_it_grows, setup,
		    teardown),
		cmocka_unit_test_setup_teardown(
		    a_file_of_a_copy_between_its_own_is_a_gap_and_brings_a_base, setup, teardown),
		cmocka_unit_test_setup_teardown(deltas_of_two_nodes_may_overlap, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    disks_that_were_set_back_again_go_into_no_timeline_that_is_merely_old, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_jump_of_the_clock_prunes_nothing_and_its_base_stops_no_later_ones, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    starts_under_a_clock_that_has_jumped_prune_only_after_the_retention, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_clock_that_has_long_been_ahead_of_the_leaders_prunes_nothing, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_cut_base_does_not_take_the_place_of_a_whole_one, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_stop_ships_without_the_turn_and_begins_no_base_that_can_wait, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_stop_waits_for_a_slow_target_longer_than_for_a_hung_one_but_not_for_good, setup,
		    teardown),
		cmocka_unit_test_setup_teardown(
		    a_stop_tries_a_target_that_has_failed_once_more, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_trouble_ends_by_itself_on_an_idle_cluster_with_the_turn_or_without, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_base_pays_only_the_debt_under_which_it_began, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_shipper_that_has_stalled_is_healthy_only_when_the_target_has_taken_something, setup,
		    teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
