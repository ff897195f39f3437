#ifndef TESTS_COMMON_STANDBY_CASE_H
#define TESTS_COMMON_STANDBY_CASE_H

#include "tests/common/chain_case.h"
#include "worker/standby/standby.h"

#define STANDBY_CASE_WAITS (-1)

/*
 * A standby with an interval of one second, which follows the target of a chain_case by the name of its history. Time passes only when the
 * test says so, and the time of day begins a minute after CHAIN_CASE_TIME_MS. It must not be moved.
 */
struct standby_case {
	struct lane lane;
	struct lane_maker lanes;
	struct lane_work work;
	struct job *job;
	struct chain_case chain;
	struct target *target;
	struct tables *tables;
	struct metrics *metrics;
	struct standby *standby;
	struct backup_history noted;
	struct buf sightings;
	int64_t now_ms, wake_ms;
	uint64_t beats;

	/* The test may set these: */
	int64_t read_ms; /* how long each read takes */
	enum err error; /* of the calls whose name or folder matches `failing`, as by fnmatch() */
	const char *failing;
	enum standby_finding finding;

	/* What the standby has done: */
	unsigned delta_reads, base_reads, probes;
	struct buf shown, told, reply;
	int status; /* of the reply */
};

/* Ships the base of entry 2 and the delta of entry 3. */
void standby_case_init(struct standby_case *c);
void standby_case_fini(struct standby_case *c);
void standby_case_start(struct standby_case *c);
void standby_case_stop(struct standby_case *c);
/* Lets time pass, whether the standby runs or not. */
void standby_case_pass(struct standby_case *c, int64_t ms);
/* Lets time pass until the reply comes, but for `most_ms` at most. Returns its status, or STANDBY_CASE_WAITS. */
int standby_case_await(struct standby_case *c, int64_t most_ms);
int standby_case_promote(struct standby_case *c, bool forces, int64_t most_ms);
uint64_t standby_case_wall_ms(const struct standby_case *c);

/* Writes a heartbeat with a period of ten seconds. */
void standby_case_beat(struct standby_case *c, struct backup_history h, uint64_t index, uint64_t time_ms);
/* Puts a file that has only the name of a base or a delta. */
void standby_case_fake(struct standby_case *c, struct backup_history h, struct chain_file f);
/* Removes the files that match, as by fnmatch(). */
void standby_case_remove(struct standby_case *c, const char *pattern);

#endif
