#ifndef TESTS_COMMON_AWS_VARIABLES_H
#define TESTS_COMMON_AWS_VARIABLES_H

#include <stdlib.h>
#include <string.h>

extern char **environ;

/* Removes all variables that a profile for S3 may depend on. The others stay, because the runner speaks to cmocka by them. */
static inline void aws_variables_remove(void)
{
	for (size_t i = 0; environ[i] != NULL;) {
		char *name = strndup(environ[i], strcspn(environ[i], "="));

		if (strncmp(name, "AWS_", 4) == 0 || strncmp(name, "S3_", 3) == 0)
			unsetenv(name);
		else
			i++;
		free(name);
	}
}

#endif
