#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/param.h>

#include <cmocka.h>

#include "common/format/snapshot_file.h"

static struct buf backup, file, again;

static int free_buffers(void **state)
{
	(void)state;
	buf_free(&backup);
	buf_free(&file);
	buf_free(&again);
	return 0;
}

static void write_file(size_t backup_bytes)
{
	struct snapshot_writer *w = snapshot_writer_new();

	buf_clear(&backup);
	buf_clear(&file);
	for (size_t i = 0; i < backup_bytes; i++)
		*buf_extend(&backup, 1) = (uint8_t)(i % 7 * i);
	snapshot_writer_put(w, buf_bytes(&backup), &file);
	snapshot_writer_end(w, &file);
	snapshot_writer_free(w);
}

static enum err read_file(struct bytes rest, size_t piece_bytes)
{
	struct snapshot_reader *r = snapshot_reader_new();
	struct bytes piece;
	enum err e;

	buf_clear(&again);
	do {
		piece = bytes_of(rest.data, MIN(rest.size, piece_bytes));
		rest = bytes_of(rest.data + piece.size, rest.size - piece.size);
	} while ((e = snapshot_reader_put(r, piece, &again)) == ERR_OK && piece.size > 0);
	snapshot_reader_free(r);
	return e;
}

static void a_backup_of_any_size_comes_back(void **state)
{
	(void)state;
	for (size_t size = 1; size < 1100; size++) {
		write_file(size);
		assert_int_equal(file.size % 512, 32);
		assert_int_equal(read_file(buf_bytes(&file), 1 + size % 600), ERR_OK);
		assert_true(bytes_equal(buf_bytes(&again), buf_bytes(&backup)));
		assert_int_equal(read_file(buf_bytes(&backup), 1 + size % 30), ERR_OK);
		assert_true(bytes_equal(buf_bytes(&again), buf_bytes(&backup)));
	}
}

/* The first 8 bytes make it a snapshot. Without them it is passed on, and is no backup. */
static void every_cut_and_every_wrong_byte_is_noticed(void **state)
{
	(void)state;
	write_file(700);
	for (size_t at = 8; at < file.size; at++) {
		assert_int_equal(read_file(bytes_of(file.data, at), 100), ERR_DAMAGED);
		file.data[at] ^= 1;
		assert_int_equal(read_file(buf_bytes(&file), 100), ERR_DAMAGED);
		file.data[at] ^= 1;
	}
	buf_extend(&file, 512);
	assert_int_equal(read_file(buf_bytes(&file), 100), ERR_DAMAGED);
}

static void the_envelope_stays_as_it_is(void **state)
{
	(void)state;
	write_file(3);
	assert_memory_equal(file.data, "HFSNAP1\n\0\1\4\0", 12);
	assert_memory_equal(file.data + 509, "\0\xf3\1", 3);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_backup_of_any_size_comes_back),
		cmocka_unit_test(every_cut_and_every_wrong_byte_is_noticed),
		cmocka_unit_test(the_envelope_stays_as_it_is),
	};

	return cmocka_run_group_tests_name("snapshot_file", tests, NULL, free_buffers);
}
