#include "worker/replica/state/window_dir.h"

enum err window_dir_make(struct disk *disk)
{
	enum err e = disk->ops->make_dir(disk, WINDOW_DIR);

	return e != ERR_OK ? e : disk_sync_dir(disk, "");
}

bool window_dir_is_damage(enum err e)
{
	return e == ERR_NOT_FOUND || e == ERR_IO || e == ERR_DAMAGED || e == ERR_TOO_LARGE;
}
