#include <assert.h>
#include <stdio.h>

#include "common/crc.h"
#include "tests/common/fake_disk.h"
#include "tests/fuzz/common/fuzz.h"
#include "worker/replica/state/window_files.h"

/*
 * The files of the window. The input is the state's revision, the memory limit, and a list of files. Each is a base and a
 * list of encoded revisions, which get their checksums here. Whatever they are, the window ends at the state, keeps its
 * limit, and can be read at each of its revisions.
 */
#define FILES_MOST 8

static const struct window_owner owner = { 7, 8 };

static void put_file(struct fake_disk *disk, struct bytes input)
{
	uint8_t base = fuzz_byte(&input);
	bool is_timed = base >= 128;
	struct buf file = { 0 };
	char path[32];
	uint32_t crc;

	/* A base from 128 on stands for the same less 128, in the format with times of day. */
	wire_put_u32(&file, 1U + is_timed);
	wire_put_u64(&file, owner.cluster);
	wire_put_u64(&file, owner.incarnation);
	wire_put_u64(&file, base %= 128);
	if (is_timed)
		wire_put_u64(&file, base);
	crc = crc32c(0, buf_bytes(&file));
	while (input.size > 0) {
		struct bytes revision = fuzz_next(&input);

		buf_append(&file, revision);
		wire_put_u32(&file, crc = crc32c(crc, revision));
	}
	snprintf(path, sizeof(path), "window/%016x", base);
	if (fake_disk_file(disk, path).size == 0)
		fake_disk_put(disk, path, buf_bytes(&file));
	buf_free(&file);
}

static void read_deleted(struct window *w, uint64_t revision, bool reverse)
{
	struct range all = { 0 };
	struct bytes key = { 0 };
	struct buf room = { 0 };
	uint64_t undos = 0;

	while (
	    window_find_deleted(w, revision, range_after(all, key, reverse, &room), reverse, &key) == ERR_OK)
		window_rewind(w, revision, key, &(struct bytes){ 0 }, &undos);
	window_growth(w, revision, all, &(int64_t){ 0 }, &undos);
	assert(undos <= 2 * window_extent(w).changes);
	buf_free(&room);
}

static void read_all(struct window *w)
{
	for (uint64_t number = window_extent(w).base + 1; number <= window_extent(w).newest; number++)
		assert(window_at(w, number).changes.size > 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct bytes input = bytes_of(data, size);
	uint64_t revision = 1U + fuzz_byte(&input), limit = 64U * fuzz_byte(&input);
	struct fake_disk *disk = fake_disk_new();
	struct window_files *files =
	    window_files_new(&(struct window_files_options){ .disk = fake_disk_of(disk) });
	struct window *w = window_new(revision);

	assert(disk_make_dir(fake_disk_of(disk), "window") == ERR_OK);
	for (int i = 0; i < FILES_MOST && input.size > 0; i++)
		put_file(disk, fuzz_next(&input));
	window_set_limit(w, limit);
	assert(window_files_load(files, owner, w) == ERR_OK);
	assert(window_extent(w).newest == revision && window_extent(w).bytes <= limit);
	read_all(w);
	if (revision % 2 == 0)
		assert(window_files_clear(files, w) == ERR_OK);
	for (uint64_t base = window_extent(w).base; base < revision; base++) {
		read_deleted(w, base, base % 2 == 0);
		window_drop_below(w, base + 2);
	}
	assert(window_extent(w).bytes == 0 && window_extent(w).changes == 0);
	window_free(w);
	window_files_free(files);
	fake_disk_free(disk);
	return 0;
}
