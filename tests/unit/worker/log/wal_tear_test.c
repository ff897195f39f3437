/* In the last batch, a flipped bit is damage, and whatever a crash can leave is not. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "tests/unit/kept_log.h" /* or each torn log would be reported */
#include "tests/unit/worker/log/wal_model.h"
#include "worker/log/wal_segment.h"

#define SECTOR 512

/* A closed log, whose last batch has one entry and no mark after it. */
struct last_batch {
	struct model m;
	uint64_t number, from, to;
	struct buf before; /* the file without that batch */
};

/* The entry before it has `lead` bytes. */
static void write_last_batch(struct last_batch *b, bool recycled, size_t lead, struct bytes value)
{
	struct model *m = &b->m;
	struct entry e = { .type = ENTRY_WRITE, .data = blob_new(value) };

	model_init(m);
	assert_int_equal(model_create(m), ERR_OK);
	model_must_open(m);
	while (recycled && !wal_last_segment(m->wal)->head.recycled) {
		assert_int_equal(model_append(m, m->last.index + 1, 1, 1, 9000), ERR_OK);
		assert_int_equal(model_sync(m), ERR_OK);
		assert_int_equal(model_compact(m, m->last.index, 0), ERR_OK);
		assert_int_equal(model_sweep(m, 99), ERR_OK);
	}
	assert_int_equal(model_append(m, m->last.index + 1, 1, 1, lead), ERR_OK);
	assert_int_equal(model_sync(m), ERR_OK);
	b->number = model_newest(m, NULL);
	b->before = (struct buf){ 0 };
	buf_append(&b->before, fake_disk_file(m->disk, model_path(b->number)));
	e.pos = (struct raft_pos){ 1, m->last.index + 1 };
	e.time_ms = m->time_ms;
	assert_int_equal(wal_append(m->wal, NULL, &e, 1), ERR_OK);
	assert_int_equal(wal_sync(m->wal), ERR_OK);
	b->to = wal_last_segment(m->wal)->end;
	b->from = b->to - wal_entry_bytes(&e) - WAL_BATCH_BYTES;
	model_close(m);
	blob_unref(e.data);
}

static enum err try_open(struct last_batch *b)
{
	struct wal_found found;
	struct wal *w;
	const enum err e = wal_open(&w, &b->m.o, &found);

	wal_found_free(&found);
	wal_close(w);
	return e;
}

static void end_with(struct last_batch *b, enum err expected)
{
	assert_int_equal(try_open(b), expected);
	model_fini(&b->m);
	buf_free(&b->before);
}

static void flip(struct last_batch *b, uint64_t offset, unsigned mask)
{
	fake_disk_flip(b->m.disk, model_path(b->number), offset, (uint8_t)mask);
}

static void unwrite(struct last_batch *b, uint64_t from, uint64_t to)
{
	for (uint64_t at = from; at < to; at++)
		flip(b, at, fake_disk_file(b->m.disk, model_path(b->number)).data[at] ^ b->before.data[at]);
}

/* It ends in `zeros` zeros, as commands do. Valid until the next call. */
static struct bytes value_of(size_t size, size_t zeros)
{
	static uint8_t value[2 * WAL_BLOCK];

	memset(value, 'v', size - zeros);
	memset(value + size - zeros, 0, zeros);
	return bytes_of(value, size);
}

static void every_flipped_bit_of_a_small_batch_is_damage(void **state)
{
	struct last_batch b;

	(void)state;
	for (int recycled = 0; recycled < 2; recycled++)
		for (size_t lead = 0; lead < WAL_BLOCK; lead += 152) {
			write_last_batch(&b, recycled, lead, value_of(96, 8));
			for (uint64_t at = b.from; at < b.to - 9 && (b.to - 1) % SECTOR >= 8; at++) {
				flip(&b, at, 1U << ((at + lead / 152) % 8));
				assert_int_equal(try_open(&b), ERR_DAMAGED);
				flip(&b, at, 1U << ((at + lead / 152) % 8));
			}
			end_with(&b, ERR_OK);
		}
}

static void a_large_batch_over_zeros_shows_damage(void **state)
{
	struct last_batch b;

	(void)state;
	write_last_batch(&b, false, 0, value_of(6000, 0));
	flip(&b, b.from + 3000, 0x5a);
	end_with(&b, ERR_DAMAGED);
	write_last_batch(&b, false, 0, value_of(6000, 16));
	flip(&b, b.from + 3000, 4);
	end_with(&b, ERR_DAMAGED);
}

/* The value equals what the file had at its place, but for one bit. */
static void an_old_sector_that_differs_in_one_bit_is_a_torn_write(void **state)
{
	uint8_t value[6000];
	struct last_batch b;

	(void)state;
	for (int recycled = 0; recycled < 2; recycled++)
		for (size_t at = SECTOR; at < sizeof(value) - SECTOR; at += SECTOR) {
			uint64_t data, sector;

			write_last_batch(&b, recycled, 0, value_of(sizeof(value), 0));
			data = b.to - sizeof(value);
			sector = (data + at) / SECTOR * SECTOR;
			memset(value, 'v', sizeof(value));
			memcpy(value + (sector - data), b.before.data + sector, SECTOR);
			value[at] ^= 1;
			end_with(&b, ERR_OK);
			write_last_batch(&b, recycled, 0, bytes_of(value, sizeof(value)));
			unwrite(&b, sector, sector + SECTOR);
			end_with(&b, ERR_OK);
		}
}

static void any_lost_sectors_are_a_torn_write(void **state)
{
	struct last_batch b;

	(void)state;
	for (size_t lead = 0; lead < SECTOR; lead += 8)
		for (unsigned lost = 2; lost < 8; lost++) {
			write_last_batch(&b, lost & 1, lead, value_of(400, 8));
			for (uint64_t i = 0; i < 2; i++)
				if (lost & (2U << i))
					unwrite(&b, (b.from / SECTOR + i) * SECTOR,
					    (b.from / SECTOR + i + 1) * SECTOR);
			end_with(&b, ERR_OK);
		}
}

/* Without its last byte, this value lacks a single bit. */
static void a_write_that_ends_at_any_byte_is_torn(void **state)
{
	struct last_batch b;

	(void)state;
	for (int recycled = 0; recycled < 2; recycled++)
		for (uint64_t kept = 0; kept < WAL_BATCH_BYTES + WAL_RECORD_BYTES + 8; kept++) {
			write_last_batch(&b, recycled, 0, bytes_text("value \1"));
			unwrite(&b, b.from + kept, b.to);
			end_with(&b, ERR_OK);
		}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_flipped_bit_of_a_small_batch_is_damage),
		cmocka_unit_test(a_large_batch_over_zeros_shows_damage),
		cmocka_unit_test(an_old_sector_that_differs_in_one_bit_is_a_torn_write),
		cmocka_unit_test(any_lost_sectors_are_a_torn_write),
		cmocka_unit_test(a_write_that_ends_at_any_byte_is_torn),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
