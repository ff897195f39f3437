/* STEP_USAGE: the sums of folders against a model, and the bounds of a page. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "common/random.h"
#include "tests/common/kv_case.h"
#include "worker/kv/record.h"
#include "worker/kv/state.h"

#define LETTERS "/a\xff"
#define WORDS (1 + 3 + 9 + 27 + 81 + 243) /* all words of up to five letters; the first is empty */
#define USAGE_LEVEL 10

/* The sums of each word as the name of a folder. */
struct word_sums {
	uint64_t keys, bytes, depth;
};

static char words[WORDS][6];
static struct kv_usage largest[KV_USAGE_LARGEST]; /* of the page that was read last */

static void spell_words(void)
{
	for (size_t w = 0; w < WORDS; w++)
		for (size_t n = w, at = 0; n > 0; n = (n - 1) / 3)
			words[w][at++] = LETTERS[(n - 1) % 3];
}

static size_t number_of_word(struct bytes word)
{
	size_t w = 0;

	while (w < WORDS && !bytes_equal(word, T(words[w])))
		w++;
	assert_true(w < WORDS);
	return w;
}

static struct kv_step usage_of(const char *prefix, const char *separator, uint64_t depth)
{
	return (struct kv_step){ .kind = STEP_USAGE,
		.key = T(prefix),
		.value = T(separator),
		.flags = KV_EXTENDED,
		.number = depth };
}

static enum err try_usage(struct kv_step s)
{
	kv_step_put(&steps, &s);
	return (enum err)drive_read(&d, &steps)->error;
}

/* Returns the record after the folders, which has the sums of the page. */
static struct kv_usage read_usage(struct kv_step s, struct kv_step_result *page)
{
	struct kv_usage usage = { 0 };
	uint64_t records;
	struct reader r;

	assert_int_equal(try_usage(s), ERR_OK);
	*page = drive_step(&d.result, 0);
	r = reader_of(page->records);
	for (records = 0; records <= page->count; records++)
		assert_true(kv_usage_get(&r, &usage));
	for (records = 0; r.left > 0; records++)
		assert_true(kv_usage_get(&r, &largest[records % KV_USAGE_LARGEST]));
	assert_int_equal(records, usage.keys < KV_USAGE_LARGEST ? usage.keys : KV_USAGE_LARGEST);
	assert_int_equal(usage.depth, 0);
	return usage;
}

static void add_to_word(struct word_sums *sums, struct kv_usage usage)
{
	struct word_sums *w = &sums[number_of_word(usage.name)];

	w->keys += usage.keys;
	w->bytes += usage.bytes;
	w->depth = usage.depth;
}

static void add_up_pages(struct kv_step s, struct word_sums *sums)
{
	struct kv_step_result page = { .more = 1 };
	char after[sizeof(words[0])];

	while (page.more) {
		struct kv_usage total = read_usage(s, &page), folder;
		struct reader r = reader_of(page.records);

		assert_true(s.limit == 0 || (page.more ? total.keys == s.limit : total.keys <= s.limit));
		for (uint64_t i = 0; i < page.count && kv_usage_get(&r, &folder); i++)
			add_to_word(sums, folder);
		snprintf(after, sizeof(after), "%s", words[number_of_word(total.name)]);
		s.after = T(after);
		total.name = s.key;
		add_to_word(sums, total);
	}
}

static void add_up_model(const char *key, uint64_t bytes, const char *prefix, const char *separator,
    uint64_t depth, struct word_sums *sums)
{
	size_t size = strlen(prefix);

	if (strncmp(key, prefix, size) != 0)
		return;
	for (uint64_t level = 0; level <= depth; level++) {
		const char *cut = strstr(key + size, separator);

		add_to_word(sums,
		    (struct kv_usage){
			.name = bytes_of(key, size), .depth = (uint8_t)level, .keys = 1, .bytes = bytes });
		if (cut == NULL)
			return;
		size = (size_t)(cut - key) + strlen(separator);
	}
}

