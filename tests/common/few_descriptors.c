#include "tests/common/few_descriptors.h"

#include "worker/replica/state/window_dir.h"

static enum err open_unless_of_window(
    struct disk *disk, const char *path, enum disk_open how, struct disk_file **out)
{
	struct few_descriptors *f = (struct few_descriptors *)disk->ops;

	if (!bytes_begins(bytes_text(path), bytes_text(WINDOW_DIR "/")))
		return f->real->open(disk, path, how, out);
	return ERR_NO_RESOURCES;
}

void few_descriptors_begin(struct few_descriptors *f, struct disk *disk)
{
	if (f->disk != NULL)
		return;
	f->disk = disk;
	f->real = disk->ops;
	f->ops = *disk->ops;
	f->ops.open = open_unless_of_window;
	disk->ops = &f->ops;
}

void few_descriptors_end(struct few_descriptors *f)
{
	if (f->disk != NULL)
		f->disk->ops = f->real;
	f->disk = NULL;
}
