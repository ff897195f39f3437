#ifndef WORKER_ETCDFILE_BOLT_FORMAT_H
#define WORKER_ETCDFILE_BOLT_FORMAT_H

#include <endian.h>
#include <stddef.h>
#include <stdint.h>

/* The pages of bbolt, the database of etcd. Numbers have the byte order of the machine. A snapshot is that file and its SHA-256. */

#define BOLT_MAGIC 0xED0CDAEDU
#define BOLT_VERSION 2
#define BOLT_DIGEST_BYTES 32

enum bolt_kind { BOLT_BRANCH = 1, BOLT_LEAF = 2, BOLT_META = 4 };

struct bolt_head {
	uint64_t page;
	uint16_t kind, count;
	uint32_t overflow; /* further pages, which have no head */
};

/* Pages 0 and 1. The valid one with the higher txid counts. */
struct bolt_meta {
	struct bolt_head head;
	uint32_t magic, version, page_bytes, flags;
	uint64_t root, sequence, freelist, pages, txid, checksum;
};

/* `count` of these follow a head. The offset of the key counts from the element, and the value follows the key. */
union bolt_element {
	struct {
		uint32_t offset, key_bytes;
		uint64_t child;
	} branch;
	struct {
		uint32_t is_bucket, offset, key_bytes, value_bytes;
	} leaf;
};

/* The values of the root's tree. With root 0, a leaf follows. */
struct bolt_bucket {
	uint64_t root, sequence;
};

/* FNV-1a */
static inline uint64_t bolt_checksum(const struct bolt_meta *m)
{
	uint64_t sum = UINT64_C(0xcbf29ce484222325);

	for (size_t i = offsetof(struct bolt_meta, magic); i < offsetof(struct bolt_meta, checksum); i++)
		/* NOLINTNEXTLINE(clang-analyzer-core.UndefinedBinaryOperatorResult): the struct has no padding */
		sum = (sum ^ ((const uint8_t *)m)[i]) * UINT64_C(0x100000001b3);
	return sum;
}

#endif
