#ifndef COMMON_OS_EMPTIED_H
#define COMMON_OS_EMPTIED_H

/* Logs it and returns true if somebody has taken the files out of a running node's data directory, as mv does on the way to another
 * filesystem. `at` and `path` lead to the directory as for openat(2), and `name` is for the message. Blocks. */
bool emptied_notice(int at, const char *path, const char *name);

#endif
