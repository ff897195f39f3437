/* The time and the author of each version, and what a reader without the right to see authors can tell. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/kv_people.h"
#include "worker/kv/hash.h"
#include "worker/kv/record.h"

#define NOON_MS UINT64_C(1800000000000)
#define LONG_NAME "a-name-that-is-much-longer-than-the-other-one-by-fifty-bytes"

static void begin_with(const char *writer)
{
	lead(1);
	d.wall_ms = NOON_MS;
	protect();
	enrol(writer, (struct kv_principal){ .grants = one_grant(BOTH, "") });
	enrol("guest", (struct kv_principal){ .grants = one_grant(BOTH, "") });
	act_as(writer);
}

static void expect_byline(struct bytes encoded, uint64_t wall_ms, const char *author)
{
	assert_int_equal(byline_of(encoded).wall_ms, wall_ms);
	assert_true(bytes_equal(byline_of(encoded).author, T(author)));
}

static struct bytes byline_of_key(const char *key)
{
	struct kv_record record;

	assert_true(drive_get(&d, T(key), &record));
	return record.byline;
}

static struct bytes byline_of_last_change(const char *key)
{
	struct kv_reach reach;
	struct kv_stamp stamp;
	struct kv_record record;
	struct reader r;

	assert_int_equal(read_step(STEP(HISTORY, .key = T(key))), ERR_OK);
	r = reader_of(drive_step(&d.result, 0).records);
	assert_true(kv_reach_get(&r, &reach) && kv_stamp_get(&r, &stamp) && kv_record_get(&r, &record));
	return record.byline;
}

static void show_authors(bool is_on)
{
	act_as("root");
	assert_int_equal(write_step(STEP(PUT_SETTINGS, .limit = CLUSTER_SHOW_AUTHORS,
			     .number = is_on ? CLUSTER_SHOW_AUTHORS : 0)),
	    ERR_OK);
	act_as("guest");
}

static void a_record_keeps_these_bytes(void **state)
{
	static const uint8_t wanted[] = { 1, 2, 2, 1, 0, 0, 4, 9, 0x00, 0x50, 0x5c, 0x18, 0xa3, 0x01, 'a',
		'n', 'n', 0, 'v' };
	struct buf row = { 0 };

	(void)state;
	begin_with("ann");
	write_step(PLAIN(PUT, .key = T("k"), .value = T("v")));
	assert_int_equal(table_get(d.table, TABLE_KEYS, T("k"), &row), ERR_OK);
	assert_int_equal(row.size, sizeof(wanted));
	assert_memory_equal(row.data, wanted, sizeof(wanted));
	assert_int_equal(row_bytes_without_byline(buf_bytes(&row)), sizeof(wanted) - 11);
	buf_free(&row);
}

static void a_key_from_before_the_level_has_none_until_it_is_written(void **state)
{
	(void)state;
	lead_at_level(1, FEATURE_LEVEL_BYLINES - 1);
	d.wall_ms = NOON_MS;
	protect();
	write_step(PLAIN(PUT, .key = T("k")));
	drive_raise(&d, FEATURE_LEVEL_BYLINES);
	assert_int_equal(byline_of_key("k").size, 0);
	assert_int_equal(byline_of_last_change("k").size, 0);
	write_step(STEP(PUT, .key = T("k"), .options = KV_KEEP_VALUE));
	expect_byline(byline_of_key("k"), NOON_MS, "root");
}

static void an_anonymous_write_replaces_the_author_by_none(void **state)
{
	(void)state;
	begin_with("ann");
	write_step(PLAIN(PUT, .key = T("k")));
	act_as("root");
	write_step(STEP(SET_ACCESS, .number = 0));
	d.caller = (struct kv_caller){ 0 };
	expect_byline(byline_of_key("k"), NOON_MS, "ann");
	d.wall_ms++;
	write_step(PLAIN(PUT, .key = T("k")));
	expect_byline(byline_of_key("k"), NOON_MS + 1, "");
}

static void each_key_of_a_large_deletion_names_who_deleted_it(void **state)
{
	(void)state;
	begin_with("ann");
	attach(0, 900, 100);
	act_as("guest");
	d.wall_ms++;
	assert_int_equal(write_step(PLAIN(DELETE_RANGE, .key = T("0/"))), ERR_OK);
	act_as("root");
	expect_byline(byline_of_last_change("0/0"), NOON_MS + 1, "guest");
	expect_byline(byline_of_last_change("0/899"), NOON_MS + 1, "guest");
}

static void an_expiry_says_so_and_a_revocation_names_its_author(void **state)
{
	(void)state;
	begin_with("ann");
	grant(7, 1000);
	grant(8, 1000);
	attach(7, 1, 1);
	attach(8, 1, 1);
	write_step(STEP(PUT, .key = T("brief"), .ttl_ms = 1000));
	write_step(STEP(REVOKE, .lease = 8));
	d.caller = CALLER_NODE;
	for (int i = 0; i < 3; i++) {
		let_pass(100000);
		reap();
	}
	assert_true(byline_of(byline_of_last_change("7/0")).is_expiry);
	assert_true(byline_of(byline_of_last_change("brief")).is_expiry);
	expect_byline(byline_of_last_change("brief"), NOON_MS, "");
	assert_false(byline_of(byline_of_last_change("8/0")).is_expiry);
	expect_byline(byline_of_last_change("8/0"), NOON_MS, "ann");
}

static void a_repeated_result_is_judged_anew(void **state)
{
	struct kv_record previous;
	struct reader r;

	(void)state;
	begin_with("ann");
	write_step(PLAIN(PUT, .key = T("k")));
	for (int shows = 1; shows >= 0; shows--) {
		show_authors(shows);
		kv_step_put(&steps, &PLAIN(PUT, .key = T("k"), .flags = KV_PREVIOUS));
		r = reader_of(drive_step(drive_write(&d, T("once"), NULL, &steps, NULL), 0).records);
		assert_true(kv_record_get(&r, &previous) && previous.version == 1);
		expect_byline(previous.byline, NOON_MS, shows ? "ann" : "");
	}
}

static void a_filter_by_author_needs_the_right_to_see_authors(void **state)
{
	(void)state;
	begin_with("ann");
	write_step(PLAIN(PUT, .key = T("k")));
	act_as("guest");
	write_step(PLAIN(PUT, .key = T("k")));
	assert_int_equal(read_step(STEP(HISTORY, .key = T("k"), .value = T("ann"))), ERR_FORBIDDEN);
	show_authors(true);
	assert_int_equal(read_step(STEP(HISTORY, .key = T("k"), .value = T("ann"))), ERR_OK);
	assert_int_equal(drive_step(&d.result, 0).count, 1);
}

/* Appends all that a guest is told, near each limit that counts bytes. */
static void ask_near_the_limits(const char *writer, struct buf *told)
{
	const struct kv_step reads[] = { PLAIN(RANGE, .key = T("0/")),
		PLAIN(RANGE, .key = T("0/"), .flags = KV_KEYS_ONLY), STEP(HISTORY, .key = T("0/1")),
		PLAIN(COUNT, .key = T("0/")) };
	char key[16];
	bool was_refused = false, was_served = false;

	begin_with(writer);
	for (int i = 0; i < 3; i++)
		attach(0, 1000, 4300);
	attach(0, 500, 280);
	act_as("guest");
	for (size_t i = 0; i < countof(reads); i++) {
		assert_int_equal(read_step(reads[i]), ERR_OK);
		buf_append(told, buf_bytes(&d.out));
	}
	for (unsigned count = 400; count <= 500; count++) {
		for (unsigned i = 0; i < count; i++) {
			snprintf(key, sizeof(key), "0/%u", i);
			kv_step_put(&steps, &PLAIN(GET, .key = T(key)));
		}
		kv_step_put(&steps, &PLAIN(PUT, .key = T("k")));
		*(drive_write(&d, bytes_of(&count, sizeof(count)), NULL, &steps, NULL)->error == ERR_OK
			? &was_served
			: &was_refused) = true;
		buf_append(told, buf_bytes(&d.out));
	}
	assert_true(was_served && was_refused);
}

