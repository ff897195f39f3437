/* The doublewrite file on a disk in memory that tears writes at 512 bytes, and dies at each call in turn. */
/* tsan: ci */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "common/mem.h"
#include "common/wire.h"
#include "tests/common/fake_disk.h"
#include "tests/common/folder.h"
#include "tests/common/hex.h"
#include "worker/store/doublewrite.h"
#include "worker/store/page_batch.h"
#include "worker/store/synced.h"
#include "worker/store/torn_pages.h"

#define PAGES 400 /* from 1 on */
#define FILE_BYTES ((uint64_t)300 * PAGE_BYTES)
#define SUM_AT 28
#define BATCH_PAGES 128 /* that are written without a sync */
#define PUTS 1200
#define PUTS_A_SYNC 500

struct rig {
	struct fake_disk *disk;
	char *home;
	struct synced *synced;
	struct doublewrite *d;
	uint32_t put[1 + PAGES], durable[1 + PAGES]; /* versions */
};

/* Sectors that each repeat one byte can be mixed without a change in Berkeley DB's checksum. */
static void make_page(uint8_t *page, uint32_t number, uint32_t version)
{
	struct random dice = { (uint64_t)number << 32 | version };
	uint32_t sum;

	for (size_t at = 0; at < PAGE_BYTES; at += sizeof(uint64_t))
		wire_store_u64(page + at, random_next(&dice));
	memcpy(page, &version, sizeof(version));
	memset(page + SUM_AT, 0, sizeof(sum));
	sum = page_sum(0, page, PAGE_BYTES);
	memcpy(page + SUM_AT, &sum, sizeof(sum));
}

static void open_rig(struct rig *r)
{
	assert_int_equal(doublewrite_open(&r->d, fake_disk_of(r->disk), r->synced, FILE_BYTES), ERR_OK);
}

static void begin_rig(struct rig *r)
{
	uint8_t *pages = xcalloc(1 + PAGES, PAGE_BYTES);

	*r = (struct rig){ .disk = fake_disk_new(), .home = folder_new("doublewrite") };
	for (uint32_t n = 1; n <= PAGES; n++)
		make_page(pages + (size_t)n * PAGE_BYTES, n, 0);
	fake_disk_put(r->disk, STATE_FILE, bytes_of(pages, (size_t)(1 + PAGES) * PAGE_BYTES));
	free(pages);
	assert_int_equal(synced_make(r->home), ERR_OK);
	assert_int_equal(synced_open(&r->synced, r->home), ERR_OK);
}

static void end_rig(struct rig *r)
{
	doublewrite_close(r->d);
	synced_close(r->synced);
	folder_remove(r->home);
	fake_disk_free(r->disk);
}

static enum err put_page(struct rig *r, uint32_t number)
{
	uint8_t page[PAGE_BYTES];

	make_page(page, number, ++r->put[number]);
	return doublewrite_put(r->d, number, page);
}

static enum err sync_rig(struct rig *r)
{
	const enum err e = doublewrite_sync(r->d);

	if (e == ERR_OK)
		memcpy(r->durable, r->put, sizeof(r->put));
	return e;
}

static enum err write_at_random(struct rig *r, struct random *dice)
{
	enum err e = ERR_OK;

	for (int i = 1; e == ERR_OK && i <= PUTS; i++)
		if ((e = put_page(r, 1 + (uint32_t)random_below(dice, PAGES))) == ERR_OK &&
		    i % PUTS_A_SYNC == 0)
			e = sync_rig(r);
	return e;
}

/* Counts the pages that are no version which may be there. */
static unsigned count_wrong_pages(struct rig *r)
{
	const struct bytes file = fake_disk_file(r->disk, STATE_FILE);
	uint8_t page[PAGE_BYTES];
	unsigned wrong = 0;

	for (uint32_t n = 1, version; n <= PAGES; n++) {
		memcpy(&version, file.data + (size_t)n * PAGE_BYTES, sizeof(version));
		make_page(page, n, version);
		wrong += version < r->durable[n] || version > r->put[n] ||
			 memcmp(page, file.data + (size_t)n * PAGE_BYTES, PAGE_BYTES) != 0;
	}
	return wrong;
}

