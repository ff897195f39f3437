#ifndef WORKER_STORE_PAGE_BATCH_H
#define WORKER_STORE_PAGE_BATCH_H

#include "common/buf.h"
#include "worker/store/page_format.h"

/*
 * Pages that are copied to the doublewrite file together. There, a batch is a head of one page's size, followed by its pages.
 * The head has: CRC-32C of the rest of the batch u32, format u32, epoch u64, count u32, and the number of each page u32.
 */

#define PAGE_BATCH_MAX 512U
#define PAGE_BATCH_BYTES_MAX ((size_t)(1 + PAGE_BATCH_MAX) * PAGE_BYTES)

/* Zeroed, it is empty. No page is in it twice. */
struct page_batch {
	uint32_t count;
	uint32_t numbers[PAGE_BATCH_MAX];
	uint8_t bytes[PAGE_BATCH_BYTES_MAX];
};

/* The content of the page numbers[i]. */
uint8_t *page_batch_at(struct page_batch *b, uint32_t i);
/* NULL: it is not there. */
uint8_t *page_batch_find(struct page_batch *b, uint32_t number);
/* Adds the page, or replaces it. The batch must have room for one more. */
void page_batch_put(struct page_batch *b, uint32_t number, const void *page);
/* Removes the pages from this number on. */
void page_batch_cut(struct page_batch *b, uint32_t end);

/* What it takes in the file. */
size_t page_batch_bytes(const struct page_batch *b);
/* Writes the head, and returns the bytes for the file. The pages may be read meanwhile. */
struct bytes page_batch_seal(struct page_batch *b, uint64_t epoch);
/* b->bytes begin with a page that was read from the file. Returns the size of the batch, or 0 if that is no head of this epoch. */
size_t page_batch_measure(const struct page_batch *b, uint64_t epoch);
/* The first `size` of b->bytes were read from the file. True if they begin with a whole batch of this epoch, which `b` then is. */
bool page_batch_parse(struct page_batch *b, size_t size, uint64_t epoch);

#endif