static void no_result_or_limit_depends_on_an_author_that_is_hidden(void **state)
{
	struct buf of_short = { 0 }, of_long = { 0 };

	ask_near_the_limits("ann", &of_short);
	case_teardown(state);
	case_setup(state);
	ask_near_the_limits(LONG_NAME, &of_long);
	assert_true(bytes_equal(buf_bytes(&of_short), buf_bytes(&of_long)));
	buf_free(&of_short);
	buf_free(&of_long);
}

/* The value and the name reach beyond each length at which the hash or the encoding changes its way. */
static void the_state_hash_covers_all_of_a_record_but_its_author(void **state)
{
	static const size_t sizes[] = { 0, 1, 121, 122, 300, 2100 };
	static const uint8_t text[2100] = { 'x' };
	struct buf byline = { 0 }, row = { 0 };
	struct kv_hash shares[4];

	(void)state;
	for (size_t v = 0; v < countof(sizes); v++)
		for (size_t n = 1; n < countof(sizes); n++) {
			for (size_t i = 0; i < 4; i++) {
				buf_clear(&byline);
				buf_clear(&row);
				byline_put(&byline, &(struct byline){ NOON_MS + (i == 2), false,
							bytes_of(text, i > 0 ? sizes[n] : 0) });
				record_put(&row, &(struct record){ .create = 300,
						     .byline = buf_bytes(&byline),
						     .content_type = T(i == 3 ? "b" : "a"),
						     .value = bytes_of(text, sizes[v]) });
				shares[i] = hash_share(TABLE_KEYS, T("k"), buf_bytes(&row));
				assert_true(hash_equal(shares[i],
				    hash_share_of_parts(T("k"), bytes_of(row.data, row.size - sizes[v]),
					bytes_of(text, sizes[v]))));
			}
			assert_true(hash_equal(shares[1], shares[0]));
			assert_false(hash_equal(shares[1], shares[2]) || hash_equal(shares[1], shares[3]));
		}
	buf_free(&byline);
	buf_free(&row);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_record_keeps_these_bytes),
		TEST(a_key_from_before_the_level_has_none_until_it_is_written),
		TEST(an_anonymous_write_replaces_the_author_by_none),
		TEST(each_key_of_a_large_deletion_names_who_deleted_it),
		TEST(an_expiry_says_so_and_a_revocation_names_its_author),
		TEST(a_repeated_result_is_judged_anew),
		TEST(a_filter_by_author_needs_the_right_to_see_authors),
		TEST(no_result_or_limit_depends_on_an_author_that_is_hidden),
		TEST(the_state_hash_covers_all_of_a_record_but_its_author),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