static void adopt_versions(struct rig *r)
{
	const struct bytes file = fake_disk_file(r->disk, STATE_FILE);

	for (uint32_t n = 1; n <= PAGES; n++)
		memcpy(&r->put[n], file.data + (size_t)n * PAGE_BYTES, sizeof(r->put[n]));
	memcpy(r->durable, r->put, sizeof(r->put));
}

static void cut_power(struct rig *r, struct random *dice)
{
	doublewrite_close(r->d);
	r->d = NULL;
	fake_disk_after_power_cut(r->disk, dice, 500);
	synced_close(r->synced);
	assert_int_equal(synced_open(&r->synced, r->home), ERR_OK);
}

static enum err repair(struct rig *r)
{
	return torn_pages_repair(fake_disk_of(r->disk), synced_epoch(r->synced));
}

/* Each round cuts the power in the writes, and again in the repair. The next round goes on with what is left. */
static void no_power_cut_leaves_a_torn_page(void **state)
{
	struct random dice = { 1 };
	unsigned torn = 0;
	struct rig r;

	(void)state;
	begin_rig(&r);
	for (uint64_t call = 0; call < 900; call += call < 10 ? 1 : 13) {
		open_rig(&r);
		fake_disk_die_at(r.disk, fake_disk_calls(r.disk) + call, random_below(&dice, 3 * PAGE_BYTES));
		write_at_random(&r, &dice);
		cut_power(&r, &dice);
		torn += count_wrong_pages(&r);
		fake_disk_die_at(r.disk, fake_disk_calls(r.disk) + random_below(&dice, 50), 700);
		repair(&r);
		cut_power(&r, &dice);
		assert_int_equal(repair(&r), ERR_OK);
		cut_power(&r, &dice);
		assert_int_equal(count_wrong_pages(&r), 0);
		adopt_versions(&r);
	}
	assert_true(torn > 0);
	end_rig(&r);
}

static void a_held_page_is_served_until_it_is_in_its_place(void **state)
{
	uint8_t page[PAGE_BYTES], expected[PAGE_BYTES];
	struct rig r;

	(void)state;
	begin_rig(&r);
	open_rig(&r);
	assert_true(put_page(&r, 7) == ERR_OK && put_page(&r, 7) == ERR_OK);
	assert_false(doublewrite_get(r.d, 8, page));
	assert_true(doublewrite_get(r.d, 7, page));
	make_page(expected, 7, 2);
	assert_memory_equal(page, expected, PAGE_BYTES);
	assert_int_equal(sync_rig(&r), ERR_OK);
	assert_false(doublewrite_get(r.d, 7, page));
	assert_int_equal(count_wrong_pages(&r), 0);
	end_rig(&r);
}

static void after_a_failed_sync_no_call_succeeds_and_the_pages_are_still_served(void **state)
{
	uint8_t page[PAGE_BYTES];
	struct rig r;

	(void)state;
	begin_rig(&r);
	open_rig(&r);
	assert_int_equal(put_page(&r, 7), ERR_OK);
	fake_disk_fail_sync(r.disk);
	assert_int_equal(sync_rig(&r), ERR_IO);
	assert_int_equal(sync_rig(&r), ERR_IO);
	assert_int_equal(put_page(&r, 8), ERR_IO);
	assert_true(doublewrite_get(r.d, 7, page));
	end_rig(&r);
}

