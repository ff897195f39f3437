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

#endif
