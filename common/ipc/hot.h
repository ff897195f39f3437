#ifndef COMMON_IPC_HOT_H
#define COMMON_IPC_HOT_H

/* The keys and clients that cost most. HTTP workers report costs, and the consensus worker adds them up. */

enum hot_kind { HOT_ADDRESS, HOT_KEY, HOT_PREFIX, HOT_FROM, HOT_LOCK, HOT_KINDS };

/* What is measured. Each includes those before it. */
enum hot_scope {
	HOT_NOTHING,
	HOT_CLIENTS, /* GET /v1/clients: a client is a flow (common/net/flow.h) */
	HOT_CLIENTS_AND_KEYS, /* GET /v1/hot: a client is a pair of address and principal */
};

#define HOT_NAME_BYTES_MAX 256 /* longer keys are cut */

#define WIRE_TABLE "common/ipc/hot.def"
#define WIRE_PREFIX hot
#include "common/wire_declare.h"

#endif
