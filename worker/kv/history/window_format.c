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

uint64_t window_timed_after(uint64_t timed_from, uint64_t last_wall_ms, const struct window_revision *next)
{
	if (next->wall_ms == 0)
		return next->number + 1;
	return next->wall_ms < last_wall_ms ? next->number : timed_from;
}
