#include "common/ipc/member.h"

#define WIRE_TABLE "common/ipc/member.def"
#define WIRE_PREFIX member
#include "common/wire_define.h"
