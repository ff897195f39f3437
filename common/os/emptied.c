#include "common/os/emptied.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "common/format/data_dir.h"
#include "common/mem.h"
#include "common/report/log.h"

static bool lacks_file(int at, const char *directory, const char *name)
{
	char *path = xasprintf("%s/%s", directory, name);
	struct stat st;
	const bool lacks = fstatat(at, path, &st, 0) == -1 && errno == ENOENT;

	free(path);
	return lacks;
}

bool emptied_notice(int at, const char *path, const char *name)
{
	/* Even a new node has its lock. But people delete lock files, and a repair sets the identity aside. */
	for (const struct data_file *f = data_files; f < data_files + DATA_ROWS; f++)
		if ((f->proof & (PROVES_LOCK | PROVES_IDENTITY | PROVES_REPAIR)) != 0 &&
		    !lacks_file(at, path, f->name))
			return false;
	log_errorx("the files in %s were deleted or moved away, so the node is stopping; a copy may lack the "
		   "latest writes. Stop a node before you move its data",
	    name);
	return true;
}
