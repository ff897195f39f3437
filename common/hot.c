#include "common/hot.h"

#define WIRE_TABLE "common/hot.def"
#define WIRE_PREFIX hot
#include "common/wire_define.h"
