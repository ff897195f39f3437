/* What a restore and a verification make of files that are missing, cut, denied or pruned, and how many requests they need. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "tests/common/chain_reader.h"
#include "tests/common/mem_table.h"
#include "worker/backup/chain/verification.h"

#define NEWEST ((struct backup_goal){ 0 })
/* Two pairs from age-keygen, for tests only. Of the second, only the public key is here. */
#define IDENTITY "AGE-SECRET-KEY-1E6X8QW6NZ530QCSNS3U3R4SP4TNHYS467RZ90PSWACR49EUU0FKSF6QRSM"
#define RECIPIENT "age1nzzfgpysa62w80sgusdw4f2t4ep0da0cddt9pezughrjmvhl2ecslrgnqx"
#define STRANGER "age1g8eqynr4y0uyme9jp2cws4ujyrqz9m3wc7wk02qmt528dzshl46q5jdezz"

struct findings {
	struct table *table;
	char spans[256];
};

static struct table *renew_table(void *arg, uint64_t first_index, uint64_t last_index)
{
	struct findings *f = arg;

	assert_true(first_index <= last_index);
	if (f->table != NULL)
		mem_table_free(f->table);
	return f->table = mem_table_new();
}

static void note_span(void *arg, const struct chain_span *s)
{
	struct findings *f = arg;
	const size_t size = strlen(f->spans);

	snprintf(f->spans + size, sizeof(f->spans) - size, "%s%d-%d", size > 0 ? " " : "",
	    (int)s->from.revision, (int)s->to.revision);
}

static void expect_text(struct buf *found, const char *text)
{
	if (text == NULL ? found->size > 0 : strstr(buf_text(found), text) == NULL)
		fail_msg("\"%s\"", buf_text(found));
}

static enum err run_verification(struct chain_reader *r, struct verification v, const char *spans)
{
	struct findings f = { 0 };
	enum err e;

	chain_reader_reset(r);
	v.playback = &r->playback;
	v.on_span = note_span;
	v.arg = &f;
	e = verification_run(&v);
	if (f.table != NULL)
		mem_table_free(f.table);
	assert_string_equal(f.spans, spans);
	return e;
}

/* `problem` is a part of one; NULL: there must be none. */
static void expect_verified(struct chain_reader *r, const char *spans, const char *problem)
{
	assert_int_equal(
	    run_verification(r, (struct verification){ .new_table = renew_table }, spans), ERR_OK);
	expect_text(&r->remarks, problem);
}

static void expect_listed(struct chain_reader *r, const char *spans, const char *problem)
{
	assert_int_equal(run_verification(r, (struct verification){ 0 }, spans), ERR_OK);
	expect_text(&r->remarks, problem);
}

