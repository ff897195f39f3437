/* What a standby fetches, what it says of its lag, and how it judges a promotion. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sysexits.h>

#include <cmocka.h>

#include "common/ipc/promotion.h"
#include "common/report/log.h"
#include "tests/common/standby_case.h"
#include "worker/backup/chain/envelope.h"
#include "worker/backup/chain/heartbeat.h"

#define SECOND INT64_C(1000)
#define MINUTE (60 * SECOND)
#define DAY (1440 * MINUTE)
#define WAITS STANDBY_CASE_WAITS
#define RESTORED ((uint64_t)1 << 42) /* an index */

static const struct backup_history own = { 0xc1, 1, "" }, timeline = { 0xc1, 2, "" },
				   stranger = { 0xa0, 1, "" };
/* The ways in which another history begins. */
static const struct successor {
	struct backup_history history;
	uint64_t index;
} successors[] = { { { 0xc1, 2, "" }, 2 }, { { 0xa0, 1, "" }, RESTORED }, { { 0xf0, 1, "" }, 2 } };
static const int64_t skews_ms[] = { 0, 2 * MINUTE, -2 * MINUTE, 400 * DAY, -400 * DAY };

static struct standby_case c;

static int set_up(void **state)
{
	(void)state;
	standby_case_init(&c);
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	standby_case_fini(&c);
	return 0;
}

static void begin_again(void)
{
	standby_case_fini(&c);
	standby_case_init(&c);
}

static void expect_text(struct buf *text, const char *part)
{
	if (strstr(buf_text(text), part) == NULL)
		fail_msg("\"%s\" lacks \"%s\"", buf_text(text), part);
}

static uint64_t skewed_ms(int64_t skew_ms)
{
	return (uint64_t)((int64_t)standby_case_wall_ms(&c) + skew_ms);
}

static void beat(uint64_t index, int64_t skew_ms)
{
	standby_case_beat(&c, own, index, skewed_ms(skew_ms));
}

static void ship_other(struct backup_history h, uint64_t index, uint64_t entries, int64_t skew_ms)
{
	standby_case_fake(
	    &c, h, (struct chain_file){ { index, index, skewed_ms(skew_ms), 0 }, .entries = entries });
}

static void follow(void)
{
	standby_case_start(&c);
	standby_case_pass(&c, 2 * SECOND);
}

static void restart(int64_t away_ms)
{
	standby_case_stop(&c);
	standby_case_pass(&c, away_ms);
	standby_case_start(&c);
}

static int64_t lag_ms(void)
{
	return span_to_ms(standby_status(c.standby).lag);
}

static void expect_refusal(const char *part)
{
	assert_int_equal(standby_case_promote(&c, false, 0), EX_TEMPFAIL);
	expect_text(&c.reply, part);
}

/* `remarks` is all that follows the description of the new cluster. */
static void expect_promotion(bool forces, uint64_t revision, const char *remarks)
{
	assert_int_equal(standby_case_promote(&c, forces, forces ? 0 : MINUTE), EX_OK);
	assert_int_equal(standby_status(c.standby).point.revision, revision);
	if (remarks[0] == '\0')
		assert_string_equal(strstr(buf_text(&c.reply), "done"), "done");
	expect_text(&c.reply, remarks);
}

/* --- the heartbeat --- */

static void without_a_heartbeat_five_quiet_seconds_are_enough(void **state)
{
	(void)state;
	follow();
	standby_case_pass(&c, MINUTE);
	assert_int_equal(standby_case_promote(&c, false, 4 * SECOND), WAITS);
	chain_case_ship_delta(&c.chain, 3, 4);
	assert_int_equal(standby_case_await(&c, SECOND), EX_TEMPFAIL);
	expect_text(&c.reply, "the primary is still shipping, most recently revision 4");
	chain_case_ship_delta(&c.chain, 4, 5);
	assert_int_equal(standby_case_promote(&c, false, 5 * SECOND), EX_OK);
	expect_text(&c.reply, "promoted at revision 5");
	expect_text(&c.told, "another 5 s for the target to stay quiet");
}

