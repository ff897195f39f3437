#include <pthread.h>
#include <string.h>
#if defined(__aarch64__)
#include <sys/auxv.h>
#elif defined(__x86_64__)
#include <wmmintrin.h>
#endif

#include "common/crc.h"

#define POLYNOMIAL 0x82f63b78u /* reflected 0x1edc6f41 */

/* Slicing-by-8: crc_tables[n][b] is the CRC of the byte b followed by n zero bytes. */
static uint32_t crc_tables[8][256];

static void fill_crc_tables(void)
{
	for (uint32_t b = 0; b < 256; b++) {
		uint32_t crc = b;

		for (size_t n = 0; n < 8; n++) {
			for (int bit = 0; bit < 8; bit++)
				crc = (crc >> 1) ^ ((crc & 1) ? POLYNOMIAL : 0);
			crc_tables[n][b] = crc;
		}
	}
}

static uint32_t update_by_table(uint32_t crc, const uint8_t *at, size_t size)
{
	static pthread_once_t filled = PTHREAD_ONCE_INIT;

	pthread_once(&filled, fill_crc_tables);
	for (; size >= 8; at += 8, size -= 8)
		crc = crc_tables[7][(crc ^ at[0]) & 0xff] ^ crc_tables[6][(crc >> 8 ^ at[1]) & 0xff] ^
		      crc_tables[5][(crc >> 16 ^ at[2]) & 0xff] ^ crc_tables[4][crc >> 24 ^ at[3]] ^
		      crc_tables[3][at[4]] ^ crc_tables[2][at[5]] ^ crc_tables[1][at[6]] ^
		      crc_tables[0][at[7]];
	while (size-- > 0)
		crc = crc_tables[0][(crc ^ *at++) & 0xff] ^ (crc >> 8);
	return crc;
}

#if defined(__x86_64__)
#define BLOCK_BYTES 128
/* x to the power of (8 * BLOCK_BYTES - 33), modulo the polynomial. */
#define BLOCK_SHIFT 0x0d3b6092

static bool has_crc_instruction(void)
{
	return __builtin_cpu_supports("sse4.2");
}

static uint64_t word_at(const uint8_t *at)
{
	uint64_t word;

	memcpy(&word, at, 8);
	return word;
}

/* Each instruction waits for the result of the one before. So each block begins at zero, and the processor works on several at a time.
 * A multiplication moves the CRC so far over the block. */
__attribute__((target("sse4.2,pclmul"))) static uint32_t update_by_instruction(
    uint32_t crc, const uint8_t *at, size_t size)
{
	uint64_t wide = crc;

	for (; size >= BLOCK_BYTES && __builtin_cpu_supports("pclmul");
	    at += BLOCK_BYTES, size -= BLOCK_BYTES) {
		const __m128i moved = _mm_clmulepi64_si128(
		    _mm_cvtsi64_si128((long long)wide), _mm_cvtsi32_si128(BLOCK_SHIFT), 0);

		wide = 0;
#pragma GCC unroll 16
		for (size_t i = 0; i < BLOCK_BYTES - 8; i += 8)
			wide = __builtin_ia32_crc32di(wide, word_at(at + i));
		wide = __builtin_ia32_crc32di(
		    wide, word_at(at + BLOCK_BYTES - 8) ^ (uint64_t)_mm_cvtsi128_si64(moved));
	}
	for (; size >= 8; at += 8, size -= 8)
		wide = __builtin_ia32_crc32di(wide, word_at(at));
	crc = (uint32_t)wide;
	while (size-- > 0)
		crc = __builtin_ia32_crc32qi(crc, *at++);
	return crc;
}
#elif defined(__AARCH64EL__)
/* It is optional before Armv8.1. */
static bool has_crc_instruction(void)
{
	return (getauxval(AT_HWCAP) & HWCAP_CRC32) != 0;
}

/* In assembly, because gcc and clang enable their intrinsics for one function in different ways. */
static uint32_t update_by_instruction(uint32_t crc, const uint8_t *at, size_t size)
{
	for (; size >= 8; at += 8, size -= 8) {
		uint64_t word;

		memcpy(&word, at, 8);
		__asm__ volatile(".arch_extension crc\n\tcrc32cx %w0, %w0, %x1" : "+r"(crc) : "r"(word));
	}
	for (; size > 0; at++, size--)
		__asm__ volatile(".arch_extension crc\n\tcrc32cb %w0, %w0, %w1" : "+r"(crc) : "r"(*at));
	return crc;
}
#endif

uint32_t crc32c(uint32_t crc, struct bytes b)
{
#if defined(__x86_64__) || defined(__AARCH64EL__)
	if (has_crc_instruction())
		return ~update_by_instruction(~crc, b.data, b.size);
#endif
	return crc32c_by_table(crc, b);
}

uint32_t crc32c_by_table(uint32_t crc, struct bytes b)
{
	return ~update_by_table(~crc, b.data, b.size);
}

/* A CRC is linear, so the difference is that of the wrong bit alone, followed by zeros. */
bool crc32c_find_flipped_bit(uint32_t difference, size_t size, size_t *bit)
{
	uint32_t effect = 1;

	for (*bit = size * 8; (*bit)-- > 0;)
		if ((effect = (effect >> 1) ^ ((effect & 1) != 0 ? POLYNOMIAL : 0)) == difference)
			return true;
	return false;
}
