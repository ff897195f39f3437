#include "worker/log/wal_tear.h"

#include <string.h>
#include <sys/param.h>

#include "common/crc.h"

#define SECTOR_BYTES 512
#define CRC_BYTES 4

/* The rest of a batch, from its invalid record on. */
struct suspect {
	struct buf bytes;
	uint64_t offset;
	uint32_t chain;
	uint64_t zeros_until; /* up to here the file had zeros before the batch was written */
	uint64_t written; /* the offset of a valid checksum of this batch, whose sector is therefore new */
};

static size_t size_without_zeros(const uint8_t *at, size_t size)
{
	while (size > 0 && at[size - 1] == 0)
		size--;
	return size;
}

static void flip_log_bit(uint8_t *at, size_t bit)
{
	at[bit / 8] ^= (uint8_t)(1U << (bit % 8));
}

/* An old sector of a recycled file may differ from the new one in a single bit, as two versions of a value do. */
static bool are_sectors_new(const struct suspect *x, size_t size)
{
	for (size_t at = 0, end; at < size; at = end) {
		const uint64_t offset = x->offset + at;

		end = MIN(wal_round_up(offset + 1, SECTOR_BYTES) - x->offset, x->bytes.size);
		if (offset / SECTOR_BYTES != x->written / SECTOR_BYTES &&
		    (offset >= x->zeros_until || size_without_zeros(x->bytes.data + at, end - at) == 0))
			return false;
	}
	return true;
}

/* The checksum and the size lie in one sector, and before all that the checksum covers. */
static bool has_flipped_first_word(struct suspect *x)
{
	uint8_t *at = x->bytes.data;
	struct wal_record record;
	bool is_valid = false;
	uint32_t crc;

	for (size_t bit = 0; bit < 64 && !is_valid; bit++) {
		flip_log_bit(at, bit);
		is_valid = wal_record_claims(at) <= x->bytes.size &&
			   are_sectors_new(x, wal_record_claims(at)) &&
			   wal_get_record(at, wal_record_claims(at), x->chain, &record, &crc);
		flip_log_bit(at, bit);
	}
	return is_valid;
}

static bool is_record_damaged(struct suspect *x)
{
	const uint8_t *at = x->bytes.data;
	const size_t size = wal_record_claims(at), reached = size_without_zeros(at, x->bytes.size);
	const bool had_zeros = x->offset + x->bytes.size <= x->zeros_until;
	size_t bit, byte;

	if (size > x->bytes.size || !are_sectors_new(x, size))
		return has_flipped_first_word(x);
	/* Over zeros, any other byte shows how far the write has come. */
	if (had_zeros && reached >= WAL_RECORD_BYTES + (size_t)wire_load_u32(at + CRC_BYTES))
		return true;
	if (!crc32c_find_flipped_bit(
		crc32c(x->chain, bytes_of(at + CRC_BYTES, size - CRC_BYTES)) ^ wire_load_u32(at),
		size - CRC_BYTES, &bit))
		return has_flipped_first_word(x);
	byte = CRC_BYTES + bit / 8;
	return had_zeros ? byte < reached : byte + 1 < size_without_zeros(at, size);
}

/* Is there a batch here whose head has at most one wrong bit? Its first record shares the head's last sector, or follows it. */
static enum err find_damaged_head(struct wal_scan *scan, uint64_t offset, bool *is_damage)
{
	uint8_t head[WAL_BATCH_BYTES + 1] = { 0 };
	struct wal_record record;
	struct wal_batch b;
	uint32_t crc;
	size_t got;
	enum err e = disk_read(scan->file, offset, head, WAL_BATCH_BYTES, &got);

	/* The last round changes no bit of the head: the zeros before it may be damaged. */
	for (size_t bit = 0; e == ERR_OK && bit <= (size_t)WAL_BATCH_BYTES * 8; bit++) {
		flip_log_bit(head, bit);
		if (wal_get_batch(head, scan->seed, offset, &b, &crc) && b.chain == scan->chain &&
		    b.size > 0) {
			struct wal_scan rest = *scan;

			rest.offset = offset + WAL_BATCH_BYTES;
			rest.chain = crc;
			rest.left = b.size;
			buf_clear(rest.buf);
			e = wal_scan_next(&rest, &record);
			*is_damage = record.kind != WAL_NOTHING;
			break;
		}
		flip_log_bit(head, bit);
	}
	return e;
}

enum err wal_tear_rules_out(
    const struct wal_segment *s, struct wal_scan *scan, const struct wal_batch *batch, bool *is_damage)
{
	/* Each write fills its last block with zeros, and those before the mark are durable. */
	struct suspect x = { .offset = scan->offset,
		.chain = scan->chain,
		.written = batch->offset,
		.zeros_until = s->head.recycled ? wal_round_up(batch->mark, WAL_BLOCK) : UINT64_MAX };
	enum err e;

	*is_damage = false;
	if (scan->left == 0) {
		e = find_damaged_head(scan, scan->offset, is_damage);
		return e != ERR_OK || *is_damage
			   ? e
			   : find_damaged_head(scan, wal_round_up(scan->offset, WAL_BLOCK), is_damage);
	}
	if (scan->left < WAL_RECORD_BYTES || scan->offset + scan->left > s->bytes)
		return ERR_OK;
	e = disk_read(s->file, x.offset, buf_reserve(&x.bytes, scan->left), scan->left, &x.bytes.size);
	*is_damage = e == ERR_OK && x.bytes.size == scan->left && is_record_damaged(&x);
	buf_free(&x.bytes);
	return e;
}
