#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "common/crc.h"
#include "common/mem.h"
#include "common/wire.h"
#include "tests/common/fake_disk.h"
#include "tests/fuzz/common/fuzz.h"
#include "worker/store/page_batch.h"
#include "worker/store/torn_pages.h"

/* The beginning of a doublewrite file, as it is and with a checksum that fits. A repair adds no page, and changes none that is whole and of another version. */

#define EPOCH 5
#define COUNT_AT 16
#define SECTOR 512
#define FILE_PAGES 4
#define TABLE_PAGES 3 /* the last one is torn */

static void try_copies(const uint8_t *copies)
{
	static uint8_t pages[TABLE_PAGES][PAGE_BYTES] = { [TABLE_PAGES - 1] = { 1 } };
	struct fake_disk *disk = fake_disk_new();
	struct bytes repaired;
	bool has_their_version = false;

	fake_disk_put(disk, STATE_FILE, bytes_of(pages, sizeof(pages)));
	fake_disk_put(disk, DOUBLEWRITE_FILE, bytes_of(copies, (size_t)FILE_PAGES * PAGE_BYTES));
	assert(torn_pages_repair(fake_disk_of(disk), EPOCH) == ERR_OK);
	repaired = fake_disk_file(disk, STATE_FILE);
	for (size_t i = 1; i < FILE_PAGES; i++)
		has_their_version |= memcmp(copies + i * PAGE_BYTES, pages, SECTOR) == 0;
	assert(repaired.size == sizeof(pages));
	assert(has_their_version || memcmp(repaired.data, pages, sizeof(pages) - PAGE_BYTES) == 0);
	fake_disk_free(disk);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const size_t bytes = (size_t)FILE_PAGES * PAGE_BYTES;
	uint8_t *copies = xmalloc(bytes);
	size_t count;

	memset(copies, 'c', bytes);
	if (size > 0)
		memcpy(copies, data, size < bytes ? size : bytes);
	try_copies(copies);
	if ((count = wire_load_u32(copies + COUNT_AT)) < FILE_PAGES) {
		wire_store_u32(copies, crc32c(0, bytes_of(copies + 4, (1 + count) * PAGE_BYTES - 4)));
		try_copies(copies);
	}
	free(copies);
	return 0;
}