static void expect_refusal(struct chain_reader *r, const char *text)
{
	assert_int_equal(chain_reader_restore(r, NEWEST), 0);
	expect_text(&r->handle.why, text);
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

/* Each has a base, and this many writes. */
static void ship_chains(struct chain_reader *r, unsigned count, unsigned writes)
{
	while (count-- > 0) {
		chain_log_ship_base(&r->log);
		ship_writes(r, writes);
	}
}

/* --- the newest files --- */

static void the_heartbeat_shows_that_the_newest_files_are_missing(void **state)
{
	static const char way_on[] = "the last good point is revision 4 of 2027-01-15T08:00:03.000Z, which "
				     "you can restore with --until 4";
	struct chain_reader *r = *state;
	struct chain_file last;

	ship_chains(r, 1, 3);
	last = ship_writes(r, 1);
	chain_log_beat(&r->log);
	expect_verified(r, "1-5", NULL);
	chain_reader_remove(r, last);
	expect_refusal(r, way_on);
	expect_verified(r, "1-4", way_on);
	expect_listed(r, "1-4", way_on);
	assert_int_equal(chain_reader_restore(r, (struct backup_goal){ .revision = 4 }), 4);
	mem_files_put(&r->files, heartbeat_name(r->log.inventory.history).text, bytes_text("damaged"));
	assert_int_equal(chain_reader_restore(r, NEWEST), 4);
	expect_text(&r->remarks, "newest files are present: ");
	expect_verified(r, "1-4", NULL);
	assert_non_null(playback_caveat(&r->playback));
	assert_non_null(strstr(playback_caveat(&r->playback), "/heartbeat: it is truncated"));
}

static enum err deny_heartbeat(struct chain_reader *r, const char *name)
{
	return strstr(name, "heartbeat") != NULL ? target_fail(&r->handle, ERR_PERMISSION, "403") : ERR_OK;
}

static void a_denial_of_a_heartbeat_that_is_not_there_is_no_error(void **state)
{
	struct chain_reader *r = *state;
	struct heartbeat h;

	ship_chains(r, 1, 3);
	r->on_request = deny_heartbeat;
	assert_int_equal(heartbeat_read(&r->playback.inventory, &h), ERR_OK);
	assert_int_equal(h.complete.index, 0);
	assert_int_equal(r->names, 0);
	chain_log_beat(&r->log);
	assert_int_equal(heartbeat_read(&r->playback.inventory, &h), ERR_PERMISSION);
	expect_text(&r->handle.why, "403");
}

static enum err ship_before_heartbeat(struct chain_reader *r, const char *name)
{
	if (strstr(name, "heartbeat") != NULL) {
		ship_writes(r, 1);
		chain_log_beat(&r->log);
	}
	return ERR_OK;
}

static void a_living_cluster_raises_no_false_alarm(void **state)
{
	struct chain_reader *r = *state;

	ship_chains(r, 1, 1);
	r->on_request = ship_before_heartbeat;
	assert_int_equal(chain_reader_restore(r, NEWEST), 3);
	expect_verified(r, "1-4", NULL);
}

static void delete_with_marker(struct chain_reader *r, struct chain_file f)
{
	chain_reader_remove(r, f);
	mem_files_put(&r->deleted, chain_file_name(r->log.inventory.history, &f).text, bytes_text(""));
}

static void delete_markers_behind_the_end_are_told_and_those_of_the_pruning_are_not(void **state)
{
	struct chain_reader *r = *state;

	delete_with_marker(r, chain_log_ship_base(&r->log));
	delete_with_marker(r, ship_writes(r, 1));
	ship_chains(r, 1, 2);
	assert_int_equal(chain_reader_restore(r, NEWEST), 4);
	assert_null(playback_caveat(&r->playback));
	expect_verified(r, "2-4", NULL);
	chain_log_write(&r->log, 0);
	delete_with_marker(r, chain_log_ship_base(&r->log));
	expect_verified(r, "2-4", "base/0000000000000005-");
	delete_with_marker(r, chain_log_ship_delta(&r->log));
	assert_int_equal(chain_reader_restore(r, NEWEST), 4);
	assert_non_null(strstr(playback_caveat(&r->playback), "0000000000000005-n1-"));
	chain_log_beat(&r->log);
	expect_refusal(r, "--until 4; newer files were deleted");
}

/* --- damage --- */

static void a_file_that_is_too_short_is_a_hole_until_the_shipper_has_mended_it(void **state)
{
	struct chain_reader *r = *state;

	ship_chains(r, 1, 1);
	chain_reader_cut(r, ship_writes(r, 1), 0);
	expect_refusal(r, "was truncated to 0 bytes; the last good point is revision 2 ");
	chain_reader_cut(r, ship_writes(r, 1), 20);
	ship_writes(r, 1);
	expect_listed(r, "1-2", "was truncated to 0 bytes");
	r->log.shipped = 2;
	chain_log_ship_delta(&r->log);
	assert_int_equal(chain_reader_restore(r, NEWEST), 5);
	expect_verified(r, "1-5", NULL);
	chain_reader_cut(r, chain_log_ship_base(&r->log), 0);
	expect_listed(r, "1-5", "was truncated to 0 bytes");
}

static void an_overlapping_delta_stands_in_for_a_damaged_one(void **state)
{
	struct chain_reader *r = *state;
	struct chain_file first, twin, longer;

	ship_chains(r, 1, 1);
	for (unsigned i = 0; i < 3; i++)
		chain_log_write(&r->log, 1000);
	first = chain_log_ship_delta(&r->log);
	r->log.shipped = 1;
	twin = chain_log_ship_delta(&r->log);
	ship_writes(r, 2);
	r->log.shipped = 2;
	longer = chain_log_ship_delta(&r->log);
	ship_writes(r, 1);
	for (size_t size = first.size - 1; size > 32; size -= 7) {
		chain_reader_cut(r, first, size);
		assert_int_equal(chain_reader_restore(r, NEWEST), 8);
		expect_text(&r->remarks, "0000000000000005-n3-");
		assert_int_equal(chain_reader_restore(r, (struct backup_goal){ .revision = 3 }), 3);
		assert_int_equal(
		    chain_reader_restore(r, (struct backup_goal){ .time_ms = CHAIN_READER_TIME_MS + 3500 }),
		    4);
		chain_reader_cut(r, twin, twin.size - 1);
	}
	expect_verified(r, "1-8", "using an overlapping incremental backup instead");
	chain_reader_cut(r, longer, 100);
	expect_refusal(r, "0000000000000005-n3-");
}

static void no_delta_stands_in_for_one_of_another_log(void **state)
{
	struct chain_reader *r = *state;

	ship_chains(r, 1, 1);
	r->log.entries[2].time_ms++;
	ship_writes(r, 1);
	r->log.entries[r->log.shipped = 2].time_ms--;
	ship_writes(r, 1);
	expect_refusal(r, "continues a different log");
}

static enum err deny_deltas(struct chain_reader *r, const char *name)
{
	return strstr(name, "-n1-") != NULL ? target_fail(&r->handle, ERR_PERMISSION, "AccessDenied")
					    : ERR_OK;
}

static void a_denial_is_no_bad_file_but_a_wrong_key_is_a_problem(void **state)
{
	struct chain_reader *r = *state;

	assert_true(age_parse_identities(bytes_text(IDENTITY), &r->playback.identities, &r->remarks));
	assert_true(age_parse_recipients(STRANGER, &r->log.recipients, &r->remarks));
	ship_chains(r, 1, 10);
	r->log.recipients.count = 0;
	assert_true(age_parse_recipients(RECIPIENT, &r->log.recipients, &r->remarks));
	ship_chains(r, 1, 2);
	expect_verified(r, "11-13", "encrypted to another key");
	assert_int_equal(
	    chain_reader_restore(r, (struct backup_goal){ .time_ms = CHAIN_READER_TIME_MS + 10500 }), 11);
	r->on_request = deny_deltas;
	assert_int_equal(
	    run_verification(r, (struct verification){ .new_table = renew_table }, ""), ERR_PERMISSION);
	assert_null(strstr(buf_text(&r->remarks), "AccessDenied"));
}

/* --- the pruning --- */

static unsigned requests_before_pruning;

static enum err prune_meanwhile(struct chain_reader *r, const char *name)
{
	(void)name;
	if (requests_before_pruning-- != 0)
		return ERR_OK;
	/* Bases go first. */
	for (size_t i = 0; i < r->files.count;) {
		struct chain_file f = { 0 };

		chain_parse_file(r->log.inventory.history, r->files.list[i].name, &f);
		if (f.end.index < 7 + (f.entries != 0))
			chain_reader_remove(r, f);
		else
			i++;
	}
	return ERR_OK;
}

static void the_pruning_may_overtake_a_verification_at_any_request(void **state)
{
	(void)state;
	for (unsigned requests = 0; requests < 17; requests++) {
		struct chain_reader *r;

		chain_reader_setup((void **)&r);
		ship_chains(r, 3, 3);
		r->on_request = prune_meanwhile;
		requests_before_pruning = requests;
		/* It asks for the heartbeat, three lists and the base, and then for the six deltas that go. */
		expect_verified(r, requests < 11 ? "7-10" : "1-10", NULL);
		chain_reader_teardown((void **)&r);
	}
}

static enum err lose_delta(struct chain_reader *r, const char *name)
{
	if (strstr(name, "0000000000000003-n1-") != NULL)
		mem_files_remove(&r->files, name);
	return ERR_OK;
}

static void a_file_that_vanishes_while_its_base_stays_is_a_problem(void **state)
{
	struct chain_reader *r = *state;

	ship_chains(r, 2, 3);
	r->on_request = lose_delta;
	expect_verified(r, "1-2 4-7", "it is missing");
}

/* --- requests --- */

static void deltas_are_announced_ahead_and_only_so_many(void **state)
{
	struct chain_reader *r = *state;

	ship_chains(r, 1, 200);
	assert_int_equal(chain_reader_restore(r, NEWEST), 201);
	assert_true(r->reads == 202 && r->unannounced == 2 && r->ahead_most == TARGET_AHEAD);
	expect_verified(r, "1-201", NULL);
	assert_true(r->reads == 202 && r->unannounced == 2 && r->ahead_most == TARGET_AHEAD);
}

static void gaps_do_not_make_a_list_take_a_name_twice(void **state)
{
	struct chain_reader *r = *state;

	for (unsigned i = 0; i < 4; i++) {
		ship_chains(r, 1, 50);
		chain_reader_remove(r, ship_writes(r, 1));
	}
	expect_listed(r, "1-51 52-102 103-153 154-204", "there is a gap");
	assert_int_equal(r->names, 200 + 2 * 4);
	expect_verified(r, "1-51 52-102 103-153 154-204", "there is a gap");
	assert_int_equal(r->names, 200 + 2 * 4);
}

static void a_span_limits_the_files_and_the_problems(void **state)
{
	struct chain_reader *r = *state;
	struct verification v = { .since.revision = 25, .until.revision = 33, .new_table = renew_table };

	ship_chains(r, 1, 9);
	chain_reader_remove(r, ship_writes(r, 1));
	ship_chains(r, 4, 10);
	chain_reader_remove(r, ship_writes(r, 1));
	chain_log_beat(&r->log);
	assert_int_equal(run_verification(r, v, "21-33"), ERR_OK);
	assert_int_equal(r->reads, 1 + 2 + 12);
	expect_text(&r->remarks, NULL);
	v.since = (struct backup_goal){ .time_ms = CHAIN_READER_TIME_MS + 10000 };
	v.until = (struct backup_goal){ .time_ms = CHAIN_READER_TIME_MS + 12500 };
	assert_int_equal(run_verification(r, v, "11-14"), ERR_OK);
	expect_text(&r->remarks, NULL);
	v.since.time_ms--;
	assert_int_equal(run_verification(r, v, "1-10 11-14"), ERR_OK);
	expect_text(&r->remarks, "there is a gap");
	assert_int_equal(run_verification(r, (struct verification){ .since.revision = 45 }, "41-51"), ERR_OK);
	expect_text(&r->remarks, "the newest files");
	assert_int_equal(run_verification(r, (struct verification){ .until.time_ms = 1 }, ""), ERR_NOT_FOUND);
}

static enum err list_since(struct chain_reader *r, uint64_t revision, uint64_t time_ms)
{
	return run_verification(r, (struct verification){ .since = { revision, time_ms } }, "1-4");
}

static void a_span_that_neither_files_nor_a_heartbeat_reach_is_refused(void **state)
{
	struct chain_reader *r = *state;

	ship_chains(r, 1, 3);
	assert_int_equal(list_since(r, 4, 0), ERR_OK);
	assert_int_equal(list_since(r, 5, 0), ERR_NOT_FOUND);
	expect_text(&r->handle.why, "revision 4");
	assert_int_equal(list_since(r, 0, r->log.now_ms), ERR_OK);
	assert_int_equal(list_since(r, 0, r->log.now_ms + 1), ERR_NOT_FOUND);
	r->log.now_ms += 7200000;
	chain_log_beat(&r->log);
	assert_int_equal(list_since(r, 0, r->log.now_ms - 3600000), ERR_OK);
	assert_int_equal(list_since(r, 0, r->log.now_ms + 1000), ERR_OK);
	assert_int_equal(list_since(r, 0, r->log.now_ms + 60000), ERR_NOT_FOUND);
	assert_int_equal(list_since(r, 5, 0), ERR_NOT_FOUND);
}

static void a_gap_before_a_base_from_the_future_is_told(void **state)
{
	struct chain_reader *r = *state;

	ship_chains(r, 1, 1);
	chain_log_write(&r->log, 1000);
	chain_log_ship_base(&r->log);
	expect_listed(r, "1-2 3-3", NULL);
	r->log.now_ms -= 3600000;
	expect_listed(r, "1-2 3-3", "there is a gap");
}

#define CASE(f) cmocka_unit_test_setup_teardown(f, chain_reader_setup, chain_reader_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		CASE(the_heartbeat_shows_that_the_newest_files_are_missing),
		CASE(a_denial_of_a_heartbeat_that_is_not_there_is_no_error),
		CASE(a_living_cluster_raises_no_false_alarm),
		CASE(delete_markers_behind_the_end_are_told_and_those_of_the_pruning_are_not),
		CASE(a_file_that_is_too_short_is_a_hole_until_the_shipper_has_mended_it),
		CASE(an_overlapping_delta_stands_in_for_a_damaged_one),
		CASE(no_delta_stands_in_for_one_of_another_log),
		CASE(a_denial_is_no_bad_file_but_a_wrong_key_is_a_problem),
		cmocka_unit_test(the_pruning_may_overtake_a_verification_at_any_request),
		CASE(a_file_that_vanishes_while_its_base_stays_is_a_problem),
		CASE(deltas_are_announced_ahead_and_only_so_many),
		CASE(gaps_do_not_make_a_list_take_a_name_twice),
		CASE(a_span_limits_the_files_and_the_problems),
		CASE(a_span_that_neither_files_nor_a_heartbeat_reach_is_refused),
		CASE(a_gap_before_a_base_from_the_future_is_told),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
