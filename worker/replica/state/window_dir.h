#ifndef WORKER_REPLICA_STATE_WINDOW_DIR_H
#define WORKER_REPLICA_STATE_WINDOW_DIR_H

#include "common/os/disk.h"

/* DATA/window, which window_files.h and segment_files.h share. Any thread may call these. */
#define WINDOW_DIR "window"

/* Creates the directory durably, unless it exists. Uses no space that is reserved for a full disk. */
enum err window_dir_make(struct disk *disk);
/* Does this error of opening or reading a file mean that its bytes are lost? Others may pass, so they are no reason to drop it. */
bool window_dir_is_damage(enum err e);

#endif
