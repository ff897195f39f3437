/* Folders, the versions of a key and the times of revisions, mostly against a model. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "common/random.h"
#include "tests/common/kv_case.h"
#include "worker/kv/history/versions.h"

#define LETTERS "/a\xff"
#define KEYS (3 + 9 + 27 + 81) /* all words of up to four letters */
#define LAST 60 /* the revision at which the model ends */

static char keys[KEYS][5]; /* sorted */
static uint64_t modified[LAST + 1][KEYS]; /* by revision; 0: absent */
static struct random dice;

static int compare_words(const void *a, const void *b)
{
	return bytes_compare(T(a), T(b));
}

static void begin_browsing(void)
{
	drive_raise(&d, FEATURE_LEVEL_BROWSING);
	window_set_limit(kv_window(d.kv), UINT64_MAX);
}

/* Each revision changes some keys. Its values are its number, as one byte. */
static void fill_model(void)
{
	begin_browsing();
	dice = (struct random){ 1 };
	memset(keys, 0, sizeof(keys));
	for (size_t k = 0; k < KEYS; k++)
		for (size_t n = k + 1, at = 0; n > 0; n = (n - 1) / 3)
			keys[k][at++] = LETTERS[(n - 1) % 3];
	qsort(keys, KEYS, sizeof(keys[0]), compare_words);
	for (uint8_t revision = 2; revision <= LAST; revision++) {
		for (size_t k = 0; k < KEYS; k++) {
			bool puts = k == revision || random_below(&dice, 40) == 0;
			bool deletes = !puts && random_below(&dice, 8) == 0;

			modified[revision][k] = puts ? revision : deletes ? 0 : modified[revision - 1][k];
			if (puts)
				kv_put_step(&steps, T(keys[k]), bytes_of(&revision, 1), NONE);
			else if (deletes)
				kv_delete_step(&steps, T(keys[k]));
		}
		assert_int_equal(write_steps()->revision, revision);
	}
}

static enum err read_step(struct kv_step s, struct kv_step_result *said)
{
	const struct kv_result *result;

	kv_step_put(&steps, &s);
	result = drive_read(&d, &steps);
	*said = result->error == ERR_OK ? drive_step(result, 0) : (struct kv_step_result){ 0 };
	return (enum err)result->error;
}

/* --- folders --- */

static void note_entry(struct buf *list, struct bytes name, bool is_folder)
{
	buf_append(list, name);
	buf_append_text(list, is_folder ? "* " : " ");
}

/* Notes the entries of all pages, and returns the number of pages. */
static size_t list_pages(struct kv_step s, struct buf *list)
{
	struct kv_step_result page = { .more = 1 };
	struct buf after = { 0 };
	size_t pages = 0;

	for (; page.more; pages++) {
		struct kv_record r = { 0 };

		assert_int_equal(read_step(s, &page), ERR_OK);
		assert_true(pages < 1000 && (s.limit == 0 || page.count <= s.limit));
		for (struct reader records = reader_of(page.records);
		    records.left > 0 && kv_record_get(&records, &r);)
			if (r.create != 0)
				note_entry(list, r.key, kv_record_is_folder(&r));
		buf_clear(&after);
		buf_append(&after, r.key);
		s.after = buf_bytes(&after);
	}
	buf_free(&after);
	return pages;
}

static void list_model(const struct kv_step *s, const char *separator, struct buf *list)
{
	struct bytes last = NONE;

	for (size_t i = 0; i < KEYS; i++) {
		size_t k = (s->flags & KV_REVERSE) != 0 ? KEYS - 1 - i : i;
		struct bytes name = T(keys[k]);
		const char *cut;

		if (modified[s->revision][k] == 0 || !bytes_begins(name, s->key))
			continue;
		if ((cut = strstr(keys[k] + s->key.size, separator)) != NULL)
			name.size = (size_t)(cut - keys[k]) + strlen(separator);
		if (!bytes_equal(name, last))
			note_entry(list, last = name, cut != NULL);
	}
}

static const char *draw_word(size_t letters_most)
{
	const char *word;

	do
		word = keys[random_below(&dice, KEYS)];
	while (strlen(word) > letters_most);
	return word;
}

