#ifndef WORKER_BACKUP_SHIPPER_INSPECTION_H
#define WORKER_BACKUP_SHIPPER_INSPECTION_H

#include "worker/backup/shipper_state.h"

/*
 * Finds where this cluster's files end, and what the target has lost. A shipper that is placed looks at its own timeline only. Any other
 * goes through the cluster's timelines from the newest down, and takes the first whose furthest entry is in the log. So a copy of the
 * disks that ships too does not draw the original away. If none is, it takes one that the log cannot refute, or begins the next.
 * A copy may also have left files between the cluster's own. So the log is asked about each joint of the newest chain too.
 */
void shipper_begin_inspection(struct shipper *s);
/* These begin the next step, if there is one. True: the search has ended, and `chain` has its result. */
bool shipper_take_inspection(struct shipper *s, const struct target_inspection *found);
/* ERR_OK: the log has that entry. ERR_CONFLICT: the cluster never had it. ERR_COMPACTED: nobody can tell. */
bool shipper_take_check(struct shipper *s, enum err verdict);

#endif
