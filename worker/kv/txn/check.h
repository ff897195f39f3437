#ifndef WORKER_KV_TXN_CHECK_H
#define WORKER_KV_TXN_CHECK_H

#include "worker/kv/kv.h"

/* kv_txn_check() without the limit for the whole operation. That limit decides which operations may enter the log. An
 * entry that is in the log must mean the same on every node, whatever the node's version would accept today. */
enum err check_rules(struct bytes txn, bool writes, unsigned level);

#endif
