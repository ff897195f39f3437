#include "worker/store/page_batch.h"

#include <assert.h>
#include <string.h>

#include "common/crc.h"
#include "common/wire.h"

#define FORMAT 1
#define FORMAT_AT 4
#define EPOCH_AT 8
#define COUNT_AT 16
#define NUMBERS_AT 20

uint8_t *page_batch_at(struct page_batch *b, uint32_t i)
{
	return b->bytes + (size_t)(1 + i) * PAGE_BYTES;
}

uint8_t *page_batch_find(struct page_batch *b, uint32_t number)
{
	for (uint32_t i = 0; i < b->count; i++)
		if (b->numbers[i] == number)
			return page_batch_at(b, i);
	return NULL;
}

void page_batch_put(struct page_batch *b, uint32_t number, const void *page)
{
	uint8_t *to = page_batch_find(b, number);

	assert(b->count < PAGE_BATCH_MAX);
	if (to == NULL) {
		b->numbers[b->count] = number;
		to = page_batch_at(b, b->count++);
	}
	memcpy(to, page, PAGE_BYTES);
}

void page_batch_cut(struct page_batch *b, uint32_t end)
{
	for (uint32_t i = b->count; i-- > 0;)
		if (b->numbers[i] >= end) {
			b->numbers[i] = b->numbers[--b->count];
			memmove(page_batch_at(b, i), page_batch_at(b, b->count), PAGE_BYTES);
		}
}

size_t page_batch_bytes(const struct page_batch *b)
{
	return (size_t)(1 + b->count) * PAGE_BYTES;
}

static uint32_t sum_of_batch(const struct page_batch *b)
{
	return crc32c(0, bytes_of(b->bytes + FORMAT_AT, page_batch_bytes(b) - FORMAT_AT));
}

struct bytes page_batch_seal(struct page_batch *b, uint64_t epoch)
{
	memset(b->bytes, 0, PAGE_BYTES);
	wire_store_u32(b->bytes + FORMAT_AT, FORMAT);
	wire_store_u64(b->bytes + EPOCH_AT, epoch);
	wire_store_u32(b->bytes + COUNT_AT, b->count);
	for (size_t i = 0; i < b->count; i++)
		wire_store_u32(b->bytes + NUMBERS_AT + 4 * i, b->numbers[i]);
	wire_store_u32(b->bytes, sum_of_batch(b));
	return bytes_of(b->bytes, page_batch_bytes(b));
}

size_t page_batch_measure(const struct page_batch *b, uint64_t epoch)
{
	const size_t count = wire_load_u32(b->bytes + COUNT_AT);
	const bool is_head = wire_load_u32(b->bytes + FORMAT_AT) == FORMAT &&
			     wire_load_u64(b->bytes + EPOCH_AT) == epoch && count <= PAGE_BATCH_MAX;

	return is_head ? (1 + count) * PAGE_BYTES : 0;
}

bool page_batch_parse(struct page_batch *b, size_t size, uint64_t epoch)
{
	b->count = 0;
	if (size < PAGE_BYTES || page_batch_measure(b, epoch) == 0 || page_batch_measure(b, epoch) > size)
		return false;
	b->count = wire_load_u32(b->bytes + COUNT_AT);
	for (size_t i = 0; i < b->count; i++)
		b->numbers[i] = wire_load_u32(b->bytes + NUMBERS_AT + 4 * i);
	if (wire_load_u32(b->bytes) != sum_of_batch(b))
		b->count = 0;
	return b->count > 0;
}
