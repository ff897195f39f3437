#ifndef WORKER_BACKUP_SHIPPER_RESULTS_H
#define WORKER_BACKUP_SHIPPER_RESULTS_H

#include "worker/backup/shipper_state.h"

/* Draws the conclusions from a shipment that has ended: for the stages, the chain, the log and the metrics. */
void shipper_take_result(struct shipper *s, const struct shipment_end *end);
/* Has the last shipment of that kind failed, and is one still needed? */
bool shipper_has_trouble(const struct shipper *s, enum shipment_kind kind);
/* For a shipper that has lost the turn. It goes on trying only a target that it could not list. */
void shipper_drop_troubles(struct shipper *s);
/* The lane of the deltas has made no progress for long. Its shipment goes on. */
void shipper_take_stall(struct shipper *s);

#endif