/* With few bytes to visit, a page of the past may end at any key. */
static void folders_equal_the_model_wherever_a_page_ends(void **state)
{
	struct kv_limits limits = *kv_limits(FEATURE_LEVEL_BROWSING);

	(void)state;
	fill_model();
	d.kv->limits = &limits;
	for (int i = 0; i < 2000; i++) {
		const char *separator = draw_word(1 + random_below(&dice, 2));
		struct kv_step s = { .kind = STEP_LIST_FOLDER, .value = T(separator), .flags = KV_REVISION };
		struct buf got = { 0 }, wanted = { 0 };

		s.key = random_below(&dice, 2) == 0 ? NONE : T(draw_word(2));
		s.limit = (uint32_t)random_below(&dice, 4);
		s.flags |= (uint8_t)(random_next(&dice) & (KV_REVERSE | KV_KEYS_ONLY));
		s.revision = i % 4 == 0 ? LAST : 1 + random_below(&dice, LAST);
		limits.page_visit_bytes = i % 3 == 0 ? SIZE_MAX : random_below(&dice, 40);
		list_pages(s, &got);
		list_model(&s, separator, &wanted);
		assert_string_equal(buf_text(&got), buf_text(&wanted));
		buf_free(&got);
		buf_free(&wanted);
	}
	d.kv->limits = kv_limits(FEATURE_LEVEL_BROWSING);
}

static size_t expect_entries(const char *prefix, const char *after, uint64_t revision, const char *wanted)
{
	struct buf got = { 0 };
	size_t pages = list_pages((struct kv_step){ .kind = STEP_LIST_FOLDER,
				      .key = T(prefix),
				      .value = T("/"),
				      .after = T(after),
				      .flags = revision != 0 ? KV_REVISION : 0,
				      .revision = revision },
	    &got);

	assert_string_equal(buf_text(&got), wanted);
	buf_free(&got);
	return pages;
}

static void put_numbered(const char *before, const char *after, unsigned count)
{
	char key[32];

	for (unsigned i = 0; i < count; i++) {
		snprintf(key, sizeof(key), "%s%05u%s", before, i, after);
		kv_put_step(&steps, T(key), NONE, NONE);
		if (i % 1000 == 999 || i == count - 1)
			assert_int_equal(write_steps()->error, ERR_OK);
	}
}

static void a_folder_costs_one_key(void **state)
{
	uint64_t small;

	(void)state;
	begin_browsing();
	put_numbered("a/", "", 1);
	put_numbered("b/", "", 1);
	expect_entries("", "", 0, "a/* b/* ");
	small = d.kv->view.scanned_bytes;
	put_numbered("a/1", "", 500);
	expect_entries("", "", 0, "a/* b/* ");
	assert_int_equal(d.kv->view.scanned_bytes, small);
}

static void a_page_of_the_past_ends_among_later_folders(void **state)
{
	(void)state;
	begin_browsing();
	drive_put(&d, "z/old", "");
	put_numbered("m", "/", KV_PAGE_SKIPS_MAX + 1);
	assert_int_equal(expect_entries("", "", 2, "z/* "), 2);
}

static void after_may_lie_outside_the_prefix(void **state)
{
	(void)state;
	begin_browsing();
	drive_put(&d, "a/b/1", "");
	drive_put(&d, "b/b/1", "");
	drive_put(&d, "b/c", "");
	expect_entries("b/", "a/a/", 0, "b/b/* b/c ");
	expect_entries("b/", "c/a/", 0, "");
}

static void a_principal_sees_only_folders_with_keys_that_it_may_read(void **state)
{
	(void)state;
	begin_browsing();
	for (const char *const *k =
		 (const char *const[]){ "a/x", "a/y", "a/z", "b/1", "c/c/1", "c/d/1", NULL };
	    *k != NULL; k++)
		drive_put(&d, *k, "");
	become_reader_of((const char *const[]){ "a/x", "a/z", "b/none", "c/d/", NULL });
	expect_entries("", "", 0, "a/* c/* ");
	expect_entries("a/", "", 0, "a/x a/z ");
	expect_entries("c/", "", 0, "c/d/* ");
}

/* --- versions and times --- */

static struct kv_step history_of(const char *key, uint64_t before, uint32_t limit)
{
	return (struct kv_step){
		.kind = STEP_HISTORY, .key = T(key), .limit = limit, .flags = KV_EXTENDED, .number = before
	};
}

