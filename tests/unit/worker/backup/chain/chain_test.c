/* The files of a continuous backup: their format, which of them a restore takes, and which a shipper continues or removes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "tests/common/chain_case.h"
#include "tests/common/hex.h"
#include "worker/backup/chain/age.h"
#include "worker/backup/upkeep.h"
#include "worker/kv/hash.h"

#define NEWEST ((struct backup_goal){ 0 })
#define CHUNK ((size_t)65536)

static int setup(void **state)
{
	chain_case_init(*state = xmalloc(sizeof(struct chain_case)));
	return 0;
}

static int teardown(void **state)
{
	chain_case_fini(*state);
	free(*state);
	return 0;
}

static struct backup_goal at_revision(uint64_t revision)
{
	return (struct backup_goal){ .revision = revision };
}

static struct backup_goal at_ms(uint64_t ms)
{
	return (struct backup_goal){ .time_ms = CHAIN_CASE_TIME_MS + ms };
}

static void expect_state(struct chain_case *c, struct backup_goal goal, uint64_t index)
{
	struct kv_meta meta;

	assert_int_equal(chain_case_restore(c, goal, &meta), ERR_OK);
	assert_int_equal(meta.applied_index, index);
	assert_true(hash_equal(kv_state_hash(&meta), c->hashes[index]));
}

static void expect_refusal(struct chain_case *c, struct backup_goal goal, enum err e, const char *text)
{
	struct buf *why = &c->playback.inventory.target->why;
	struct kv_meta meta;

	assert_int_equal(chain_case_restore(c, goal, &meta), e);
	if (strstr(buf_text(why), text) == NULL)
		fail_msg("%s", buf_text(why));
}

static void names_and_content_stay_as_they_are(void **state)
{
	struct chain_case *c = *state;
	struct buf content = { 0 };

	chain_case_ship_base(c, 1);
	chain_case_ship_delta(c, 1, 2);
	assert_string_equal(c->files.list[0].name,
	    "00000000000000c1-1/base/0000000000000001-r1-20270115T080001.000Z-3c6ef36c-00000000.zst");
	assert_string_equal(c->files.list[1].name,
	    "00000000000000c1-1/delta/000000000/000/"
	    "0000000000000002-n1-r2-20270115T080002.000Z-3c6ef376-00000000.zst");
	chain_case_put_delta(c, 1, 2, &content);
	expect_hex(buf_bytes(&content),
	    "810000000d627e300168000000303030303030303030303030303063312d312f64656c74612f3030303030303030302f"
	    "3030302f303030303030303030303030303030322d6e312d72322d3230323730313135543038303030322e3030305a2d"
	    "33633665663337362d30303030303030302e7a73746cf36e3c7815a91ef815ba6abf673442c2ac02fe760000003552db"
	    "9d0100000002000000000000000200000000000000140000000000000003550000000400000000000000000000000000"
	    "000000000000000000000000000000000000000000000024000000000000001800000001010000006301000000630000"
	    "000000000000000000000000000000d0575c18a3010000");
	buf_free(&content);
}

static void deltas_may_overlap_and_a_later_one_fills_a_hole(void **state)
{
	struct chain_case *c = *state;

	chain_case_ship_base(c, 2);
	chain_case_ship_delta(c, 1, 4);
	chain_case_ship_delta(c, 3, 5);
	chain_case_ship_delta(c, 6, 8);
	expect_state(c, at_revision(5), 5);
	expect_refusal(
	    c, NEWEST, ERR_NOT_FOUND, "0000000000000006-* is missing; the last good point is revision 5 ");
	expect_refusal(c, at_ms(5001), ERR_NOT_FOUND, "there is a gap");
	chain_case_ship_delta(c, 5, 9);
	chain_case_ship_base(c, 7);
	expect_state(c, NEWEST, 9);
	for (uint64_t i = 2; i < 9; i++) {
		expect_state(c, at_revision(i), i);
		expect_state(c, at_ms(1000 * i), i);
		expect_state(c, at_ms(1000 * i + 999), i);
	}
	expect_refusal(c, at_revision(10), ERR_NOT_FOUND, "its newest point is revision 9 ");
	expect_refusal(c, at_ms(1999), ERR_NOT_FOUND, "its oldest point is revision 2 ");
}

static void a_time_is_the_leaders_even_if_the_shippers_clock_is_ahead(void **state)
{
	struct chain_case *c = *state;

	chain_case_ship_base(c, 1);
	for (uint64_t i = 2; i < 9; i++) {
		c->points[i].time_ms += 30000;
		chain_case_ship_delta(c, i - 1, i);
	}
	expect_state(c, at_ms(6500), 6);
}

static void a_delta_of_another_state_or_log_is_refused(void **state)
{
	struct chain_case *c = *state;

	chain_case_ship_base(c, 3);
	c->hashes[6].low++;
	chain_case_ship_delta(c, 3, 6);
	expect_refusal(c, NEWEST, ERR_DAMAGED, "do not produce the state hash");
	assert_true(c->playback.has_diverged);
	c->points[3].tag++;
	chain_case_ship_delta(c, 3, 6);
	expect_refusal(c, at_revision(4), ERR_DAMAGED, "continues a different log");
	c->entries[3].time_ms++;
	chain_case_ship_delta(c, 1, 5);
	expect_refusal(c, at_revision(4), ERR_DAMAGED, "continues a different log");
}

static void no_changed_or_missing_byte_of_a_delta_goes_unnoticed(void **state)
{
	struct chain_case *c = *state;
	const struct chain_file f = { .end = c->points[3], .entries = 2 };
	struct buf content = { 0 };

	chain_case_ship_base(c, 1);
	chain_case_put_delta(c, 1, 3, &content);
	for (size_t i = 0; i < content.size; i++) {
		chain_case_write(c, &f, bytes_of(content.data, i));
		expect_refusal(c, NEWEST, ERR_DAMAGED, "the last good point is revision 1 ");
		assert_false(c->playback.has_diverged);
		content.data[i] ^= 1;
		chain_case_write(c, &f, buf_bytes(&content));
		expect_refusal(c, at_revision(2), ERR_DAMAGED, "the last good point is revision 1 ");
		content.data[i] ^= 1;
	}
	buf_free(&content);
}

static void an_entry_of_a_later_version_is_not_skipped(void **state)
{
	struct chain_case *c = *state;

	chain_case_ship_base(c, 1);
	c->entries[4].type = (enum entry_type)99;
	chain_case_ship_delta(c, 1, 5);
	expect_state(c, at_revision(3), 3);
	expect_refusal(c, NEWEST, ERR_VERSION, "upgrade");
}

static void a_shipper_goes_on_where_the_deltas_end_also_behind_a_newer_base(void **state)
{
	struct chain_case *c = *state;
	struct inventory *v = &c->playback.inventory;
	struct target_inspection s;

	chain_case_ship_base(c, 1);
	chain_case_ship_delta(c, 1, 4);
	chain_case_ship_base(c, 6);
	assert_int_equal(upkeep_inspect(v->target, v->history, 0, &s), ERR_OK);
	assert_true(s.point.index == 6 && s.shipped.index == 4 && !s.has_other_keys);
	chain_case_ship_delta(c, 4, 8);
	assert_int_equal(upkeep_inspect(v->target, v->history, 7, &s), ERR_OK);
	assert_true(s.point.index == 8 && s.shipped.index == 8 && s.has_other_keys);
}

/* Returns the number of files that are left. */
static size_t prune(struct chain_case *c, uint64_t now_ms, uint64_t retention_ms)
{
	for (struct pruning p = { .has_more = true }; p.has_more;)
		assert_int_equal(
		    upkeep_prune(&c->playback.inventory, CHAIN_CASE_TIME_MS + now_ms, retention_ms, &p),
		    ERR_OK);
	return c->files.count;
}

