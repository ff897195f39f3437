#ifndef WORKER_LOG_WAL_FORMAT_H
#define WORKER_LOG_WAL_FORMAT_H

#include "common/err.h"
#include "worker/raft/entry.h"

/*
 * The bytes of the Raft log.
 *
 * A segment is a file. Its first 4096 bytes are the head. Batches follow. Each begins where the one before ends, or at
 * the next multiple of 4096 with zeros between. After the last batch there are zeros or the end of the file. Integers
 * are little-endian.
 *
 * The small file `begins` says where a compacted log begins. It is always replaced as a whole.
 *
 *	head	magic 8, format 4, number 8, cluster 8, incarnation 8,
 *		segment before: number 8, end 8, chain 4,
 *		base: term 8, index 8, log time 8,  hard state: term 8, vote 8,  recycled 1,
 *		zeros, and in the last 4 of the 4096 bytes the CRC of all before
 *	batch	crc 4, size of its records 4, kind 2, zero 2, chain 4, offset 8, mark 8		(32)
 *	record	crc 4, size of its data 4, kind 2, type 2, zero 4, term 8, index 8, time 8	(40)
 *		and the data, with zeros up to a multiple of 8
 *	begins	magic 8, format 4, cluster 8, incarnation 8, number 8, CRC of all before 4	(40)
 *
 * A record is an entry or hard state. In hard state, `index` is the vote, and type, time and data are empty. A batch
 * has at most one hard state, which comes first.
 *
 * Every CRC is CRC-32C over the rest of its batch head or record, and continues from another one:
 * - A batch head's CRC continues from the CRC of the segment's head, which is called the seed. The batch head also
 *   contains its own offset. A valid batch head can therefore be recognized anywhere, and one that was written for
 *   another segment, offset or cluster never validates.
 * - A record's CRC continues from the record before it, and the first record's from its batch head. The batch head
 *   repeats the CRC of the last record (or batch head, or segment head) before it, which is called the `chain`. Records
 *   therefore validate only in the order and place in which they were written.
 *
 * A segment gets its name when its head is synced. No byte of it is written twice, except over zeros that were written
 * ahead. An entry discards earlier entries with its index or a higher one.
 *
 * Durability. A batch's `mark` is the offset up to which the last sync was complete when the batch was written. So
 * everything before the mark of any batch head has been durable. A segment's head says where the previous segment ends,
 * and the chain there: that segment was synced to its end first. When no writes follow, wal_mark_clean() adds an empty
 * batch with a mark. It begins in a 4096-byte block of its own, so that the loss of one block can't hide both a synced
 * batch and the proof that it was synced.
 *
 * Recovery. Invalid bytes in a segment that has a successor are damage. In the last segment they are damage if a later
 * batch head has a mark beyond them, or if no torn write explains them (wal_tear.h). A crash is never mistaken for damage: whichever bytes
 * after the last complete sync have survived, no mark among them points past that sync. Damage is always found, with
 * one exception that no single disk can avoid. Synced batches can be lost unnoticed if no intact batch follows them,
 * because the node crashed before the mark was written or lost its power before the mark was synced (worker/replica/persist.c),
 * or because all later batches are lost too. Only a node that knows what the log contained, as its state does after a commit,
 * can notice that or the loss of the whole newest segment.
 *
 * The chain of segments. Each head names the segment before it, which has a lower number. A segment that the chain from
 * the newest one does not reach was superseded: its content was copied into a later one before that got its name. The
 * chain ends at a head that names no segment, where the log was created or reset. It also ends at a head that names a
 * number below the one in `begins`, where the log was compacted. Every other segment that a head names must exist.
 *
 * Compaction. First `begins` is replaced durably. Only then are files removed, in any order and at any time. A crash in
 * the first step leaves the old `begins` or the new one, and all files. A later crash leaves files that the chain does
 * not reach, and an unsynced directory may bring some back; the next start removes them. A segment can become the first
 * only if no entry in it or after it discards the entry that its head names as its base. Otherwise its entries would no
 * longer follow the base. Hard state is never lost, because each head has it and the last segment stays.
 *
 * Recycling. The file of a compacted segment may become a later one, which saves writing zeros. Its old batches stay
 * until they are overwritten. They have another seed, so they never validate. Each write is followed by zeros up to the end
 * of its block, and recovery looks for the traces of a torn tail only there.
 *
 * Reset. A new segment names none before it, and has the new base and the hard state. It is synced and then gets its
 * name, which is the moment of the switch. The directory is synced before anybody relies on it. A crash before the
 * rename leaves the old chain and a file without a final name. A crash after it leaves the new segment, and old ones
 * that the chain does not reach.
 */

