/* Which point of a continuous backup a time means, while clocks jump. The window of the cluster's own state is the measure. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "common/random.h"
#include "tests/common/chain_reader.h"
#include "worker/kv/history/window.h"

#define MINUTE INT64_C(60000)
#define DAY (1440 * MINUTE)
#define YEAR (365 * DAY)
#define REVISIONS_MOST 128

static uint64_t restore_to(struct chain_reader *r, uint64_t time_ms)
{
	return chain_reader_restore(r, (struct backup_goal){ .time_ms = time_ms });
}

static void expect_revision(struct chain_reader *r, uint64_t time_ms, uint64_t revision)
{
	const uint64_t found = restore_to(r, time_ms);

	if (found == 0)
		fail_msg("%s", buf_text(&r->handle.why));
	assert_int_equal(found, revision);
}

static void expect_refusal(struct chain_reader *r, uint64_t time_ms, const char *text)
{
	assert_int_equal(restore_to(r, time_ms), 0);
	if (strstr(buf_text(&r->handle.why), text) == NULL)
		fail_msg("%s", buf_text(&r->handle.why));
}

/* Writes once a second, each in a delta of its own. Returns the last one. */
static struct chain_file ship_writes(struct chain_reader *r, unsigned count)
{
	struct chain_file f = { 0 };

	while (count-- > 0) {
		chain_log_write(&r->log, 1000);
		f = chain_log_ship_delta(&r->log);
	}
	return f;
}

/* --- random histories --- */

struct past {
	uint64_t wall_ms[REVISIONS_MOST]; /* by revision, as the window has dated it at first */
	uint64_t revision;
	size_t answers, refusals;
};

static int64_t draw_lead(struct random *dice)
{
	static const int64_t leads[] = { 0, 0, 0, 0, 1500, 4000, 7000, 2 * MINUTE, 2 * DAY, YEAR };
	const int64_t lead = leads[random_below(dice, countof(leads))];

	return random_below(dice, 2) == 0 ? lead : -lead;
}

static void write_random_history(struct chain_log *l, struct random *dice, bool is_mixed, struct past *past)
{
	const bool is_one_node = random_below(dice, 2) == 0;

	chain_log_ship_base(l);
	for (unsigned i = 0; i < 40; i++) {
		if (random_below(dice, 8) == 0)
			l->leader_lead_ms = draw_lead(dice);
		if (is_one_node || random_below(dice, 8) == 0)
			l->shipper_lead_ms = is_one_node ? l->leader_lead_ms : draw_lead(dice);
		if (random_below(dice, 20) == 0)
			chain_log_elect(l, 300);
		if (is_mixed && random_below(dice, 3) == 0)
			chain_log_write_nothing(l, random_below(dice, 1500));
		else
			chain_log_write(l, random_below(dice, 1500));
		past->revision = kv_meta(l->kv)->revision;
		past->wall_ms[past->revision] = window_wall_ms(kv_window(l->kv), past->revision);
		if (random_below(dice, 8) == 0)
			chain_log_ship_base(l);
		if (random_below(dice, 3) == 0)
			chain_log_ship_delta(l);
	}
	l->leader_lead_ms = 0;
	chain_log_write(l, MINUTE);
	past->revision++;
	past->wall_ms[past->revision] = window_wall_ms(kv_window(l->kv), past->revision);
	chain_log_ship_delta(l);
}

/* The window forgets the times before a long step back. Where it answers, this is its answer. */
static uint64_t find_last_revision(const struct chain_reader *r, const struct past *past, uint64_t time_ms)
{
	const uint64_t of_window = window_revision_at(kv_window(r->log.kv), time_ms);
	uint64_t revision = past->revision;

	while (revision > 1 && past->wall_ms[revision] > time_ms)
		revision--;
	assert_true(of_window == 0 || of_window == revision);
	return revision;
}

static void ask_random_histories(bool is_mixed, struct past *past)
{
	for (uint64_t seed = 1; seed <= 60; seed++) {
		struct chain_reader *r;
		struct random dice = { seed };

		chain_reader_setup((void **)&r);
		write_random_history(&r->log, &dice, is_mixed, past);
		for (uint64_t i = 2; i < past->revision; i++) {
			const uint64_t time_ms = past->wall_ms[i] + random_below(&dice, 3) * 700 - 700;
			const uint64_t expected = find_last_revision(r, past, time_ms),
				       found = restore_to(r, time_ms);
			const bool is_outside = expected == 1 || expected == past->revision;

			if (found != expected && (found != 0 || (!is_mixed && !is_outside)))
				fail_msg("seed %d: %d, not %d: %s", (int)seed, (int)found, (int)expected,
				    buf_text(&r->handle.why));
			past->answers += found != 0;
			past->refusals += found == 0 && !is_outside;
		}
		chain_reader_teardown((void **)&r);
	}
}