static void an_idle_primary_is_not_taken_for_dead_whatever_its_clock_says(void **state)
{
	(void)state;
	for (size_t i = 0; i < countof(skews_ms); i++, begin_again()) {
		beat(3, skews_ms[i]);
		follow();
		assert_int_equal(standby_case_promote(&c, false, 27 * SECOND), WAITS);
		beat(3, skews_ms[i]);
		assert_int_equal(standby_case_await(&c, 250), EX_TEMPFAIL);
		expect_text(&c.reply, "the primary is still shipping");
		assert_int_equal(standby_case_promote(&c, false, 29 * SECOND), WAITS);
		assert_int_equal(standby_case_await(&c, 2 * SECOND), EX_OK);
		expect_text(&c.told, "another 28 s for the primary's heartbeat to be overdue");
		expect_text(&c.told, "another 5 s for the primary's heartbeat to be overdue");
	}
}

static void the_wait_for_a_heartbeat_counts_from_its_last_change_or_the_start(void **state)
{
	(void)state;
	beat(3, 0);
	follow();
	assert_null(strstr(buf_text(&c.shown), "overdue"));
	standby_case_pass(&c, MINUTE);
	expect_text(&c.shown, "the primary's heartbeat is overdue");
	assert_int_equal(c.metrics->standby_heartbeat_overdue->value, 1);
	restart(DAY);
	assert_int_equal(standby_case_promote(&c, false, 29 * SECOND), WAITS);
	standby_withdraw(c.standby);
	assert_int_equal(standby_case_await(&c, MINUTE), WAITS);
	assert_int_equal(standby_case_promote(&c, false, 5 * SECOND), EX_OK);
}

static void a_heartbeat_that_names_lost_files_forbids_a_promotion(void **state)
{
	(void)state;
	beat(5, 0);
	follow();
	expect_text(&c.shown, STANDBY_FAILURE_TEXT);
	expect_refusal("are missing: its heartbeat shows");
	/* Neither a shipper that knows less nor the loss of the heartbeat brings them back. */
	beat(3, 0);
	expect_refusal("revision 5");
	standby_case_remove(&c, "*/heartbeat");
	expect_refusal("revision 5");
	expect_promotion(true, 3, "later writes may be lost");
}

static void a_heartbeat_leads_to_a_base_behind_a_gap(void **state)
{
	(void)state;
	follow();
	chain_case_ship_base(&c.chain, 9);
	beat(9, 0);
	standby_case_pass(&c, SECOND);
	assert_int_equal(standby_status(c.standby).point.revision, 9);
	assert_false(standby_status(c.standby).is_stuck);
}

static void a_forced_promotion_finds_a_base_behind_a_gap(void **state)
{
	(void)state;
	follow();
	chain_case_ship_base(&c.chain, 9);
	expect_promotion(true, 9, "done; the primary may still be alive");
}

static void an_unreadable_heartbeat_forbids_a_promotion_but_keeps_no_delta_back(void **state)
{
	(void)state;
	mem_files_put(&c.chain.files, heartbeat_name(own).text, bytes_text("cut"));
	follow();
	expect_refusal("heartbeat: it is truncated");
	c.failing = "*/heartbeat";
	c.error = ERR_IO;
	chain_case_ship_delta(&c.chain, 3, 4);
	expect_promotion(true, 4, "later writes may be lost");
	expect_text(&c.reply, "the heartbeat could not be read");
}

/* --- the members --- */