/* Notes the revisions of all pages. Those of deletions get a minus. */
static void list_versions(struct kv_step s, struct buf *list)
{
	for (struct kv_step_result page = { .more = 1 }; page.more;) {
		struct kv_stamp stamp = { 0 };
		struct kv_record record;
		struct kv_reach reach;
		struct reader r;

		assert_int_equal(read_step(s, &page), ERR_OK);
		r = reader_of(page.records);
		assert_true(kv_reach_get(&r, &reach) && page.count <= s.limit);
		assert_int_equal(reach.reached, !page.more && reach.floor > 1);
		while (r.left > 0 && kv_stamp_get(&r, &stamp) && kv_record_get(&r, &record)) {
			assert_int_equal(
			    record.version == 0 ? record.modify : record.value.data[0], stamp.revision);
			buf_printf(list, record.version == 0 ? "-%u " : "%u ", (unsigned)stamp.revision);
		}
		s.number = stamp.revision;
	}
}

static void expect_versions_of_model(uint64_t floor)
{
	for (size_t k = 0; k < KEYS; k++) {
		uint64_t before = k % 2 == 0 ? 0 : floor + 1 + random_below(&dice, LAST);
		struct buf got = { 0 }, wanted = { 0 };

		for (uint64_t at = before == 0 || before > LAST ? LAST : before - 1; at > floor; at--)
			if (modified[at][k] != modified[at - 1][k])
				buf_printf(&wanted, modified[at][k] == 0 ? "-%u " : "%u ", (unsigned)at);
		if (modified[floor][k] != 0)
			buf_printf(&wanted, "%u ", (unsigned)modified[floor][k]);
		list_versions(history_of(keys[k], before, 1 + (uint32_t)k % 3), &got);
		assert_string_equal(buf_text(&got), buf_text(&wanted));
		buf_free(&got);
		buf_free(&wanted);
	}
}

static void versions_equal_the_model_down_to_the_floor(void **state)
{
	struct kv_step_result page;

	(void)state;
	fill_model();
	expect_versions_of_model(1);
	window_drop_below(kv_window(d.kv), 21);
	expect_versions_of_model(20);
	/* The window still has what a compaction hides. */
	kv_step_put(&steps, &(struct kv_step){ .kind = STEP_COMPACT, .flags = KV_REVISION, .revision = 40 });
	write_steps();
	expect_versions_of_model(40);
	assert_int_equal(read_step(history_of("a", 40, 0), &page), ERR_COMPACTED);
	assert_int_equal(d.result.present, 40);
}

static struct kv_step get_as_of(const char *key, uint64_t revision)
{
	return (
	    struct kv_step){ .kind = STEP_GET, .key = T(key), .flags = KV_REVISION, .revision = revision };
}

static void expect_gets_below(uint64_t floor)
{
	struct kv_step_result said;
	struct kv_record record;

	for (size_t k = 0; k < KEYS; k++)
		for (uint64_t at = 1; at < floor; at++) {
			bool lasts = modified[at][k] != 0 && modified[at][k] == modified[floor][k];
			struct kv_step step = get_as_of(keys[k], at);
			struct reader r;

			assert_int_equal(read_step(step, &said), lasts ? ERR_OK : ERR_COMPACTED);
			r = reader_of(said.records);
			if (lasts)
				assert_true(
				    kv_record_get(&r, &record) && record.value.data[0] == modified[at][k]);
			step.kind = STEP_RANGE;
			assert_int_equal(read_step(step, &said), ERR_COMPACTED);
		}
}

static void below_the_floor_a_get_answers_exactly_for_versions_that_reach_it(void **state)
{
	(void)state;
	fill_model();
	window_drop_below(kv_window(d.kv), 21);
	expect_gets_below(20);
	kv_step_put(&steps, &(struct kv_step){ .kind = STEP_COMPACT, .flags = KV_REVISION, .revision = 40 });
	write_steps();
	expect_gets_below(40);
	window_reset(kv_window(d.kv), LAST);
	expect_gets_below(LAST);
}

static void a_get_does_not_answer_for_revisions_that_a_restore_has_lost(void **state)
{
	struct kv_step_result said;

	(void)state;
	begin_browsing();
	drive_put(&d, "k", "restored");
	assert_int_equal(kv_move(d.kv, 9, 1000, T("members"), FEATURE_LEVEL_MOST), ERR_OK);
	assert_int_equal(read_step(get_as_of("k", 2), &said), ERR_OK);
	assert_int_equal(read_step(get_as_of("k", 3), &said), ERR_COMPACTED);
	assert_int_equal(read_step(get_as_of("k", 1000), &said), ERR_OK);
}