static void each_point_within_the_retention_and_the_last_chain_stay(void **state)
{
	struct chain_case *c = *state;

	for (uint64_t i = 1; i < 11; i += 2)
		chain_case_ship_delta(c, i, i + 2);
	for (uint64_t i = 1; i < 11; i += 3)
		chain_case_ship_base(c, i);
	assert_int_equal(prune(c, 12000, 8001), 9);
	assert_int_equal(prune(c, 12000, 5500), 7);
	expect_state(c, at_ms(6500), 6);
	assert_int_equal(prune(c, 999000, 1000), 2);
	expect_state(c, NEWEST, 11);
}

static void a_wrong_clock_neither_ends_young_chains_nor_keeps_old_ones(void **state)
{
	struct chain_case *c = *state;

	c->points[1].time_ms *= 2;
	c->points[4].time_ms = 0;
	for (uint64_t i = 1; i <= 4; i++)
		chain_case_ship_base(c, i);
	assert_int_equal(prune(c, 5000, 4000), 4);
	/* The second base has expired, but a slow clock may have dated it, and then the first is young too. */
	assert_int_equal(prune(c, 6000, 4000), 4);
	assert_int_equal(prune(c, 7000, 4000), 2);
}

static enum err decrypt(const struct chain_case *c, struct bytes file, struct buf *plain)
{
	struct age_stream s = { 0 };
	const size_t half = file.size / 2;
	enum err e;

