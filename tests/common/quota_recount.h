#ifndef TESTS_COMMON_QUOTA_RECOUNT_H
#define TESTS_COMMON_QUOTA_RECOUNT_H

#include "worker/kv/kv.h"

/* Does the use of every quota equal a count of the keys in the table, as far as the quota has been counted? */
bool quota_use_is_recounted(struct kv *kv);

#endif
