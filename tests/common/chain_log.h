#ifndef TESTS_COMMON_CHAIN_LOG_H
#define TESTS_COMMON_CHAIN_LOG_H

#include "common/format/age_keys.h"
#include "worker/backup/chain/heartbeat.h"
#include "worker/kv/kv.h"
#include "worker/raft/entry.h"

/* A cluster whose log grows as long as a test likes, and whose clocks are as wrong as it likes. It begins at index and revision 1. */
struct chain_log {
	struct inventory inventory;
	struct age_keys recipients;
	uint64_t now_ms; /* the true time */
	int64_t leader_lead_ms, shipper_lead_ms; /* by which their clocks are fast */
	struct kv *kv; /* its window keeps all revisions */

	struct table *table;
	struct kv_changes *changes;
	struct entry *entries; /* by index */
	uint64_t began_ms, term, shipped;
};

/* Borrows the target. */
void chain_log_init(struct chain_log *l, struct target *t, uint64_t now_ms);
void chain_log_fini(struct chain_log *l);

/* Each of these lets the time pass, and then adds an entry. Only the first makes a revision, and only the last has no time of day. */
void chain_log_write(struct chain_log *l, uint64_t after_ms);
void chain_log_write_nothing(struct chain_log *l, uint64_t after_ms);
void chain_log_elect(struct chain_log *l, uint64_t after_ms);

/* The present, as the shipper would name it. */
struct backup_point chain_log_point(const struct chain_log *l);
struct chain_file chain_log_ship_base(struct chain_log *l);
/* Ships the entries after `shipped`, and moves that. */
struct chain_file chain_log_ship_delta(struct chain_log *l);
void chain_log_beat(struct chain_log *l);

#endif