#define WAL_BLOCK 4096
#define WAL_HEAD_BYTES WAL_BLOCK
#define WAL_BATCH_BYTES 32
#define WAL_RECORD_BYTES 40

/* On disk: numbers are never reused. */
enum wal_kind {
	WAL_NOTHING = 0,
	WAL_BATCH = 1,
	WAL_HARD = 2,
	WAL_ENTRY = 3,
};

#define WAL_BEGINS_BYTES 40

/* The content of the file `begins`. */
struct wal_begins {
	uint64_t cluster, incarnation;
	uint64_t number; /* of the first segment that was kept */
};

/* The end of the previous segment. Everything before `end` was durable, and `chain` is the CRC from which the next
 * record continues. */
struct wal_end {
	uint64_t number; /* 0: there is no segment before */
	uint64_t end;
	uint32_t chain;
};

struct wal_head {
	uint64_t number; /* from 1 */
	uint64_t cluster, incarnation;
	struct wal_end before;
	struct raft_pos base; /* the log's last entry when this segment began */
	uint64_t base_time_ms; /* and its log time */
	struct raft_hard hard; /* as it was then */
	bool recycled; /* its file was an earlier segment */
};

struct wal_batch {
	uint64_t offset, mark;
	uint32_t size; /* of the records, without the batch head */
	uint32_t chain;
};

/* A record that was read. `data` is borrowed from the buffer that was read into. */
struct wal_record {
	enum wal_kind kind;
	struct wal_batch batch; /* WAL_BATCH */
	struct raft_hard hard; /* WAL_HARD */
	struct raft_pos pos; /* WAL_ENTRY, also the fields below */
	uint64_t time_ms;
	enum entry_type type;
	struct bytes data;
};

/* Writes the head (WAL_HEAD_BYTES) and returns the seed of the segment. */
uint32_t wal_put_head(uint8_t *at, const struct wal_head *h);
/* Reads a head. Returns NULL, or what is wrong with it. *e is then ERR_VERSION if it is valid but of an unknown
 * version, else ERR_DAMAGED. */
const char *wal_get_head(const uint8_t *at, struct wal_head *out, uint32_t *seed, enum err *e);

/* Writes WAL_BEGINS_BYTES. */
void wal_put_begins(uint8_t *at, const struct wal_begins *b);
/* Returns errors as wal_get_head() does. */
const char *wal_get_begins(struct bytes file, struct wal_begins *out, enum err *e);

/* These functions write a batch head or record, and return the CRC from which the next record continues. */
uint32_t wal_put_batch(uint8_t *at, uint32_t seed, const struct wal_batch *b);
uint32_t wal_put_hard(uint8_t *at, uint32_t chain, struct raft_hard hard);
uint32_t wal_put_entry(uint8_t *at, uint32_t chain, const struct entry *e);
/* The size of an entry's record; never more than UINT32_MAX (asserted). */
size_t wal_entry_bytes(const struct entry *e);

/* Reads the WAL_BATCH_BYTES at `at`. False if they are not a batch head that was written for this segment and
 * `offset`. */
bool wal_get_batch(const uint8_t *at, uint32_t seed, uint64_t offset, struct wal_batch *out, uint32_t *crc);
/* The size of the record whose first WAL_RECORD_BYTES are at `at`. It is what the record says, not validated yet. */
uint64_t wal_record_claims(const uint8_t *at);
/* Reads the record of `size` bytes at `at`. False if it is damaged or does not continue `chain`. *crc is the CRC from
 * which the next record continues. The caller must check that it knows the kind and type. */
bool wal_get_record(const uint8_t *at, size_t size, uint32_t chain, struct wal_record *out, uint32_t *crc);

/* The next multiple of `step`, a power of two. */
uint64_t wal_round_up(uint64_t n, uint64_t step);

#endif
