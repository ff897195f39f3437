#ifndef COMMON_OS_FREE_SPACE_H
#define COMMON_OS_FREE_SPACE_H

#include <stdint.h>

/* Returns the space that backups in `directory` leave free, if the node needs `reserve` bytes on the filesystem of `data`. That is
 * less on another filesystem that is small. Blocks. */
uint64_t free_space_beside_backups(const char *directory, const char *data, uint64_t reserve);

#endif
