#ifndef COMMON_IPC_ROLES_H
#define COMMON_IPC_ROLES_H

#include "common/ipc/ipc.h"
#include "common/report/metric.h"

/* What tells the kinds of workers apart. */
static const struct ipc_role_facts {
	const char *name;
	/* Its secrets, as for conf_encode(). HTTP workers parse the input of strangers, so they never get the keys of the peer port. */
	const char *files;
	enum metric_worker worker;
	enum metric_process process;
} ipc_roles[] = {
	[IPC_CONSENSUS] = { "consensus", "!backup", METRIC_CONSENSUS, PROCESS_CONSENSUS },
	[IPC_HTTP] = { "http", "http", METRIC_HTTP, PROCESS_HTTP },
	[IPC_BACKUP] = { "backup", "backup", METRIC_BACKUP, PROCESS_BACKUP },
	[IPC_STANDBY] = { "standby", "backup", METRIC_BACKUP, PROCESS_BACKUP },
};

#endif
