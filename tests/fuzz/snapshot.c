/*
 * The envelope of a snapshot. An input is the size of the pieces (u8) and bytes, which are read as a file, and written as a backup.
 *
 * The verdict is the same wherever the bytes are split, and reading and writing are inverse.
 */
#include <assert.h>
#include <sys/param.h>

#include "common/format/snapshot_file.h"
#include "tests/fuzz/common/fuzz.h"

static enum err read_snapshot(struct bytes rest, size_t piece_bytes, struct buf *backup)
{
	struct snapshot_reader *r = snapshot_reader_new();
	struct bytes piece;
	enum err e;

	buf_clear(backup);
	do {
		piece = bytes_of(rest.data, MIN(rest.size, piece_bytes));
		rest = bytes_of(rest.data + piece.size, rest.size - piece.size);
	} while ((e = snapshot_reader_put(r, piece, backup)) == ERR_OK && piece.size > 0);
	snapshot_reader_free(r);
	return e;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct bytes input = bytes_of(data, size);
	size_t piece_bytes = (size_t)fuzz_byte(&input) + 1;
	struct snapshot_writer *w = snapshot_writer_new();
	struct buf file = { 0 }, backup = { 0 };
	enum err e = read_snapshot(input, piece_bytes, &backup);

	assert(backup.size <= input.size && e == read_snapshot(input, SIZE_MAX, &backup));
	snapshot_writer_put(w, input, &file);
	snapshot_writer_end(w, &file);
	e = read_snapshot(buf_bytes(&file), piece_bytes, &backup);
	assert(e == ERR_OK && bytes_equal(buf_bytes(&backup), input));
	snapshot_writer_free(w);
	buf_free(&file);
	buf_free(&backup);
	return 0;
}
