#ifndef WORKER_API_CONSUL_UUID_H
#define WORKER_API_CONSUL_UUID_H

#include "common/buf.h"

/* The id of a session: that of its lease, and 64 bits that follow from it. So a mistyped id names no session. */

/* Appends its 36 characters. */
void consul_put_uuid(struct buf *out, uint64_t lease);
/* Returns the lease; 0 if the text is the id of none. */
uint64_t consul_lease_of_uuid(struct bytes text);
/* If the text has not the form of a UUID, appends Consul's sentence about it and returns true. */
bool consul_put_uuid_mistake(struct buf *out, struct bytes text);
/* Appends Consul's sentence about a session that cannot take a key, because there is no such session. */
void consul_put_session_error(struct buf *out, struct bytes session);

#endif
