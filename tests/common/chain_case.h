#ifndef TESTS_COMMON_CHAIN_CASE_H
#define TESTS_COMMON_CHAIN_CASE_H

#include "tests/common/mem_target.h"
#include "worker/backup/chain/restore_plan.h"
#include "worker/raft/entry.h"

#define CHAIN_CASE_ENTRIES 12
#define CHAIN_CASE_TIME_MS UINT64_C(1800000000000)

/* A log, and a target in memory to which a test ships parts of it. Entry n > 1 makes revision n at CHAIN_CASE_TIME_MS + n seconds.
 * It must not be moved. */
struct chain_case {
	struct entry entries[CHAIN_CASE_ENTRIES + 1]; /* by index */
	struct backup_point points[CHAIN_CASE_ENTRIES + 1];
	struct kv_hash hashes[CHAIN_CASE_ENTRIES + 1];
	struct buf images[CHAIN_CASE_ENTRIES + 1];
	struct mem_files files;
	struct playback playback; /* has the target, and an identity */
	struct age_keys recipient; /* of that identity */
};

void chain_case_init(struct chain_case *c);
void chain_case_fini(struct chain_case *c);
/* Compresses the content, and encrypts it if the file says so. */
void chain_case_write(struct chain_case *c, const struct chain_file *f, struct bytes content);
void chain_case_ship_base(struct chain_case *c, uint64_t index);
/* Appends the content of a delta. */
void chain_case_put_delta(const struct chain_case *c, uint64_t after, uint64_t last, struct buf *to);
void chain_case_ship_delta(struct chain_case *c, uint64_t after, uint64_t last);
enum err chain_case_restore(struct chain_case *c, struct backup_goal goal, struct kv_meta *out);

#endif