static void a_member_that_answers_first_or_last_forbids_a_promotion(void **state)
{
	(void)state;
	follow();
	c.finding = STANDBY_FINDS_MEMBER;
	expect_refusal("its member n1 answers");
	c.finding = STANDBY_FINDS_NOBODY;
	assert_int_equal(standby_case_promote(&c, false, 4 * SECOND), WAITS);
	c.finding = STANDBY_FINDS_MEMBER;
	assert_int_equal(standby_case_await(&c, MINUTE), EX_TEMPFAIL);
	c.finding = STANDBY_FINDS_UNKNOWN;
	expect_promotion(false, 3, "make sure that the member is stopped");
}

static void force_waits_for_no_heartbeat_and_asks_no_member(void **state)
{
	(void)state;
	beat(3, 0);
	follow();
	c.finding = STANDBY_FINDS_MEMBER;
	expect_promotion(true, 3, "");
	assert_int_equal(c.probes, 0);
}

static void force_tells_of_a_sign_of_life_until_the_next_is_overdue(void **state)
{
	(void)state;
	for (unsigned i = 0; i < 4; i++, begin_again()) {
		const bool beats = i / 2 == 1, is_overdue = i % 2 == 1;

		follow();
		if (beats)
			beat(3, 0);
		else
			chain_case_ship_delta(&c.chain, 3, 4);
		standby_case_pass(&c, ((beats ? 29 : 4) + 3 * is_overdue) * SECOND);
		expect_promotion(true, beats ? 3 : 4, is_overdue ? "" : "the primary may still be alive");
	}
}

static void a_stuck_standby_tells_of_a_living_primary(void **state)
{
	(void)state;
	follow();
	chain_case_ship_delta(&c.chain, 5, 6);
	standby_case_pass(&c, MINUTE);
	c.finding = STANDBY_FINDS_MEMBER;
	expect_refusal("its member n1 answers: stop it first; it is at revision 3");
	c.finding = STANDBY_FINDS_NOBODY;
	beat(6, 0);
	expect_refusal("the primary may still be alive");
	expect_promotion(true, 3, "the primary may still be alive");
	expect_text(&c.reply, ", 0 s ago");
}

/* --- reasons --- */

static void a_missing_key_is_named_by_its_option(void **state)
{
	static const char recipient[] = "age1nzzfgpysa62w80sgusdw4f2t4ep0da0cddt9pezughrjmvhl2ecslrgnqx";
	struct age_keys keys;
	struct envelope_writer w = { .target = c.chain.playback.inventory.target, .recipients = &keys };
	const struct chain_file f = { .end = c.chain.points[4], .is_encrypted = true };

	(void)state;
	standby_case_remove(&c, "*");
	assert_true(age_parse_recipients(recipient, &keys, &c.reply));
	assert_int_equal(envelope_begin(&w, chain_file_name(own, &f).text), ERR_OK);
	assert_int_equal(envelope_write(&w, buf_bytes(&c.chain.images[4]), true), ERR_OK);
	envelope_writer_fini(&w);
	follow();
	expect_refusal("[backup] identity_file");
	assert_null(strstr(buf_text(&c.reply), "--identity"));
}

static void a_new_reason_is_logged_at_once_and_an_old_one_seldom(void **state)
{
	static struct log_tail tail;
	const char *text = (const char *)tail.text;
	size_t size;

	(void)state;
	follow();
	log_copy_to(&tail);
	beat(5, 0);
	standby_case_pass(&c, 10 * SECOND);
	size = strlen(text);
	standby_case_pass(&c, 10 * SECOND);
	assert_int_equal(strlen(text), size);
	ship_other(stranger, RESTORED, 0, 0);
	standby_case_pass(&c, 10 * SECOND);
	log_copy_to(NULL);
	assert_non_null(strstr(text, "generation 00000000000000a0-1"));
}

/* --- other histories --- */

