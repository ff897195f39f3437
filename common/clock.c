#include <assert.h>
#include <time.h>

#include "common/clock.h"

struct instant clock_now(void)
{
	struct timespec ts;
	int failed = clock_gettime(CLOCK_BOOTTIME, &ts);

	assert(!failed);
	return (struct instant){ (int64_t)ts.tv_sec * 1000000000 + ts.tv_nsec };
}

uint64_t clock_wall_ms(void)
{
	struct timespec ts;
	int failed = clock_gettime(CLOCK_REALTIME, &ts);

	assert(!failed);
	return (uint64_t)ts.tv_sec * 1000 + (uint64_t)ts.tv_nsec / 1000000;
}

uint32_t instant_seconds_until(struct instant t, struct instant now)
{
	return instant_passed(t, now) ? 0 : (uint32_t)((t.ns - now.ns - 1) / span_ms(1000).ns + 1);
}
