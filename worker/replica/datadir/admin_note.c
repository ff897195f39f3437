#include "worker/replica/datadir/admin_note.h"

#include <string.h>

#include "worker/replica/datadir/checked_file.h"

#define NOTE_VERSION 1
#define NOTE_BYTES_MAX 4096

enum err admin_note_write(const struct admin_note *n, struct disk *d)
{
	struct buf record = { 0 };

	wire_put_u8(&record, NOTE_VERSION);
	buf_append(&record, bytes_of(n->digest, sizeof(n->digest)));
	return checked_file_save(d, ADMIN_NOTE, &record);
}

enum err admin_note_forget(struct disk *d)
{
	enum err e = disk_unlink(d, ADMIN_NOTE);

	return e == ERR_OK ? disk_sync_dir(d, "") : e;
}

enum err admin_note_read(struct admin_note *out, struct disk *d)
{
	struct buf record = { 0 };
	enum err e = checked_file_read(d, ADMIN_NOTE, NOTE_BYTES_MAX, &record);

	if (e == ERR_OK && (record.size != 1 + sizeof(out->digest) || record.data[0] != NOTE_VERSION))
		e = ERR_VERSION;
	if (e == ERR_OK)
		memcpy(out->digest, record.data + 1, sizeof(out->digest));
	buf_free(&record);
	return e;
}
