#ifndef WORKER_API_NATIVE_QUOTA_ERROR_H
#define WORKER_API_NATIVE_QUOTA_ERROR_H

#include <jansson.h>

#include "worker/api/dialect.h"

/* Returns the member "quota" of an error with ERR_QUOTA. The caller owns it. NULL: the answer has no reason. */
json_t *native_quota_refusal(const struct answer *a);

#endif
