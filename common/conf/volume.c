#include "common/conf/volume.h"

#include <sys/param.h>

#define MIB ((uint64_t)1024 * 1024)

/* The parts of a volume. Those of a large one are the defaults of option.def. */
enum { SEGMENT_SHARE = 64, BUDGET_SHARE = 16, MEMORY_SHARE = 16, IMAGE_SHARE = 4, WINDOW_SHARE = 4 };

static uint64_t share_of_volume(uint64_t bytes, unsigned share)
{
	return MAX((bytes == 0 ? VOLUME_LARGE_BYTES : bytes) / share / MIB, 1) * MIB;
}

/* Writes are slowed only beyond this. While a checkpoint is late, each of them also leaves a value that cannot be removed yet, so a
 * quarter would fill a small volume. The share falls with the size, down to that of the budget. */
static uint64_t image_budget_of_volume(uint64_t bytes)
{
	const uint64_t quarter = share_of_volume(bytes, IMAGE_SHARE);

	return MAX(quarter / MIB * quarter / (VOLUME_LARGE_BYTES / IMAGE_SHARE) * MIB,
	    share_of_volume(bytes, BUDGET_SHARE));
}

struct volume_defaults volume_defaults(struct volume v)
{
	/* A power of two, because some filesystems report another size at each start, and only files of the same size are recycled. */
	uint64_t segment = MIB;

	while (2 * segment <= share_of_volume(v.bytes, SEGMENT_SHARE))
		segment *= 2;
	return (struct volume_defaults){
		.segment = segment,
		/* The window gives way when space is short, but the log does not. */
		.budget = MIN(share_of_volume(v.largest_bytes, BUDGET_SHARE), share_of_volume(v.bytes, 2)),
		.image_budget = image_budget_of_volume(v.bytes),
		.window_memory = share_of_volume(v.largest_bytes, MEMORY_SHARE),
		.window_disk_least = share_of_volume(v.largest_bytes, WINDOW_SHARE),
	};
}
