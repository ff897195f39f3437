#include <assert.h>

#include "worker/log/wal_files.h"
#include "worker/log/wal_segment.h"

static enum err fill_step(struct wal *w)
{
	uint64_t to = w->next_bytes + WAL_FILL_STEP, free;
	enum err e;

	assert(atomic_load(&w->filling));
	/* Check the space before writing: this segment is not needed yet, so it must not use the space that is reserved
	 * for a full disk. */
	if ((e = disk_space(w->o.disk, &free)) != ERR_OK)
		return e;
	if (free < 2 * WAL_FILL_STEP)
		return ERR_NO_SPACE;
	if (w->next == NULL && (e = disk_open(w->o.disk, WAL_NEXT, DISK_CREATE, &w->next)) != ERR_OK)
		return e;
	if (to > w->o.segment_bytes)
		to = w->o.segment_bytes;
	e = wal_zero(w, w->next, &w->next_bytes, to);
	/* Sync in small steps. One sync of the whole segment would delay the log lane's own syncs until it has
	 * finished. */
	return e != ERR_OK ? e : disk_sync(w->next);
}

enum err wal_fill(struct wal *w, bool *more)
{
	enum err e = ERR_OK;

	*more = true;
	if (atomic_exchange(&w->filling, true))
		return ERR_OK; /* the log lane is taking the file */
	if (w->next == NULL || w->next_bytes < w->o.segment_bytes)
		e = fill_step(w);
	*more = w->next_bytes < w->o.segment_bytes;
	if (!*more)
		atomic_store(&w->spare, WAL_SPARE_READY);
	atomic_store(&w->filling, false);
	return e;
}

enum wal_spare wal_spare(const struct wal *w)
{
	return atomic_load(&w->spare);
}