static void overtake(struct successor next, int64_t own_skew_ms, int64_t skew_ms, bool is_away)
{
	follow();
	beat(3, own_skew_ms);
	standby_case_pass(&c, 11 * SECOND);
	if (is_away)
		standby_case_stop(&c);
	standby_case_pass(&c, 3 * MINUTE);
	ship_other(next.history, next.index, 0, skew_ms);
	if (is_away)
		restart(MINUTE);
	standby_case_pass(&c, 11 * SECOND);
	expect_text(&c.shown, "has taken over");
	expect_text(&c.shown, STANDBY_FAILURE_TEXT);
	assert_true(lag_ms() >= (is_away ? 71 : 11) * SECOND);
	expect_refusal("is newer than");
	restart(500 * DAY);
	expect_refusal("is newer than");
	assert_true(lag_ms() >= 500 * DAY);
	expect_promotion(true, 3, "later writes may be lost: generation");
}

static void a_history_that_began_after_the_own_ended_forbids_a_promotion(void **state)
{
	(void)state;
	for (size_t i = 0; i < countof(successors); i++)
		for (size_t a = 0; a < countof(skews_ms); a++)
			for (size_t b = 0; b < 2 * countof(skews_ms); b++, begin_again())
				overtake(successors[i], skews_ms[a], skews_ms[b / 2], b % 2 == 1);
}

static void each_kind_of_growth_of_an_old_history_forbids_a_promotion(void **state)
{
	(void)state;
	for (unsigned kind = 0; kind < 4; kind++, begin_again()) {
		ship_other(stranger, 20, 0, -DAY);
		follow();
		assert_int_equal(standby_case_promote(&c, false, 4 * SECOND), WAITS);
		/* A base, a delta, a delta behind a gap, and a heartbeat. */
		if (kind < 3)
			ship_other(stranger, 30, (uint64_t[]){ 0, 10, 1 }[kind], -DAY);
		else
			standby_case_beat(&c, stranger, 20, skewed_ms(-DAY));
		assert_int_equal(standby_case_await(&c, 250), EX_TEMPFAIL);
		expect_text(&c.reply, "generation 00000000000000a0-1 is newer");
	}
}

static void a_history_that_the_own_has_outlived_does_not_count(void **state)
{
	(void)state;
	for (size_t i = 1; i < countof(successors); i++) {
		for (size_t k = 0; k < countof(skews_ms); k++, begin_again()) {
			follow();
			ship_other(successors[i].history, successors[i].index, 0, skews_ms[k]);
			standby_case_pass(&c, 10 * SECOND);
			beat(3, 0);
			standby_case_pass(&c, 10 * SECOND);
			assert_false(standby_status(c.standby).is_stuck);
			restart(MINUTE);
			expect_promotion(false, 3, "was written in parallel");
		}
	}
}

static void a_later_timeline_forbids_a_promotion_until_it_has_left_the_target(void **state)
{
	(void)state;
	follow();
	ship_other(timeline, 2, 0, 0);
	for (unsigned i = 0; i < 3; i++) {
		standby_case_pass(&c, 10 * SECOND);
		beat(3, 0);
	}
	standby_case_pass(&c, SECOND);
	expect_text(&c.shown, "has taken over");
	expect_refusal("if it comes from a copy");
	standby_case_remove(&c, "*-2/*");
	standby_case_pass(&c, 11 * SECOND);
	beat(3, 0);
	standby_case_pass(&c, SECOND);
	expect_promotion(false, 3, "generation 00000000000000c1-2 was written in parallel");
}

static void a_history_within_the_own_is_a_rival_also_after_a_restart(void **state)
{
	(void)state;
	follow();
	ship_other((struct backup_history){ 0xa0, 1, "00000000000000c1-1/" }, RESTORED, 0, 0);
	expect_refusal("generation 00000000000000c1-1/00000000000000a0-1 is newer");
	standby_case_remove(&c, "*a0-1/*");
	restart(0);
	expect_refusal("generation 00000000000000c1-1/00000000000000a0-1 is newer");
}

/* The standby starts after both have ended. */
static int judge_by_dates(struct successor other, int64_t skew_ms, int64_t own_skew_ms)
{
	begin_again();
	standby_case_pass(&c, MINUTE);
	ship_other(other.history, other.index, 0, skew_ms);
	beat(3, own_skew_ms);
	standby_case_pass(&c, MINUTE);
	follow();
	return standby_case_promote(&c, false, MINUTE);
}

