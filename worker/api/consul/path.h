#ifndef WORKER_API_CONSUL_PATH_H
#define WORKER_API_CONSUL_PATH_H

#include "worker/api/operation.h"

/* Refuses a path with a character that is not printable. Redirects one that has "//", "." or ".." to its clean form, which scripts
 * rely on that join a prefix and a key with a slash too many. Uses op->after, and leaves it empty. */
enum err consul_check_path(const struct request *q, struct operation *op);
/* Redirects the request to this path, which is not encoded yet. */
enum err consul_redirect(const struct request *q, struct operation *op, struct bytes path);

#endif
