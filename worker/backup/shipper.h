#ifndef WORKER_BACKUP_SHIPPER_H
#define WORKER_BACKUP_SHIPPER_H

#include "common/format/age_keys.h"
#include "common/ipc/ipc.h"
#include "common/os/lane.h"
#include "common/report/metric.h"
#include "worker/backup/target/target.h"

/*
 * Ships the continuous backup while it is this node's turn (docs/decisions/0080). It stores nothing: it *inspects* the target, *checks*
 * that the files there end on this cluster's log, and goes on from there. Deltas and bases have a lane each, so a large base
 * delays no delta. Like a replica, it reaches the outside only through what it is given, and the simulator runs it too.
 */
struct shipper;

#define SHIPPER_DRAIN_MS 6000 /* by default, the supervisor waits for 7 s */

struct shipper_env {
	struct target *delta_target, *base_target; /* two handles of one target; borrowed */
	struct lane_maker *lanes;
	struct metrics *metrics;
	/* These send a message to the consensus worker, and must not call the shipper. */
	void (*report)(void *arg, const struct ipc_shipper *m);
	void (*read_log)(void *arg, const struct ipc_read_log *m);
	void (*request)(void *arg, const struct ipc_request *m);
	void (*credit)(void *arg, const struct ipc_credit *m);
	void (*cancel)(void *arg, const struct ipc_cancel *m);
	struct instant (*clock)(void *arg);
	uint64_t (*wall_clock)(void *arg);
	void *arg;
};

struct shipper_options {
	struct age_keys recipients;
	struct span interval, retention;
	uint64_t chain_weight; /* lighter deltas are never worth a new base (upkeep_weigh()) */
	struct span heartbeat; /* 0: it writes none */
	uint32_t target; /* a checksum of its URL, by which nodes tell whether they speak of the same one */
};

struct shipper *shipper_new(const struct shipper_options *o, const struct shipper_env *env);
/* Its lanes must be idle. */
void shipper_free(struct shipper *s);

/* Call it while the consensus worker is there. Returns when to call it again. */
struct instant shipper_tick(struct shipper *s);
void shipper_on_duty(struct shipper *s, const struct ipc_duty *m);
void shipper_on_answer(struct shipper *s, const struct ipc_answer *a);
/* The consensus worker has gone. Cancels all work. */
void shipper_stand_down(struct shipper *s);
/* The target or its credentials may have been mended: it ends its pauses, and inspects the target again. */
void shipper_refresh(struct shipper *s);
/* Before a stop: whoever's turn it is, it ships what this node has committed and the target lacks. It gives up at a failure, when the target
 * hangs, and after SHIPPER_DRAIN_MS. The consensus worker then warns (replica_stop_shipping()). */
void shipper_drain(struct shipper *s);
bool shipper_is_drained(const struct shipper *s);

#endif
