#ifndef WORKER_STORE_STATE_COPY_H
#define WORKER_STORE_STATE_COPY_H

#include "common/err.h"

/*
 * A tool that copies a data directory may put something else in the place of the link DATA/state: a second copy of the state's
 * directory, an empty directory, or a small file. This makes it a link again, and removes only files of which another copy stays.
 * ERR_DAMAGED (logged with the remedy): it is not certain which state was in force, and nothing has changed.
 */
enum err state_copy_mend(const char *data_dir);

#endif
