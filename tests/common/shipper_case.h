#ifndef TESTS_COMMON_SHIPPER_CASE_H
#define TESTS_COMMON_SHIPPER_CASE_H

#include "tests/common/chain_case.h"
#include "worker/backup/chain/heartbeat.h"
#include "worker/backup/shipper.h"

#define SHIPPER_CASE_HOUR_MS ((int64_t)3600 * 1000)
#define SHIPPER_CASE_DAY_MS (24 * SHIPPER_CASE_HOUR_MS)

struct shipper_case_lane {
	struct lane lane;
	struct lane_work work;
	struct jobs queued;
	bool hangs;
};

/* A real shipper on the target of a chain_case. The test plays its consensus worker, its lanes and its clocks. It must not be moved. */
struct shipper_case {
	struct lane_maker maker;
	struct chain_case chain;
	struct shipper_options options; /* used from the next start on */
	struct shipper_env env;
	struct shipper *shipper;
	struct metrics metrics;
	struct shipper_case_lane lanes[2]; /* for deltas, and for bases */
	size_t lane_count;
	bool target_fails;
	struct instant now;
	uint64_t wall_ms;
	/* The consensus worker: */
	struct ipc_duty duty; /* `applied` is an index of the chain_case */
	int64_t leader_ahead_ms;
	bool lacks_majority;
	uint64_t log_first;
	struct ipc_shipper report; /* the last one */
	struct ipc_read_log read;
	uint64_t base_id; /* these two wait for their answers; id 0: none */
	bool owes_duty;
};

/* The shipper has the turn, and the log has entry 1. It has not been started. */
void shipper_case_init(struct shipper_case *c);
void shipper_case_fini(struct shipper_case *c);
/* Starts a new shipper in place of any earlier one. The metrics stay. */
void shipper_case_start(struct shipper_case *c);
/* Both clocks go on by this much, with a tick each 500 ms. After a minute, they leap over the rest. */
void shipper_case_pass(struct shipper_case *c, int64_t ms);
/* Applies the next entry at the present time of day, and passes enough time to ship it. */
void shipper_case_write(struct shipper_case *c);

/* These concern the files whose names contain the text. */
size_t shipper_case_count(const struct shipper_case *c, const char *text);
void shipper_case_remove(struct shipper_case *c, const char *text);
void shipper_case_cut(struct shipper_case *c, const char *text);
struct heartbeat shipper_case_heartbeat(struct shipper_case *c, uint32_t timeline);

#endif
