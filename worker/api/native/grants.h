#ifndef WORKER_API_NATIVE_GRANTS_H
#define WORKER_API_NATIVE_GRANTS_H

#include "worker/api/json/json_field.h"

/* Grants in JSON: [{"prefix":"app/","on":"keys","allow":["read","write"]}]. */

/* Appends each as a kv_grant. `array` may be NULL. Uses op->to and op->separator. The state machine checks the
 * limit of a role. Errors: those of json_field.h. */
enum err grants_take(struct operation *op, json_t *array, bool of_role, struct buf *to);
/* Appends the array. Returns false if the grants are malformed. */
bool grants_put_json(struct buf *to, struct bytes grants);

#endif