static void a_time_means_what_it_means_to_the_window_whatever_the_clocks_do(void **state)
{
	struct past past = { 0 };

	(void)state;
	ask_random_histories(false, &past);
	assert_true(past.answers > 1500);
}

static void entries_without_a_revision_may_raise_a_doubt_but_never_mislead(void **state)
{
	struct past past = { 0 };

	(void)state;
	ask_random_histories(true, &past);
	assert_in_range(past.refusals, 1, past.answers / 5);
}

/* --- gaps and damage --- */

static void a_later_gap_or_damaged_file_does_not_refuse_an_earlier_time(void **state)
{
	struct chain_reader *r = *state;
	struct chain_file lost, damaged;

	chain_log_ship_base(&r->log);
	ship_writes(r, 10);
	lost = ship_writes(r, 1);
	ship_writes(r, 2);
	chain_log_ship_base(&r->log);
	damaged = ship_writes(r, 3);
	chain_reader_cut(r, ship_writes(r, 2), 0);
	chain_log_beat(&r->log);
	chain_reader_remove(r, lost);
	chain_reader_cut(r, damaged, 100);
	for (uint64_t i = 0; i <= 10; i++)
		expect_revision(r, CHAIN_READER_TIME_MS + 1000 * i, i + 1);
	assert_non_null(playback_caveat(&r->playback));
	expect_refusal(r, CHAIN_READER_TIME_MS + 10001, "there is a gap");
	expect_refusal(r, CHAIN_READER_TIME_MS + 12500, "there is a gap");
	expect_revision(r, CHAIN_READER_TIME_MS + 14500, 15);
	assert_null(playback_caveat(&r->playback));
	expect_refusal(
	    r, CHAIN_READER_TIME_MS + 15500, "it was truncated; the last good point is revision 16 ");
	expect_refusal(
	    r, CHAIN_READER_TIME_MS + 16500, "it was truncated; the last good point is revision 16 ");
}

static enum err deny_from_revision_6(struct chain_reader *r, const char *name)
{
	struct chain_file f = { 0 };

	return chain_parse_file(r->log.inventory.history, name, &f) && f.end.revision >= 6
		   ? target_fail(&r->handle, ERR_PERMISSION, "403")
		   : ERR_OK;
}

static void a_denial_of_later_files_does_not_refuse_an_earlier_time(void **state)
{
	struct chain_reader *r = *state;
	uint64_t times[6];

	chain_log_ship_base(&r->log);
	for (unsigned revision = 2; revision < 6; revision++) {
		ship_writes(r, 1);
		times[revision] = r->log.now_ms;
	}
	ship_writes(r, 100);
	r->on_request = deny_from_revision_6;
	expect_revision(r, times[4] + 500, 4);
	expect_refusal(r, times[5] + 500, "403");
	assert_in_range(r->reads, 1, 20);
	expect_refusal(r, r->log.now_ms - MINUTE, "403");
	assert_in_range(r->reads, 1, 20);
}

static void a_fast_shipper_does_not_end_a_time_before_a_gap(void **state)
{
	struct chain_reader *r = *state;

	r->log.shipper_lead_ms = 2 * MINUTE;
	chain_log_ship_base(&r->log);
	ship_writes(r, 2);
	chain_reader_remove(r, ship_writes(r, 1));
	ship_writes(r, 2);
	expect_revision(r, CHAIN_READER_TIME_MS + 1500, 2);
	expect_refusal(r, CHAIN_READER_TIME_MS + 3500, "there is a gap");
}

static void a_fast_write_does_not_end_a_time_before_missing_files(void **state)
{
	struct chain_reader *r = *state;

	chain_log_ship_base(&r->log);
	ship_writes(r, 2);
	r->log.leader_lead_ms = 2 * MINUTE;
	ship_writes(r, 1);
	r->log.leader_lead_ms = 0;
	chain_reader_remove(r, ship_writes(r, 1));
	chain_log_beat(&r->log);
	expect_revision(r, CHAIN_READER_TIME_MS + 2500, 3);
	expect_refusal(r, CHAIN_READER_TIME_MS + 4500, "the newest files");
}

