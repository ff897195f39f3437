#include "worker/store/torn_pages.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/mem.h"
#include "common/report/log.h"
#include "worker/store/page_batch.h"

#define SECTOR_BYTES 512

struct page_repair {
	struct disk_file *copies, *pages;
	struct page_batch batch;
	uint64_t repaired;
};

/* Berkeley DB's checksum misses some small changes. The first sector has it and the log position, and so tells the version. */
static bool is_torn(uint32_t number, const uint8_t *page, const uint8_t *copy)
{
	return memcmp(page, copy, SECTOR_BYTES) == 0 ? memcmp(page, copy, PAGE_BYTES) != 0
						     : !page_is_whole(number, page);
}

/* A page beyond the end of the file was never written, or was cut off since. */
static enum err repair_page(struct page_repair *r, uint32_t number, const uint8_t *copy)
{
	const uint64_t offset = (uint64_t)number * PAGE_BYTES;
	uint8_t page[PAGE_BYTES];
	size_t got;

	if (disk_read(r->pages, offset, page, PAGE_BYTES, &got) == ERR_OK &&
	    (got == 0 || (got == PAGE_BYTES && !is_torn(number, page, copy))))
		return ERR_OK;
	r->repaired++;
	return disk_write(r->pages, offset, bytes_of(copy, PAGE_BYTES));
}

/* An unreadable batch ends the copies. A page that needs a later one is then found as damage. */
static bool read_batch(struct page_repair *r, uint64_t at, uint64_t epoch)
{
	struct page_batch *b = &r->batch;
	size_t got;

	return disk_read(r->copies, at, b->bytes, PAGE_BYTES, &got) == ERR_OK && got == PAGE_BYTES &&
	       disk_read(r->copies, at, b->bytes, page_batch_measure(b, epoch), &got) == ERR_OK &&
	       page_batch_parse(b, got, epoch);
}

/* The first copy of a page is as good as the last. The disk might have kept any write of the epoch, and recovery redoes the rest. */
static enum err repair_from_batches(struct page_repair *r, uint64_t epoch)
{
	struct page_batch *b = &r->batch;
	enum err e = ERR_OK;

	for (uint64_t at = 0; e == ERR_OK && read_batch(r, at, epoch); at += page_batch_bytes(b))
		for (uint32_t i = 0; e == ERR_OK && i < b->count; i++)
			e = repair_page(r, b->numbers[i], page_batch_at(b, i));
	return e;
}

enum err torn_pages_repair(struct disk *home, uint64_t epoch)
{
	struct page_repair *r = xcalloc(1, sizeof(*r));
	enum err e = disk_open(home, DOUBLEWRITE_FILE, DISK_READ, &r->copies);

	if (e == ERR_NOT_FOUND)
		e = ERR_OK;
	else if (e == ERR_OK && (e = disk_open(home, STATE_FILE, DISK_WRITE, &r->pages)) == ERR_OK)
		e = repair_from_batches(r, epoch);
	if (e == ERR_OK && r->repaired > 0 && (e = disk_sync(r->pages)) == ERR_OK)
		log_warnx("torn pages of " STATE_FILE " were repaired from their copies pages=%" PRIu64,
		    r->repaired);
	disk_close(&r->copies);
	disk_close(&r->pages);
	free(r);
	return e;
}
