#include "worker/store/page_format.h"

#include <string.h>

#define SUM_AT 28
#define META_SUM_AT 492
#define META_BYTES 512 /* that its checksum covers */

static size_t place_of_sum(uint32_t number)
{
	return number == 0 ? META_SUM_AT : SUM_AT;
}

/* __ham_func4 */
uint32_t page_sum(uint32_t sum, const uint8_t *at, size_t size)
{
	for (size_t i = 0; i < size; i++)
		sum = sum * 33 + at[i];
	return sum;
}

/* The checksum counts as zeros for itself, and is in the machine's byte order. */
bool page_is_whole(uint32_t number, const uint8_t *page)
{
	static const uint8_t zeros[sizeof(uint32_t)];
	const size_t at = place_of_sum(number), rest = at + sizeof(zeros);
	uint32_t sum = page_sum(page_sum(0, page, at), zeros, sizeof(zeros));

	sum = page_sum(sum, page + rest, (number == 0 ? META_BYTES : PAGE_BYTES) - rest);
	return memcmp(&sum, page + at, sizeof(sum)) == 0;
}

bool page_equals(uint32_t number, const uint8_t *a, const uint8_t *b)
{
	const size_t at = place_of_sum(number), rest = at + sizeof(uint32_t);

	return memcmp(a, b, at) == 0 && memcmp(a + rest, b + rest, PAGE_BYTES - rest) == 0;
}
