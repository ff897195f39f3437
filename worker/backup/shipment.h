#ifndef WORKER_BACKUP_SHIPMENT_H
#define WORKER_BACKUP_SHIPMENT_H

#include "worker/backup/shipper.h"
#include "worker/backup/uploader.h"

/* One piece of a shipper's work at a time: a stream of the consensus worker that becomes a file, a check, or a job on the target. */

enum shipment_kind {
	SHIPMENT_NONE,
	SHIPMENT_DELTA,
	SHIPMENT_BASE,
	SHIPMENT_CHECK,
	SHIPMENT_INSPECTION,
	SHIPMENT_PRUNE,
	SHIPMENT_BEAT,
	SHIPMENT_LOOK
};

struct shipment_end {
	enum shipment_kind kind;
	enum err error; /* ERR_IO: of the target; else the consensus worker's */
	const char *why;
	const struct upload_job *job; /* the last one; NULL unless that has ended the shipment */
};

struct shipment {
	/* Set these before shipment_start(): */
	const struct shipper_env *env;
	void (*ended)(void *arg, const struct shipment_end *end);
	void *arg;
	uint64_t id; /* of its last request; rises by 2, so that two shipments never share one */

	enum shipment_kind kind;
	struct backup_history history;
	struct chain_file file; /* its end is known once the first piece has come */
	struct backup_point after; /* where a delta begins */
	bool has_answer;
	struct instant heard; /* from the consensus worker or the lane */
	struct uploader uploader;
};

/* Borrows target and recipients. */
void shipment_start(
    struct shipment *s, const char *name, struct target *t, const struct age_keys *recipients);
bool shipment_is_idle(const struct shipment *s);

/* These need an idle shipment, and end with one call of ended(). A file's time is at least that of its last write. */
void shipment_send_delta(struct shipment *s, struct backup_history h, struct backup_point after);
void shipment_send_base(struct shipment *s, struct backup_history h, uint64_t least_time_ms);
void shipment_check(struct shipment *s, struct backup_point point);
void shipment_inspect(struct shipment *s, struct backup_history h);
void shipment_prune(struct shipment *s, struct backup_history h, uint64_t now_ms, uint64_t retention_ms);
void shipment_beat(struct shipment *s, struct backup_history h, struct beat beat);
/* Reads the heartbeat. */
void shipment_look(struct shipment *s, struct backup_history h);
/* Ends the work without that call. */
void shipment_cancel(struct shipment *s);

/* Ignores the answers to other requests. */
void shipment_on_answer(struct shipment *s, const struct ipc_answer *a);
/* Ends work that has hung for too long. */
void shipment_tick(struct shipment *s);

#endif
