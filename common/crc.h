#ifndef COMMON_CRC_H
#define COMMON_CRC_H

#include <stdint.h>

#include "common/mem.h"

/*
 * CRC-32C (Castagnoli, RFC 3720 B.4), using the processor's instruction if it has one. Start with 0; pass the result
 * as `crc` to continue with more bytes: crc32c(crc32c(0, a), b) == crc32c(0, a b).
 */
uint32_t crc32c(uint32_t crc, struct bytes b);
/* The same without the instruction, so that tests reach this way on every processor. */
uint32_t crc32c_by_table(uint32_t crc, struct bytes b);

/* `difference` is the XOR of a stored CRC and the one computed over `size` bytes. Finds the one bit of those bytes that would cause it,
 * counted from the lowest of the first byte. Any difference has such a bit by chance, once in 2^29 / size times. */
bool crc32c_find_flipped_bit(uint32_t difference, size_t size, size_t *bit);

#endif