static void a_further_page_does_not_walk_the_earlier_ones(void **state)
{
	struct kv_step_result page;

	(void)state;
	begin_browsing();
	for (int i = 0; i < 20; i++)
		drive_put(&d, "k", "v");
	assert_int_equal(read_step(history_of("k", 5, 0), &page), ERR_OK);
	assert_int_equal(page.count, 3);
	assert_int_equal(d.kv->view.undos, 0);
}

static void expect_stamp(enum kv_step_kind kind, uint64_t number, uint64_t revision, uint64_t wall_ms)
{
	struct kv_step_result said;
	struct kv_stamp stamp = { 0 };
	struct kv_reach reach;
	struct reader r;

	assert_int_equal(
	    read_step((struct kv_step){ .kind = kind, .flags = KV_EXTENDED, .number = number }, &said),
	    ERR_OK);
	r = reader_of(said.records);
	assert_true(kv_reach_get(&r, &reach) && (said.count == 0 || kv_stamp_get(&r, &stamp)));
	assert_int_equal(stamp.revision, revision);
	assert_int_equal(said.count == 0 ? reach.floor_ms : stamp.wall_ms, wall_ms);
}

static void a_time_finds_the_last_revision_up_to_it(void **state)
{
	(void)state;
	begin_browsing();
	expect_stamp(STEP_GET_REVISION, 0, 1, 0);
	for (d.wall_ms = 200; d.wall_ms <= 500; d.wall_ms += 100)
		drive_put(&d, "k", "");
	expect_stamp(STEP_FIND_REVISION, 199, 0, 200);
	expect_stamp(STEP_FIND_REVISION, 300, 3, 300);
	expect_stamp(STEP_FIND_REVISION, 399, 3, 300);
	expect_stamp(STEP_FIND_REVISION, UINT64_MAX, 5, 500);
	expect_stamp(STEP_GET_REVISION, 0, 5, 500);
	kv_step_put(&steps, &(struct kv_step){ .kind = STEP_COMPACT, .flags = KV_REVISION, .revision = 4 });
	write_steps();
	expect_stamp(STEP_FIND_REVISION, 399, 0, 400);
	expect_stamp(STEP_GET_REVISION, 3, 0, 400);
	expect_stamp(STEP_GET_REVISION, 4, 4, 400);
}

static void the_window_is_for_reads_from_its_level_on(void **state)
{
	const struct kv_step all[] = { { .kind = STEP_LIST_FOLDER, .value = T("/") }, history_of("k", 0, 0),
		{ .kind = STEP_FIND_REVISION }, { .kind = STEP_GET_REVISION } };
	struct kv_step_result said;

	(void)state;
	drive_raise(&d, FEATURE_LEVEL_BROWSING - 1);
	for (size_t i = 0; i < countof(all); i++)
		assert_int_equal(read_step(all[i], &said), ERR_VERSION);
	begin_browsing();
	for (size_t i = 0; i < countof(all); i++) {
		kv_step_put(&steps, &all[i]);
		assert_int_equal(write_steps()->error, i == 0 ? ERR_OK : ERR_BAD_REQUEST);
	}
	assert_int_equal(read_step((struct kv_step){ .kind = STEP_LIST_FOLDER }, &said), ERR_BAD_REQUEST);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(folders_equal_the_model_wherever_a_page_ends),
		TEST(a_folder_costs_one_key),
		TEST(a_page_of_the_past_ends_among_later_folders),
		TEST(after_may_lie_outside_the_prefix),
		TEST(a_principal_sees_only_folders_with_keys_that_it_may_read),
		TEST(versions_equal_the_model_down_to_the_floor),
		TEST(below_the_floor_a_get_answers_exactly_for_versions_that_reach_it),
		TEST(a_get_does_not_answer_for_revisions_that_a_restore_has_lost),
		TEST(a_further_page_does_not_walk_the_earlier_ones),
		TEST(a_time_finds_the_last_revision_up_to_it),
		TEST(the_window_is_for_reads_from_its_level_on),
	};

	return cmocka_run_group_tests_name("kv_browse", tests, NULL, NULL);
}
