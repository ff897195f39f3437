#ifndef LAUNCHER_HOLDFASTD_H
#define LAUNCHER_HOLDFASTD_H

#include "launcher/settings.h"

/* Finds and runs the program holdfastd. */

/* The directories that the flags name, for holdfastd. They are never freed. */
struct member_paths {
	char *data, *node;
	char *wal; /* NULL without --wal-dir */
};
struct member_paths holdfastd_paths(const struct settings *s);

/* Returns the program's path, and the options that every call needs. */
struct arguments holdfastd_begin(const struct member_paths *paths);
/* Appends the options that make it take etcd's directory over. */
void holdfastd_add_takeover(const struct settings *s, const struct member_paths *paths, struct arguments *a);

/* The process keeps this command line, because installers find etcd by it. The arguments travel in variables. */
void holdfastd_become(const struct arguments *a, char *const *command_line) __attribute__((noreturn));
/* Runs it with further flags, which end with NULL. Only its log is kept. Returns whether it has succeeded. */
bool holdfastd_run(struct arguments *a, const char *const *flags);

#endif
