#ifndef COMMON_OS_BALLAST_H
#define COMMON_OS_BALLAST_H

#include "common/os/disk.h"

/*
 * Reserved space on a filesystem that other programs also fill. DATA/ballast is a file without data that only
 * occupies space. If a write finds no space, a part of the ballast is released, and the write is repeated. So work in
 * progress can be completed even on a full filesystem. When there is enough free space again, the ballast is
 * restored. Another program may take released space first, so the ballast must be larger than the work that may be in
 * progress.
 *
 * Any thread may write to the disk, but only one at a time may call the functions below.
 */
struct ballast;

struct ballast_space {
	uint64_t free; /* on the filesystem, not counting the ballast */
	uint64_t held; /* the ballast's present size */
};

/* Finds an existing ballast without creating one, and registers itself as the disk's relief. Returns the disk's
 * errors. */
enum err ballast_open(struct ballast **out, struct disk *d, uint64_t bytes);
/* Accepts NULL. The file stays. */
void ballast_close(struct ballast *b);

/* Returns the size of a disk's ballast, open or not; 0 if there is none. Blocks. */
uint64_t ballast_held(struct disk *d);

/* Checks the free space. Restores the ballast if at least `spare` bytes stay free afterwards. Blocks. */
enum err ballast_look(struct ballast *b, uint64_t spare, struct ballast_space *out);

/* Decides what a write does when the ballast is used up, too: wait for space (patient), or fail. When this is changed
 * to fail, waiting threads continue within a moment. */
void ballast_set_patient(struct ballast *b, bool patient);

#endif
