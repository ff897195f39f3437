#ifndef WORKER_BACKUP_CHAIN_GAP_H
#define WORKER_BACKUP_CHAIN_GAP_H

#include "worker/backup/chain/heartbeat.h"

/* What a history lacks, in words for people. Those of an error stand in the target's `why`. */

/* Explains what is missing after the end of a chain. `next` is the first base behind it, or NULL. Returns ERR_DAMAGED
 * if a delta is cut, and else ERR_NOT_FOUND. */
enum err restore_explain_gap(const struct inventory *v, const struct chain *c, const struct chain_file *next);
/* Returns the first base beyond this index, or NULL. */
const struct chain_file *restore_next_base(const struct chain_files *bases, uint64_t index);
/* Explains that a goal lies before the first of these bases. Returns ERR_NOT_FOUND. */
enum err gap_explain_beginning(const struct inventory *v, const struct chain_files *bases);
/* ERR_NOT_FOUND: the heartbeat tells of entries after the newest point. It must have been read before the files were listed. */
enum err gap_check_heartbeat(
    const struct inventory *v, const struct heartbeat *h, struct backup_point newest);
/* True: a delete marker hides a file that ends after this index. It then appends a sentence that says so. It leaves `why` as it is. */
bool gap_find_deleted(const struct inventory *v, uint64_t index, struct buf *text);
/* As heartbeat_read(), but `why` says what a failure means for whoever goes on without it. */
enum err gap_read_heartbeat(const struct inventory *v, struct heartbeat *out);

#endif
