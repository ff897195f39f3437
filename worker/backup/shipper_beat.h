#ifndef WORKER_BACKUP_SHIPPER_BEAT_H
#define WORKER_BACKUP_SHIPPER_BEAT_H

#include "worker/backup/shipper_state.h"

/*
 * The shipper's heartbeat (chain/heartbeat.h). When one is due, the reports ask for the cluster's present, and a later duty brings it.
 * No lane waits for that, because a survivor without a majority must still ship. The lane of the deltas writes the heartbeat once the
 * target has that present, so a large base does not delay it.
 */
bool shipper_wants_present(const struct shipper *s);
/* Call it with each duty. */
void shipper_take_present(struct shipper *s);
bool shipper_can_beat(const struct shipper *s);
void shipper_begin_beat(struct shipper *s);
/* For a heartbeat whose files the target has listed. */
void shipper_take_beat(struct shipper *s, const struct beat *b);

#endif