static void a_clock_that_was_set_back_within_a_gap_leaves_a_doubt(void **state)
{
	struct chain_reader *r = *state;

	chain_log_ship_base(&r->log);
	ship_writes(r, 2);
	chain_log_elect(&r->log, 0);
	r->log.leader_lead_ms = 2 * MINUTE;
	ship_writes(r, 1);
	r->log.leader_lead_ms = 0;
	chain_reader_remove(r, ship_writes(r, 1));
	r->log.now_ms += DAY;
	ship_writes(r, 1);
	expect_revision(r, CHAIN_READER_TIME_MS + 2500, 3);
	expect_refusal(r, CHAIN_READER_TIME_MS + 4500, "there is a gap");
}

static void a_damaged_file_that_is_dated_before_the_time_leaves_a_doubt(void **state)
{
	struct chain_reader *r = *state;

	chain_log_ship_base(&r->log);
	ship_writes(r, 20);
	r->log.leader_lead_ms = r->log.shipper_lead_ms = -11000;
	chain_reader_cut(r, ship_writes(r, 1), 100);
	expect_revision(r, CHAIN_READER_TIME_MS + 9500, 10);
	expect_refusal(r, CHAIN_READER_TIME_MS + 10500, "it was truncated");
}

static void a_base_that_is_dated_in_the_past_is_not_believed(void **state)
{
	struct chain_reader *r = *state;
	struct chain_file base;

	r->log.now_ms += DAY;
	chain_log_write(&r->log, 0);
	/* After a restart, a shipper of an earlier version did not know the time of the last write. */
	r->log.shipper_lead_ms = -DAY;
	((struct kv_meta *)kv_meta(r->log.kv))->wall_ms = 0;
	base = chain_log_ship_base(&r->log);
	r->log.shipped = base.end.index;
	ship_writes(r, 3);
	expect_refusal(r, CHAIN_READER_TIME_MS + MINUTE, "a clock was wrong");
	expect_revision(r, CHAIN_READER_TIME_MS + DAY + 500, 2);

	chain_reader_remove(r, ship_writes(r, 1));
	((struct kv_meta *)kv_meta(r->log.kv))->wall_ms = 0;
	chain_log_ship_base(&r->log);
	expect_refusal(r, CHAIN_READER_TIME_MS + DAY + 1500, "there is a gap");
}

static void a_restart_keeps_the_time_by_which_a_base_is_dated(void **state)
{
	struct chain_reader *r = *state;

	r->log.now_ms += DAY;
	chain_log_write(&r->log, 0);
	assert_int_equal(kv_commit(r->log.kv), ERR_OK);
	kv_close(r->log.kv);
	assert_int_equal(kv_open(&r->log.kv, r->log.table), ERR_OK);
	r->log.shipper_lead_ms = -DAY;
	chain_log_ship_base(&r->log);
	expect_refusal(r, CHAIN_READER_TIME_MS + MINUTE, "does not reach back");
}

/* --- the cost --- */

static void an_old_time_reads_a_bounded_part_of_the_later_files(void **state)
{
	struct chain_reader *r = *state;

	chain_log_ship_base(&r->log);
	for (unsigned i = 0; i < 16; i++) {
		ship_writes(r, 500);
		chain_log_ship_base(&r->log);
	}
	expect_revision(r, CHAIN_READER_TIME_MS + 600500, 601);
	assert_in_range(r->reads, 4000, 4500);
	assert_in_range(r->unannounced, 0, 5);
	expect_revision(r, r->log.now_ms - 10500, 7990);
	assert_in_range(r->reads, 490, 520);
	assert_in_range(r->names, 1000, 1600);

	/* Samples find a clock that was set back, although no name shows it. */
	r->log.leader_lead_ms = -7500000;
	ship_writes(r, 100);
	r->log.leader_lead_ms = 0;
	ship_writes(r, 10);
	expect_revision(r, CHAIN_READER_TIME_MS + 590500, 8091);
}

/* --- the heartbeat --- */

static unsigned waited_ms;

static void wait_in_vain(struct playback *p, unsigned ms)
{
	(void)p;
	waited_ms += ms;
}