static void sums_equal_the_model_wherever_a_page_ends(void **state)
{
	static const char value[WORDS] = { 0 };
	struct random dice = { 1 };
	bool exists[WORDS] = { false };

	(void)state;
	drive_raise(&d, USAGE_LEVEL);
	for (size_t w = 1; w < WORDS; w++) {
		exists[w] = random_below(&dice, 3) > 0;
		if (exists[w])
			kv_put_step(&steps, T(words[w]), bytes_of(value, w), T("a/b"));
	}
	assert_int_equal(write_steps()->error, ERR_OK);
	for (int round = 0; round < 300; round++) {
		const char *prefix = words[random_below(&dice, 13)],
			   *separator = words[1 + random_below(&dice, 12)];
		struct kv_step s = usage_of(prefix, separator, random_below(&dice, 6));
		struct word_sums got[WORDS] = { 0 }, wanted[WORDS] = { 0 };

		s.limit = (uint32_t)random_below(&dice, 12);
		add_up_pages(s, got);
		for (size_t w = 1; w < WORDS; w++)
			if (exists[w])
				add_up_model(words[w], strlen(words[w]) + strlen("a/b") + w, prefix,
				    separator, s.number, wanted);
		assert_memory_equal(got, wanted, sizeof(got));
	}
}

/* Each key is the prefix, a number, and the suffix. */
static void put_numbered_keys(const char *prefix, unsigned count, struct bytes suffix, struct bytes value)
{
	struct buf key = { 0 };

	for (unsigned i = 0; i < count; i++) {
		buf_clear(&key);
		buf_printf(&key, "%s%05u", prefix, i);
		buf_append(&key, suffix);
		kv_put_step(&steps, buf_bytes(&key), value, NONE);
	}
	assert_int_equal(write_steps()->error, ERR_OK);
	buf_free(&key);
}

static void a_page_is_short_whatever_its_keys_are(void **state)
{
	static char slashes[4000];
	struct kv_step s = usage_of("many/", "/", 1);
	struct kv_step_result page;

	(void)state;
	drive_raise(&d, USAGE_LEVEL);
	memset(slashes, '/', sizeof(slashes));
	put_numbered_keys("many/", KV_USAGE_KEYS_MAX + 1, NONE, NONE);
	put_numbered_keys("long/", 500, bytes_of(slashes, sizeof(slashes)), NONE);
	put_numbered_keys("deep/", 500, bytes_of(slashes, 100), NONE);

	s.limit = UINT32_MAX;
	assert_int_equal(read_usage(s, &page).keys, KV_USAGE_KEYS_MAX);
	assert_true(page.more);
	assert_in_range(read_usage(usage_of("long/", "/", 0), &page).bytes, 1,
	    KV_USAGE_READ_BYTES_MAX + KV_KEY_BYTES_MAX);
	assert_true(page.more);
	read_usage(usage_of("deep/", "/", KV_USAGE_DEPTH_MAX), &page);
	assert_in_range(page.records.size, 1, KV_USAGE_PAGE_BYTES_MAX + 8192);
	assert_true(page.more);
}

static void a_page_names_its_largest_keys_and_of_equal_ones_the_first(void **state)
{
	struct kv_step s = usage_of("", "/", 1);
	struct kv_step_result page;
	char key[8];

	(void)state;
	drive_raise(&d, USAGE_LEVEL);
	put_numbered_keys("a/", 20, NONE, T("1"));
	put_numbered_keys("b/", 2, NONE, T("123"));
	put_numbered_keys("c/", 2, NONE, T("12"));
	put_numbered_keys("d/", 1, NONE, T("1234"));
	s.limit = 24;
	read_usage(s, &page);
	for (unsigned i = 0; i < KV_USAGE_LARGEST; i++) {
		snprintf(key, sizeof(key), "%c/%05u", "bbccaaaaaa"[i], i < 4 ? i % 2 : i - 4);
		assert_true(bytes_equal(largest[i].name, T(key)));
		assert_int_equal(largest[i].bytes, i < 2 ? 10 : i < 4 ? 9 : 8);
	}
}