static void where_it_has_not_seen_the_order_only_consistent_dates_count(void **state)
{
	(void)state;
	for (size_t i = 0; i < countof(successors); i++) {
		assert_int_equal(judge_by_dates(successors[i], -MINUTE, 0), i == 0 ? EX_TEMPFAIL : EX_OK);
		expect_text(&c.reply, i == 0 ? "is newer than" : "only judging by its dates");
		assert_int_equal(judge_by_dates(successors[i], SECOND, 0), EX_TEMPFAIL);
		assert_int_equal(judge_by_dates(successors[i], SECOND, DAY), EX_TEMPFAIL);
		assert_int_equal(judge_by_dates(successors[i], DAY, 0), EX_TEMPFAIL);
	}
	/* Only a new cluster may be older than the own history. */
	assert_int_equal(judge_by_dates(successors[0], -DAY, 0), EX_TEMPFAIL);
	assert_int_equal(judge_by_dates(successors[1], -DAY, 0), EX_TEMPFAIL);
	assert_int_equal(judge_by_dates(successors[2], -DAY, 0), EX_OK);
}

static void a_predecessor_with_dates_in_the_future_does_not_count(void **state)
{
	(void)state;
	standby_case_remove(&c, "*");
	c.chain.playback.inventory.history = timeline;
	chain_case_ship_base(&c.chain, 2);
	ship_other(own, 9, 0, DAY);
	follow();
	expect_promotion(false, 2, "only judging by its dates");
}

static void old_files_after_an_absence_do_not_outlive_a_newer_history(void **state)
{
	(void)state;
	follow();
	c.failing = "*c1-1/*";
	c.error = ERR_IO;
	chain_case_ship_delta(&c.chain, 3, 4);
	ship_other(stranger, RESTORED, 0, 0);
	standby_case_pass(&c, MINUTE);
	c.failing = NULL;
	standby_case_pass(&c, MINUTE);
	expect_refusal("is newer than");
	restart(0);
	chain_case_ship_delta(&c.chain, 4, 5);
	expect_refusal("is newer than");
}

static void two_living_clusters_may_share_a_target(void **state)
{
	(void)state;
	follow();
	for (unsigned s = 0; s < 100; s++) {
		ship_other(stranger, 2 + s, s > 0, 0);
		if (s % 10 == 5 && s < 60)
			beat(3, 0);
		standby_case_pass(&c, SECOND);
		if (s > 20 && s < 80)
			assert_false(standby_status(c.standby).is_stuck);
	}
	expect_text(&c.shown, "has taken over");
}

static void rights_to_the_named_history_alone_are_enough(void **state)
{
	(void)state;
	c.failing = "";
	c.error = ERR_IO;
	follow();
	assert_int_equal(standby_status(c.standby).point.revision, 3);
	expect_refusal("the test refuses it");
	c.error = ERR_PERMISSION;
	expect_promotion(false, 3, "it could not look for a newer generation");
}

static void cut_or_changed_sightings_do_no_harm(void **state)
{
	struct buf whole = { 0 };

	(void)state;
	follow();
	ship_other(stranger, RESTORED, 0, 0);
	standby_case_pass(&c, MINUTE);
	buf_append(&whole, buf_bytes(&c.sightings));
	for (size_t i = 0; i < 2 * whole.size; i++) {
		buf_clear(&c.sightings);
		buf_append(&c.sightings, bytes_of(whole.data, i < whole.size ? i : whole.size));
		if (i >= whole.size)
			c.sightings.data[i - whole.size] ^= 0xff;
		restart(0);
		standby_case_pass(&c, 0);
		assert_int_equal(standby_status(c.standby).point.revision, 3);
		if (i < whole.size)
			expect_refusal("is newer than");
	}
	buf_free(&whole);
}