/* The cluster ships what it has, every three seconds. Just before that, its heartbeat is missing and then empty. */
static void wait_for_cluster(struct playback *p, unsigned ms)
{
	struct chain_reader *r = (struct chain_reader *)p->inventory.target;
	struct chain_log *l = &r->log;

	l->now_ms += ms;
	waited_ms += ms;
	if (waited_ms % 3000 == 2600)
		mem_files_remove(&r->files, heartbeat_name(l->inventory.history).text);
	if (waited_ms % 3000 == 2800)
		mem_files_put(&r->files, heartbeat_name(l->inventory.history).text, bytes_text(""));
	if (waited_ms % 3000 != 0)
		return;
	if (l->shipped < kv_meta(l->kv)->applied_index)
		chain_log_ship_delta(l);
	chain_log_beat(l);
}

static void a_heartbeat_lets_an_idle_cluster_be_restored_to_any_time_before_it(void **state)
{
	struct chain_reader *r = *state;
	const struct chain_text name = heartbeat_name(r->log.inventory.history);

	chain_log_ship_base(&r->log);
	ship_writes(r, 2);
	r->log.now_ms += DAY;
	expect_refusal(r, r->log.now_ms, "does not reach that far");
	chain_log_beat(&r->log);
	expect_revision(r, r->log.now_ms, 3);
	expect_refusal(r, r->log.now_ms + 1, "its last heartbeat was at 2027-01-16T08:00:02");
	mem_files_put(&r->files, name.text, bytes_text("damaged"));
	expect_refusal(r, r->log.now_ms, "does not reach that far");
	expect_revision(r, CHAIN_READER_TIME_MS + 2000, 3);
}

static void a_time_after_the_heartbeat_waits_for_the_next_until_that_is_overdue(void **state)
{
	struct chain_reader *r = *state;

	chain_log_ship_base(&r->log);
	chain_log_beat(&r->log);
	chain_log_write(&r->log, 4000);
	r->playback.wait = wait_in_vain;
	waited_ms = 0;
	expect_refusal(r, r->log.now_ms + MINUTE, "does not reach that far");
	assert_int_equal(waited_ms, 0);
	expect_refusal(r, r->log.now_ms, "does not reach that far");
	assert_int_equal(waited_ms, 11000);

	r->playback.wait = wait_for_cluster;
	waited_ms = 0;
	expect_revision(r, r->log.now_ms, 2);
	assert_int_equal(waited_ms, 3000);
	r->log.now_ms += MINUTE;
	expect_refusal(r, r->log.now_ms, "does not reach that far");
	assert_int_equal(waited_ms, 3000);

	/* These heartbeats will not reach the time for a day. */
	r->log.leader_lead_ms = -DAY;
	chain_log_beat(&r->log);
	expect_refusal(r, r->log.now_ms, "does not reach that far");
	assert_int_equal(waited_ms, 3000 + 9000);
}

static void a_heartbeat_from_the_future_counts_only_when_it_arrives(void **state)
{
	struct chain_reader *r = *state;

	chain_log_ship_base(&r->log);
	r->log.leader_lead_ms = r->log.shipper_lead_ms = DAY;
	chain_log_beat(&r->log);
	r->log.leader_lead_ms = 0;
	chain_log_write(&r->log, 1000);
	expect_refusal(r, r->log.now_ms, "does not reach that far");
	r->playback.wait = wait_for_cluster;
	waited_ms = 0;
	expect_revision(r, r->log.now_ms, 2);
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, chain_reader_setup, chain_reader_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_time_means_what_it_means_to_the_window_whatever_the_clocks_do),
		cmocka_unit_test(entries_without_a_revision_may_raise_a_doubt_but_never_mislead),
		CASE(a_later_gap_or_damaged_file_does_not_refuse_an_earlier_time),
		CASE(a_denial_of_later_files_does_not_refuse_an_earlier_time),
		CASE(a_fast_shipper_does_not_end_a_time_before_a_gap),
		CASE(a_fast_write_does_not_end_a_time_before_missing_files),
		CASE(a_clock_that_was_set_back_within_a_gap_leaves_a_doubt),
		CASE(a_damaged_file_that_is_dated_before_the_time_leaves_a_doubt),
		CASE(a_base_that_is_dated_in_the_past_is_not_believed),
		CASE(a_restart_keeps_the_time_by_which_a_base_is_dated),
		CASE(an_old_time_reads_a_bounded_part_of_the_later_files),
		CASE(a_heartbeat_lets_an_idle_cluster_be_restored_to_any_time_before_it),
		CASE(a_time_after_the_heartbeat_waits_for_the_next_until_that_is_overdue),
		CASE(a_heartbeat_from_the_future_counts_only_when_it_arrives),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
