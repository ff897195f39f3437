#ifndef TESTS_SIM_PLAN_H
#define TESTS_SIM_PLAN_H

#include "common/buf.h"
#include "tests/sim/dice.h"

/*
 * What a seed draws before its universe begins: its size, its speeds, its clients and its faults.
 *
 * Some ranges of seeds have a theme, which a share of the other seeds has too:
 *
 *	 9000 to  9999	a continuous backup (shippers.h)
 *	20000 to 29999	a takeover from etcd (swap.h)
 *	30000 to 39999	disasters (disaster.h)
 *	40000 to 49999	logins and their revocation (users.h)
 *	50000 to 59999	priorities (priorities.h)
 *	60000 to 69999	mostly nodes that join (joins.h)
 *	70000 to 79999	mostly [access] first_admin (strangers.h)
 *	80000 to 89999	wiped founders (founders.h)
 *	90000 to 99999	repairs (stand_ins.h)
 */

enum fault {
#define FAULT(NAME, text, nodes, in_million) FAULT_##NAME,
#include "tests/sim/fault.def"
#undef FAULT
	FAULTS
};

/* "frames lost"; static memory. */
const char *fault_text(enum fault f);

/* As the command line calls it, "isolate_leader"; static memory. */
const char *fault_name(enum fault f);
/* False when there is none of this name. */
bool fault_find(const char *name, enum fault *out);

#define NODES_MAX 7
/* The ten thousand seeds from this one on are disasters (disaster.h). */
#define DISASTER_SEED 30000
/* So are all from this one on, for searches with fresh seeds. */
#define FRESH_DISASTERS_SEED (UINT64_C(1) << 60)
#define PLAN_LENGTH span_ms(60000) /* unless another is asked for */
/* After healing every kind of request is answered by every node, and all states are equal, within this. */
#define PLAN_RECOVERY span_ms(15000)

/* How a node keeps its values. */
struct layout {
	struct instant from; /* a life that begins earlier has no value files; may be INSTANT_NEVER */
	size_t value_bytes_least, collector_bytes, rebuild_bytes;
	uint64_t slice_work; /* of a read */
	size_t placeholders_from; /* in its result */
	uint32_t file_bytes;
	uint64_t window_disk;
	uint64_t misses; /* of the page cache, in a million reads */
	bool large; /* its states say that they are too large to get value files without a rebuild */
};

struct plan {
	uint64_t seed;
	struct span length; /* the time with faults; healing comes after it */
	uint64_t without; /* what plan_drop() switched off */
	bool together; /* all nodes start at one moment */
	bool idle; /* there are only the nodes */
	struct span timer_grain; /* their timers ring only at multiples of it; 0: at once */
	bool restored; /* the first node begins with a backup */
	bool swapped; /* or rather all members take over from an etcd that has it (swap.h) */
	bool ships; /* the nodes have a continuous backup */
	bool is_disaster; /* all its faults are aimed at that (disaster.h) */
	int founding; /* enum founding_way (founders.h) */
	bool has_first_admins; /* it is founded with access control (strangers.h) */
	bool installed; /* the members come in etcd's way (installer.h) */
	unsigned old_level; /* the feature level that the programs know before an upgrade */
	int nodes;
	int members; /* of the list, the first ones; the others have to be added */
	bool faults[FAULTS];
	struct span quiet_least, quiet_most; /* between two faults */

	/* the replicas' options */
	struct span election, heartbeat, request;
	struct span priority_delay; /* 0: all have the default priority */
	unsigned priorities[NODES_MAX];
	struct span access_grace; /* 0: nobody uses access control */
	uint64_t segment_bytes, log_budget, image_budget, cache_bytes, request_bytes_max, hash_every;
	uint32_t requests_max;
	size_t message_bytes, window_bytes, uncommitted_bytes;
	size_t lane_bytes;
	struct span write_behind, prompt;
	/* Every start finds a state without record numbers, unless it has value files, and copies so much at a time; 0: none does. */
	size_t rebuild_bytes;
	struct span scrub; /* 0: the nodes do not scrub */
	size_t scrub_bytes;
	size_t listed_changes; /* of the first node, and one more for each next; 0: the default for all */
	bool decays; /* a state that goes wrong keeps the right hash, so only a scrub finds it */
	uint64_t result_bytes, taken_per_second; /* taken: of results, by the clients of a node; 0: at once */
	int drift_ppm[NODES_MAX];
	struct span window_age[NODES_MAX];
	uint64_t window_memory[NODES_MAX];
	struct layout layouts[NODES_MAX];
	/* In place of the most keys of a delete, below and from FEATURE_LEVEL_LARGE_DELETES; 0: the real limits. */
	uint32_t small_delete_keys, large_delete_keys;

	/* network */
	struct span latency_least, latency_most, delay_most, overtake_most, lag_most;
	uint64_t lose, duplicate, reorder, delay; /* in a million frames */
	bool in_order; /* frames behave as TCP's do: no overtaking, loss only with the connection */
	struct span turn; /* what a turn of a node's loop takes; 0: each input is one */

	/* disks */
	uint64_t amplification; /* of the cost of some entries (scarcity.h); 0: none */
	struct span disk_least, disk_most, disk_slow_most;
	uint64_t sweep_from; /* the first disk call to die at in turn */

	/* clients */
	int clients, tenants;
	bool large_leases;
	bool etcd; /* there are clients of etcd's API */
	struct span think_most;
	uint64_t tokens, registers, reads, conditions, deletes, limits, cancels; /* in a million */
	uint64_t txns, compactions; /* in a million operations, and in a million writing steps of those */
	uint64_t hasty; /* who was acknowledged a write reads it at once, somewhere */
	int register_keys;
	size_t value_most;
	/* Keys that are written once get small values, so most of a value file becomes garbage. */
	bool small_uniques;
	bool impatient; /* some give up before the node does */
};

bool plan_is_disaster(uint64_t seed);
void plan_draw(struct plan *p, uint64_t seed, struct span length);
/* Turns it into the short plan for the cluster that is restored afterwards, or that takes over from etcd. */
void plan_restore(struct plan *p);
/* Turns it into the plan for the time after the faults. */
void plan_heal(struct plan *p);
/* May a leader have only one entry on its way to a follower? */
bool plan_is_narrow(const struct plan *p);
/* Switches the faults off whose bits are set. */
void plan_drop(struct plan *p, uint64_t without);
/* The command that repeats it. */
void plan_command(const struct plan *p, struct buf *out);
/* One line: the size and the faults that are on. */
void plan_tell(const struct plan *p, struct buf *out);

#endif