/* --- a state that is ahead of its target --- */

static void lose_newest_delta(void)
{
	follow();
	standby_case_remove(&c, "*/delta/*");
	restart(0);
}

static void a_target_that_has_only_lost_its_newest_files_allows_a_promotion(void **state)
{
	(void)state;
	lose_newest_delta();
	standby_case_beat(&c, own, 2, c.chain.points[2].time_ms);
	expect_promotion(false, 3, "");
}

static void a_target_that_goes_on_below_the_state_forbids_a_promotion(void **state)
{
	(void)state;
	for (unsigned kind = 0; kind < 4; kind++, begin_again()) {
		lose_newest_delta();
		/* A later heartbeat, a later base, another entry at the same index, and heartbeats of a slow clock. */
		if (kind == 0)
			beat(2, 0);
		else if (kind < 3)
			ship_other(own, 1 + kind, kind - 1, kind == 1 ? 0 : -DAY);
		for (unsigned i = 0; kind == 3 && i < 3; i++, standby_case_pass(&c, 10 * SECOND))
			beat(2, -DAY);
		expect_refusal("without the standby's revision 3");
		assert_true(standby_status(c.standby).is_stuck);
	}
}

/* --- the lag --- */

static void a_restart_does_not_forget_the_lag(void **state)
{
	(void)state;
	for (size_t i = 0; i < countof(skews_ms); i++, begin_again()) {
		c.chain.points[4].time_ms = skewed_ms(skews_ms[i]);
		chain_case_ship_base(&c.chain, 4);
		follow();
		c.failing = "*";
		c.error = ERR_IO;
		restart(3 * MINUTE);
		assert_true(lag_ms() >= 3 * MINUTE);
		standby_case_pass(&c, MINUTE);
		assert_true(lag_ms() >= 4 * MINUTE && standby_status(c.standby).is_stuck);
		c.failing = NULL;
		standby_case_pass(&c, 31 * SECOND);
		assert_true(lag_ms() <= SECOND && !standby_status(c.standby).is_stuck);
	}
}

static void a_new_standby_that_meets_a_gap_counts_from_its_point(void **state)
{
	(void)state;
	chain_case_ship_delta(&c.chain, 5, 6);
	follow();
	assert_int_equal(lag_ms(), standby_case_wall_ms(&c) - c.chain.points[3].time_ms);
}

/* --- catching up --- */

static void after_an_absence_it_takes_a_base_if_the_deltas_outweigh_it(void **state)
{
	(void)state;
	follow();
	for (uint64_t i = 4; i <= 5; i++)
		chain_case_ship_delta(&c.chain, i - 1, i);
	chain_case_ship_base(&c.chain, 5);
	restart(DAY);
	standby_case_pass(&c, 0);
	assert_true(c.base_reads == 1 && c.delta_reads == 3);
	for (uint64_t i = 6; i <= 11; i++)
		standby_case_fake(&c, own, (struct chain_file){ c.chain.points[i], 1, .size = 1 << 20 });
	chain_case_ship_base(&c.chain, 11);
	chain_case_ship_delta(&c.chain, 11, 12);
	restart(DAY);
	expect_promotion(true, 12, "");
	assert_true(c.base_reads == 2 && c.delta_reads == 4);
}

static void a_forced_promotion_stops_fetching_and_says_what_it_lacks(void **state)
{
	(void)state;
	follow();
	for (uint64_t i = 4; i <= 12; i++)
		chain_case_ship_delta(&c.chain, i - 1, i);
	c.read_ms = 2500;
	assert_int_equal(standby_case_promote(&c, true, 15 * SECOND), EX_OK);
	expect_text(&c.reply, "promoted at revision 8");
	expect_text(&c.reply, "later writes may be lost: a forced promotion stops fetching after 12 s; the "
			      "primary had reached at least revision 12");
}

