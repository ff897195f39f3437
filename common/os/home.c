#include "common/os/home.h"

#include <pwd.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/mem.h"

char *home_expand(const char *path)
{
	const char *rest = path + strcspn(path, "/"), *home = getenv("HOME");
	const struct passwd *user;
	char *name;

	if (path[0] != '~')
		return xstrdup(path);
	if (rest == path + 1 && home != NULL && home[0] == '/')
		return xasprintf("%s%s", home, rest);
	name = bytes_dup_text(bytes_of(path + 1, (size_t)(rest - path - 1)));
	user = name[0] == '\0' ? getpwuid(geteuid()) : getpwnam(name);
	free(name);
	return user != NULL ? xasprintf("%s%s", user->pw_dir, rest) : NULL;
}
