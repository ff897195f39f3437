#ifndef COMMON_OS_ONE_PROGRAM_H
#define COMMON_OS_ONE_PROGRAM_H

/* A release has all programs in one file, and release/main.c defines this function. In the separate programs its address is NULL.
 * Returns the path of that file, which the caller frees. */
char *one_program_path(void) __attribute__((weak));

#endif