static void a_forced_promotion_waits_for_a_first_state(void **state)
{
	(void)state;
	c.read_ms = 13 * SECOND;
	standby_case_start(&c);
	assert_int_equal(standby_case_promote(&c, true, MINUTE), EX_OK);
	expect_text(&c.reply, "promoted at revision 3");
	assert_null(strstr(buf_text(&c.reply), "lost"));
}

static void a_diverged_state_that_cannot_be_replaced_goes_back_to_its_last_commit(void **state)
{
	(void)state;
	follow();
	standby_case_remove(&c, "*/delta/*");
	c.chain.hashes[4].low++;
	chain_case_ship_delta(&c.chain, 3, 4);
	expect_promotion(true, 3, "the target lacks some of its writes");
}

static void a_wrong_hash_during_a_forced_promotion_costs_no_earlier_delta(void **state)
{
	(void)state;
	c.chain.hashes[4].low++;
	chain_case_ship_delta(&c.chain, 3, 4);
	c.read_ms = SECOND;
	standby_case_start(&c);
	assert_int_equal(standby_case_promote(&c, true, MINUTE), EX_OK);
	expect_text(&c.reply, "promoted at revision 3");
	expect_text(&c.reply, "has a wrong state hash");
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
	const struct CMUnitTest tests[] = {
		TEST(without_a_heartbeat_five_quiet_seconds_are_enough),
		TEST(an_idle_primary_is_not_taken_for_dead_whatever_its_clock_says),
		TEST(the_wait_for_a_heartbeat_counts_from_its_last_change_or_the_start),
		TEST(a_heartbeat_that_names_lost_files_forbids_a_promotion),
		TEST(a_heartbeat_leads_to_a_base_behind_a_gap),
		TEST(a_forced_promotion_finds_a_base_behind_a_gap),
		TEST(an_unreadable_heartbeat_forbids_a_promotion_but_keeps_no_delta_back),
		TEST(a_member_that_answers_first_or_last_forbids_a_promotion),
		TEST(force_waits_for_no_heartbeat_and_asks_no_member),
		TEST(force_tells_of_a_sign_of_life_until_the_next_is_overdue),
		TEST(a_stuck_standby_tells_of_a_living_primary),
		TEST(a_missing_key_is_named_by_its_option),
		TEST(a_new_reason_is_logged_at_once_and_an_old_one_seldom),
		TEST(a_history_that_began_after_the_own_ended_forbids_a_promotion),
		TEST(each_kind_of_growth_of_an_old_history_forbids_a_promotion),
		TEST(a_history_that_the_own_has_outlived_does_not_count),
		TEST(a_later_timeline_forbids_a_promotion_until_it_has_left_the_target),
		TEST(a_history_within_the_own_is_a_rival_also_after_a_restart),
		TEST(a_target_that_has_only_lost_its_newest_files_allows_a_promotion),
		TEST(a_target_that_goes_on_below_the_state_forbids_a_promotion),
		TEST(where_it_has_not_seen_the_order_only_consistent_dates_count),
		TEST(a_predecessor_with_dates_in_the_future_does_not_count),
		TEST(old_files_after_an_absence_do_not_outlive_a_newer_history),
		TEST(two_living_clusters_may_share_a_target),
		TEST(rights_to_the_named_history_alone_are_enough),
		TEST(cut_or_changed_sightings_do_no_harm),
		TEST(a_restart_does_not_forget_the_lag),
		TEST(a_new_standby_that_meets_a_gap_counts_from_its_point),
		TEST(after_an_absence_it_takes_a_base_if_the_deltas_outweigh_it),
		TEST(a_forced_promotion_stops_fetching_and_says_what_it_lacks),
		TEST(a_forced_promotion_waits_for_a_first_state),
		TEST(a_diverged_state_that_cannot_be_replaced_goes_back_to_its_last_commit),
		TEST(a_wrong_hash_during_a_forced_promotion_costs_no_earlier_delta),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
