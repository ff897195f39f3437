#ifndef WORKER_HTTP_WORKER_AUDIT_AUDIT_QUEUE_H
#define WORKER_HTTP_WORKER_AUDIT_AUDIT_QUEUE_H

#include "worker/worker.h"

/* The lines of the audit log on their way to the file. A lane writes them, so no function here blocks. Lines that cannot be
 * written wait and are tried again. If too many wait, new ones are lost and counted. */
struct audit_queue;

/* How many bytes may wait before a line is lost. Refusals get less, so that strangers cannot crowd out changes. */
#define AUDIT_ROOM_CHANGE ((size_t)8 * 1024 * 1024)
#define AUDIT_ROOM_REFUSAL ((size_t)1024 * 1024)
#define AUDIT_ROOM_RESERVED SIZE_MAX /* for a change that began while the queue kept up */

/* The queue lives as long as the process. */
struct audit_queue *audit_queue_new(struct worker *w);
/* Adds a line with the time, the node, and these JSON members, each of which begins with a comma. */
void audit_queue_add(struct audit_queue *q, struct bytes members, size_t room);
/* False while the file fails or hangs, or there is no room for a change. */
bool audit_queue_keeps_up(const struct audit_queue *q);
void audit_queue_reopen(struct audit_queue *q);
/* Ends the process when all lines are written, or after half a second. */
void audit_queue_exit(struct audit_queue *q);

#endif