static void pages_behind_a_cut_are_not_written(void **state)
{
	uint8_t page[PAGE_BYTES];
	struct rig r;

	(void)state;
	begin_rig(&r);
	open_rig(&r);
	assert_true(put_page(&r, 9) == ERR_OK && put_page(&r, 8) == ERR_OK && put_page(&r, 7) == ERR_OK);
	doublewrite_cut(r.d, 8);
	assert_false(doublewrite_get(r.d, 8, page));
	r.put[8] = r.put[9] = 0;
	assert_int_equal(sync_rig(&r), ERR_OK);
	assert_int_equal(count_wrong_pages(&r), 0);
	end_rig(&r);
}

static void damage_behind_a_sync_is_not_repaired(void **state)
{
	struct rig r;

	(void)state;
	begin_rig(&r);
	open_rig(&r);
	assert_true(put_page(&r, 7) == ERR_OK && sync_rig(&r) == ERR_OK);
	fake_disk_flip(r.disk, STATE_FILE, 7 * PAGE_BYTES + 100, 1);
	cut_power(&r, &(struct random){ 1 });
	assert_int_equal(repair(&r), ERR_OK);
	assert_int_equal(count_wrong_pages(&r), 1);
	end_rig(&r);
}

/* The pages 1 to BATCH_PAGES are in their places, and their epoch has not ended. */
static void write_one_batch(struct rig *r)
{
	uint8_t page[PAGE_BYTES];

	begin_rig(r);
	open_rig(r);
	for (uint32_t n = 1; n <= BATCH_PAGES; n++)
		assert_int_equal(put_page(r, n), ERR_OK);
	while (doublewrite_get(r->d, 1, page))
		doublewrite_wait(r->d);
}

/* One more in a byte and 33 less in the next is no change to Berkeley DB. */
static void a_torn_page_that_fits_its_checksum_is_repaired(void **state)
{
	size_t at = 7 * PAGE_BYTES + 600;
	const uint8_t *file;
	struct rig r;

	(void)state;
	write_one_batch(&r);
	for (file = fake_disk_file(r.disk, STATE_FILE).data; file[at] == 255 || file[at + 1] < 33;)
		at++;
	fake_disk_flip(r.disk, STATE_FILE, at, (uint8_t)(file[at] ^ (file[at] + 1)));
	fake_disk_flip(r.disk, STATE_FILE, at + 1, (uint8_t)(file[at + 1] ^ (file[at + 1] - 33)));
	assert_true(page_is_whole(7, file + (size_t)7 * PAGE_BYTES) && count_wrong_pages(&r) == 1);
	assert_int_equal(repair(&r), ERR_OK);
	assert_int_equal(count_wrong_pages(&r), 0);
	end_rig(&r);
}

static void no_unreadable_sector_fails_a_repair(void **state)
{
	struct rig r;

	(void)state;
	write_one_batch(&r);
	fake_disk_flip(r.disk, STATE_FILE, 7 * PAGE_BYTES + 600, 1);
	fake_disk_fail_reads(r.disk, DOUBLEWRITE_FILE, PAGE_BYTES, 2);
	assert_true(repair(&r) == ERR_OK && count_wrong_pages(&r) == 1);
	fake_disk_fail_reads(r.disk, DOUBLEWRITE_FILE, PAGE_BYTES, 1);
	assert_true(repair(&r) == ERR_OK && count_wrong_pages(&r) == 0);
	fake_disk_flip(r.disk, STATE_FILE, 7 * PAGE_BYTES + 600, 1);
	fake_disk_fail_reads(r.disk, DOUBLEWRITE_FILE, FILE_BYTES - 1, 100);
	assert_true(repair(&r) == ERR_OK && count_wrong_pages(&r) == 0);
	fake_disk_flip(r.disk, STATE_FILE, 7 * PAGE_BYTES + 600, 1);
	fake_disk_fail_reads(r.disk, STATE_FILE, (uint64_t)7 * PAGE_BYTES, 100);
	assert_true(repair(&r) == ERR_OK && count_wrong_pages(&r) == 0);
	end_rig(&r);
}

