#ifndef COMMON_REPORT_STATUS_H
#define COMMON_REPORT_STATUS_H

#include "common/backup_record.h"

/* The status of a node, which the consensus worker sends to the process that shows it. */

enum node_role { ROLE_UNFORMED, ROLE_FOLLOWER, ROLE_CANDIDATE, ROLE_LEADER, ROLE_LEARNER, ROLE_REMOVED };

/* "leader", "follower" etc. Static memory. */
const char *node_role_name(enum node_role role);

#define WIRE_TABLE "common/report/status.def"
#define WIRE_PREFIX status
#include "common/wire_declare.h"

#endif
