#ifndef WORKER_BACKUP_SHIPPER_RESERVE_H
#define WORKER_BACKUP_SHIPPER_RESERVE_H

#include "worker/backup/shipper_state.h"

/*
 * While another node ships, this one reads the heartbeat through its own target, and compares it with what that node claims to have
 * written (docs/decisions/0100). So a node whose mount or endpoint leads elsewhere shows, whichever of the two it is. The read uses the
 * lane of the bases, so one that hangs delays no delta if this node has to step in.
 */

/* Call it with each duty that gives no turn. */
void shipper_look_if_due(struct shipper *s);
void shipper_take_look(struct shipper *s, const struct shipment_end *end);
/* For a shipper that gets the turn. */
void shipper_leave_reserve(struct shipper *s);

#endif
