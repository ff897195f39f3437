#include "worker/replica/datadir/alone_note.h"

#include "worker/replica/datadir/checked_file.h"

enum err alone_note_write(const struct alone_note *n, struct disk *d)
{
	return checked_file_save_pair(d, DATA_ALONE, n->cluster, n->caller);
}

enum err alone_note_forget(struct disk *d)
{
	enum err e = disk_unlink(d, data_name(DATA_ALONE));

	return e == ERR_OK ? disk_sync_dir(d, "") : e;
}

enum err alone_note_read(struct alone_note *out, struct disk *d)
{
	return checked_file_read_pair(d, DATA_ALONE, &out->cluster, &out->caller);
}
