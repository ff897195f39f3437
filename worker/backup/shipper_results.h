#ifndef WORKER_BACKUP_SHIPPER_RESULTS_H
#define WORKER_BACKUP_SHIPPER_RESULTS_H

#include "worker/backup/shipper_state.h"

/* Draws the conclusions from a shipment that has ended: for the stages, the chain, the log and the metrics. */
void shipper_take_result(struct shipper *s, const struct shipment_end *end);

#endif
