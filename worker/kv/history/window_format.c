#include "worker/kv/history/window_format.h"

#define WIRE_TABLE "worker/kv/history/window.def"
#define WIRE_PREFIX window
#include "common/wire_define.h"

struct window_change window_first_change(struct bytes changes)
{
	struct reader r = reader_of(changes);
	struct window_change c;

	window_change_get(&r, &c);
	return c;
}
