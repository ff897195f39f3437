#ifndef WORKER_STORE_DIR_H
#define WORKER_STORE_DIR_H

#include <stddef.h>
#include <stdint.h>

#include "common/err.h"

/* Makes the names in a directory durable. Errors are logged. */
enum err dir_sync(const char *dir);
/* Calls `visit` for each name in a directory, until that returns an error. Its own errors are logged. */
enum err dir_visit(const char *path, enum err (*visit)(void *arg, const char *name), void *arg);
/* Reads a part of a state's file, or less at its end. Errors are logged. ERR_DAMAGED: the device cannot read it. */
enum err dir_read(const char *home, const char *name, uint64_t offset, void *to, size_t size);
/* Logs what could not be done to a file or directory, with the reason from errno, and returns that error. */
enum err dir_fail(const char *doing, const char *path);

#endif
