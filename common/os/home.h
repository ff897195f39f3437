#ifndef COMMON_OS_HOME_H
#define COMMON_OS_HOME_H

/* Replaces ~ or ~USER at the beginning of a path by the home directory, as a shell does. Other paths are copied. The
 * caller frees the result. NULL if there is no such user. */
char *home_expand(const char *path);

#endif
