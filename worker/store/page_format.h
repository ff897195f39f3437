#ifndef WORKER_STORE_PAGE_FORMAT_H
#define WORKER_STORE_PAGE_FORMAT_H

#include <stddef.h>
#include <stdint.h>

/* What Holdfast must know of the pages in the file of the tables (PAGE and BTMETA of Berkeley DB 5.3). Page 0 has the metadata. */

#define STATE_FILE "state.db"
#define PAGE_BYTES 4096U

/* Continues Berkeley DB's checksum of pages and log records, which begins at 0. */
uint32_t page_sum(uint32_t sum, const uint8_t *at, size_t size);
/* Does the page match its checksum? A page of zeros does. */
bool page_is_whole(uint32_t number, const uint8_t *page);
/* Compares all but the checksums, because Berkeley DB puts one only into the copy that it writes. */
bool page_equals(uint32_t number, const uint8_t *a, const uint8_t *b);

#endif