/* The table has no value files, so the step would fail if it loaded a value. */
static void values_are_neither_read_nor_charged(void **state)
{
	const uint64_t count = 2 * KV_TXN_VISIT_BYTES_MAX / KV_VALUE_BYTES_MAX;
	struct buf head = { 0 }, row = { 0 };
	struct kv_step_result page;
	char key[8];

	(void)state;
	drive_raise(&d, USAGE_LEVEL);
	record_put(&head, &(struct record){ .create = 2, .modify = 2, .version = 1 });
	stub_put(&row,
	    &(struct stub){ .place = { .file = 1, .size = KV_VALUE_BYTES_MAX }, .head = buf_bytes(&head) });
	for (unsigned i = 0; i < count; i++) {
		snprintf(key, sizeof(key), "%05u", i);
		assert_int_equal(table_put(d.table, TABLE_KEYS, T(key), buf_bytes(&row)), ERR_OK);
	}
	assert_int_equal(read_usage(usage_of("", "/", 1), &page).bytes, count * (5 + KV_VALUE_BYTES_MAX));
	assert_false(page.more);
	for (unsigned i = 0; i < count; i++) {
		snprintf(key, sizeof(key), "%05u", i);
		assert_int_equal(table_remove(d.table, TABLE_KEYS, T(key)), ERR_OK);
	}
	buf_free(&head);
	buf_free(&row);
}

static void a_principal_adds_up_only_what_it_may_read(void **state)
{
	struct word_sums got[WORDS] = { 0 }, wanted[WORDS] = { 0 };
	struct kv_step s = usage_of("", "/", 2);
	struct kv_step_result page;

	(void)state;
	drive_raise(&d, USAGE_LEVEL);
	for (size_t w = 1; w < WORDS; w++)
		kv_put_step(&steps, T(words[w]), NONE, NONE);
	assert_int_equal(write_steps()->error, ERR_OK);
	become_reader_of((const char *const[]){ "a//", "a/\xff", NULL });
	for (size_t w = 1; w < WORDS; w++)
		if (strncmp(words[w], "a//", 3) == 0 || strncmp(words[w], "a/\xff", 3) == 0)
			add_up_model(words[w], strlen(words[w]), "", "/", s.number, wanted);
	for (s.limit = 0; s.limit < 15; s.limit++) {
		memset(got, 0, sizeof(got));
		add_up_pages(s, got);
		assert_memory_equal(got, wanted, sizeof(got));
	}
	read_usage(s, &page);
	assert_true(page.partial);
	read_usage(usage_of("a//", "/", 1), &page);
	assert_false(page.partial);
	assert_int_equal(try_usage(usage_of("a/a", "/", 1)), ERR_FORBIDDEN);
}

/* Where a page ends depends on the node's own rows, so no entry may have the step. */
static void it_is_a_read_of_bounded_depth_from_its_level_on(void **state)
{
	const struct kv_step s = usage_of("", "/", KV_USAGE_DEPTH_MAX);

	(void)state;
	drive_raise(&d, USAGE_LEVEL - 1);
	assert_int_equal(try_usage(s), ERR_VERSION);
	drive_raise(&d, USAGE_LEVEL);
	assert_int_equal(try_usage(s), ERR_OK);
	assert_int_equal(try_usage(usage_of("", "/", KV_USAGE_DEPTH_MAX + 1)), ERR_BAD_REQUEST);
	assert_int_equal(try_usage(usage_of("", "", 1)), ERR_BAD_REQUEST);
	kv_step_put(&steps, &s);
	assert_int_equal(write_steps()->error, ERR_BAD_REQUEST);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(sums_equal_the_model_wherever_a_page_ends),
		TEST(a_page_is_short_whatever_its_keys_are),
		TEST(a_page_names_its_largest_keys_and_of_equal_ones_the_first),
		TEST(values_are_neither_read_nor_charged),
		TEST(a_principal_adds_up_only_what_it_may_read),
		TEST(it_is_a_read_of_bounded_depth_from_its_level_on),
	};

	spell_words();
	return cmocka_run_group_tests_name("kv_usage", tests, NULL, NULL);
}
