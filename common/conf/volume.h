#ifndef COMMON_CONF_VOLUME_H
#define COMMON_CONF_VOLUME_H

#include <stdint.h>

/* The defaults that follow the size of the data directory's filesystem, its *volume* (docs/decisions/0009). */

/* From this size on they are those of option.def. */
#define VOLUME_LARGE_BYTES ((uint64_t)4 << 30)
/* In a data directory that has only been on small volumes: the size of the largest, in decimal. */
#define VOLUME_NOTE "volume"

/* Both are at most VOLUME_LARGE_BYTES. 0 stands for that too. */
struct volume {
	uint64_t bytes;
	uint64_t
	    largest_bytes; /* of all that the directory has been on; the window and the budget follow this one */
};

struct volume_defaults {
	uint64_t segment, budget, image_budget, window_memory;
	uint64_t window_disk_least; /* what `[window] disk = 0` stands for at least, if that much is spare */
};

struct volume_defaults volume_defaults(struct volume v);

#endif