	buf_clear(plain);
	if ((e = age_decrypt(&s, &c->playback.identities, bytes_of(file.data, half), false, plain)) == ERR_OK)
		e = age_decrypt(
		    &s, &c->playback.identities, bytes_of(file.data + half, file.size - half), true, plain);
	age_stream_fini(&s);
	return e;
}

static void age_streams_of_any_length_come_back_unless_they_were_cut_or_changed(void **state)
{
	static const size_t sizes[] = { 0, 1, CHUNK - 1, CHUNK, CHUNK + 1, 2 * CHUNK };
	static const uint8_t zeros[2 * CHUNK];
	const struct chain_case *c = *state;
	struct buf file = { 0 }, plain = { 0 };

	for (size_t i = 0; i < countof(sizes); i++) {
		struct age_stream s = { 0 };
		size_t header;

		buf_clear(&file);
		assert_true(age_encrypt_begin(&s, &c->recipient, &file));
		header = file.size;
		age_encrypt(&s, bytes_of(zeros, sizes[i]), false, &file);
		assert_int_equal(decrypt(c, buf_bytes(&file), &plain), ERR_DAMAGED);
		age_encrypt(&s, bytes_text(""), true, &file);
		assert_int_equal(decrypt(c, buf_bytes(&file), &plain), ERR_OK);
		assert_true(bytes_equal(buf_bytes(&plain), bytes_of(zeros, sizes[i])));
		for (size_t at = 0; at < header + 16; at++) {
			file.data[at] ^= 1;
			assert_int_not_equal(decrypt(c, buf_bytes(&file), &plain), ERR_OK);
			file.data[at] ^= 1;
		}
		age_stream_fini(&s);
	}
	assert_false(age_encrypt_begin(&(struct age_stream){ 0 }, &(struct age_keys){ .count = 1 }, &file));
	buf_free(&file);
	buf_free(&plain);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(names_and_content_stay_as_they_are, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    deltas_may_overlap_and_a_later_one_fills_a_hole, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_time_is_the_leaders_even_if_the_shippers_clock_is_ahead, setup, teardown),
		cmocka_unit_test_setup_teardown(a_delta_of_another_state_or_log_is_refused, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    no_changed_or_missing_byte_of_a_delta_goes_unnoticed, setup, teardown),
		cmocka_unit_test_setup_teardown(an_entry_of_a_later_version_is_not_skipped, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_shipper_goes_on_where_the_deltas_end_also_behind_a_newer_base, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    each_point_within_the_retention_and_the_last_chain_stay, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_wrong_clock_neither_ends_young_chains_nor_keeps_old_ones, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    age_streams_of_any_length_come_back_unless_they_were_cut_or_changed, setup, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
