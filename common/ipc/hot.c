#include "common/ipc/hot.h"

#define WIRE_TABLE "common/ipc/hot.def"
#define WIRE_PREFIX hot
#include "common/wire_define.h"
