#include "worker/replica/datadir/cluster_notes.h"

#include "common/format/data_dir.h"
#include "worker/replica/datadir/checked_file.h"

enum err lost_writes_note_write(struct disk *d, uint64_t incarnation)
{
	return checked_file_save_pair(d, DATA_LOST_WRITES, incarnation, 0);
}

enum err lost_writes_note_read(struct disk *d, uint64_t incarnation)
{
	uint64_t noted, unused;
	const enum err e = checked_file_read_pair(d, DATA_LOST_WRITES, &noted, &unused);

	return e == ERR_OK && incarnation != 0 && noted != incarnation ? ERR_NOT_FOUND : e;
}

enum err lost_writes_note_remove(struct disk *d)
{
	const enum err e = disk_unlink(d, data_name(DATA_LOST_WRITES));

	return e == ERR_OK ? disk_sync_dir(d, "") : e == ERR_NOT_FOUND ? ERR_OK : e;
}

enum err parent_note_write(struct disk *d, uint64_t cluster, uint64_t parent)
{
	return checked_file_save_pair(d, DATA_PARENT, cluster, parent);
}

uint64_t parent_note_read(struct disk *d, uint64_t cluster)
{
	uint64_t noted, parent;

	return checked_file_read_pair(d, DATA_PARENT, &noted, &parent) == ERR_OK && noted == cluster ? parent
												     : 0;
}
