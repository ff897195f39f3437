#include "worker/replica/datadir/alone_note.h"

#include "common/wire.h"
#include "worker/replica/datadir/checked_file.h"

#define ALONE_NOTE_BYTES_MAX 4096

enum err alone_note_write(const struct alone_note *n, struct disk *d)
{
	struct buf record = { 0 };

	wire_put_u64(&record, n->cluster);
	wire_put_u64(&record, n->caller);
	return checked_file_save(d, ALONE_NOTE, &record);
}

enum err alone_note_forget(struct disk *d)
{
	enum err e = disk_unlink(d, ALONE_NOTE);

	return e == ERR_OK ? disk_sync_dir(d, "") : e;
}

enum err alone_note_read(struct alone_note *out, struct disk *d)
{
	struct buf record = { 0 };
	enum err e = checked_file_read(d, ALONE_NOTE, ALONE_NOTE_BYTES_MAX, &record);
	struct reader reader = reader_of(e == ERR_OK ? buf_bytes(&record) : bytes_text(""));

	/* Later versions may append fields. */
	out->cluster = wire_get_u64(&reader);
	out->caller = wire_get_u64(&reader);
	buf_free(&record);
	return e;
}
