#ifndef COMMON_IPC_MEMBER_H
#define COMMON_IPC_MEMBER_H

/* A requested change of the cluster's members. */

enum member_kind { MEMBER_ADD, MEMBER_REMOVE };

#define WIRE_TABLE "common/ipc/member.def"
#define WIRE_PREFIX member
#include "common/wire_declare.h"

#endif
