#ifndef WORKER_API_NATIVE_CHANGE_QUERY_H
#define WORKER_API_NATIVE_CHANGE_QUERY_H

#include "worker/api/operation.h"

/* The parameters that watches and lists of changes share. */

/* Parses the id of a change: REVISION, or REVISION.PART for a place within one. Without a part, *part is 0. */
bool change_query_parse_id(struct bytes id, uint64_t *revision, uint32_t *part);
/* Sets *flags to WATCH_PUTS, WATCH_DELETES or both, as the parameter `only` says. Error: ERR_BAD_REQUEST. */
enum err change_query_parse_only(struct operation *op, uint8_t *flags);

#endif