static void a_disk_that_has_filled_up_since_the_start_takes_the_copies(void **state)
{
	struct rig r;

	(void)state;
	begin_rig(&r);
	open_rig(&r);
	fake_disk_set_free(r.disk, 0);
	assert_true(write_at_random(&r, &(struct random){ 1 }) == ERR_OK && sync_rig(&r) == ERR_OK);
	assert_int_equal(fake_disk_file(r.disk, DOUBLEWRITE_FILE).size, FILE_BYTES);
	assert_int_equal(count_wrong_pages(&r), 0);
	end_rig(&r);
}

static void without_any_space_it_opens_and_the_file_grows_later(void **state)
{
	struct rig r;

	(void)state;
	begin_rig(&r);
	fake_disk_set_free(r.disk, 0);
	open_rig(&r);
	fake_disk_set_free(r.disk, FILE_BYTES / 2);
	assert_true(write_at_random(&r, &(struct random){ 1 }) == ERR_OK && sync_rig(&r) == ERR_OK);
	assert_int_equal(count_wrong_pages(&r), 0);
	end_rig(&r);
}

static void on_a_nearly_full_disk_a_small_file_does(void **state)
{
	struct rig r;

	(void)state;
	begin_rig(&r);
	fake_disk_set_free(r.disk, 2 * FILE_BYTES);
	open_rig(&r);
	assert_int_equal(fake_disk_file(r.disk, DOUBLEWRITE_FILE).size, (1 + BATCH_PAGES) * PAGE_BYTES);
	assert_true(write_at_random(&r, &(struct random){ 1 }) == ERR_OK && sync_rig(&r) == ERR_OK);
	assert_int_equal(count_wrong_pages(&r), 0);
	end_rig(&r);
}

static void a_batch_keeps_its_bytes_and_any_change_shows(void **state)
{
	struct page_batch *b = xcalloc(1, sizeof(*b));
	uint8_t page[PAGE_BYTES];
	struct bytes sealed;

	(void)state;
	memset(page, 'p', sizeof(page));
	page_batch_put(b, 0x0107, page);
	sealed = page_batch_seal(b, 5);
	expect_hex(bytes_of(sealed.data, 28), "041d4abb"
					      "01000000"
					      "0500000000000000"
					      "01000000"
					      "07010000"
					      "00000000");
	assert_false(page_batch_parse(b, sealed.size, 6));
	assert_false(page_batch_parse(b, sealed.size - 1, 5));
	for (size_t i = 0; i < sealed.size; i++) {
		b->bytes[i] ^= 1;
		assert_false(page_batch_parse(b, sizeof(b->bytes), 5));
		b->bytes[i] ^= 1;
	}
	assert_true(page_batch_parse(b, sealed.size, 5));
	assert_memory_equal(page_batch_find(b, 0x0107), page, PAGE_BYTES);
	free(b);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(no_power_cut_leaves_a_torn_page),
		cmocka_unit_test(a_held_page_is_served_until_it_is_in_its_place),
		cmocka_unit_test(after_a_failed_sync_no_call_succeeds_and_the_pages_are_still_served),
		cmocka_unit_test(pages_behind_a_cut_are_not_written),
		cmocka_unit_test(damage_behind_a_sync_is_not_repaired),
		cmocka_unit_test(a_torn_page_that_fits_its_checksum_is_repaired),
		cmocka_unit_test(no_unreadable_sector_fails_a_repair),
		cmocka_unit_test(a_disk_that_has_filled_up_since_the_start_takes_the_copies),
		cmocka_unit_test(without_any_space_it_opens_and_the_file_grows_later),
		cmocka_unit_test(on_a_nearly_full_disk_a_small_file_does),
		cmocka_unit_test(a_batch_keeps_its_bytes_and_any_change_shows),
	};

	return cmocka_run_group_tests_name("doublewrite", tests, NULL, NULL);
}
