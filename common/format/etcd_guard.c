#include "common/format/etcd_guard.h"

#include <fnmatch.h>
#include <string.h>

#include "common/crc.h"
#include "common/wire.h"

#define GUARD_FORMAT 1
#define GUARD_BYTES_MAX ((size_t)1 << 20)

/* A whole frame whose first byte is no tag of protobuf. etcd would repair a frame that only seems cut off. */
static const char guard_record[] =
    "\x07\nHoldfast uses this directory. This file keeps etcd from starting on it.\n";
static const uint8_t guard_length[8] = { sizeof(guard_record) - 1 };

static void put_guard(struct buf *file, const struct etcd_guard *g)
{
	buf_append(file, bytes_of(guard_length, sizeof(guard_length)));
	buf_append_text(file, guard_record);
	wire_put_u8(file, GUARD_FORMAT);
	wire_put_u8(file, g->done);
	wire_put_u8(file, g->had_none);
	wire_put_u64(file, g->vote);
	wire_put_bytes(file, buf_bytes(&g->founders));
	wire_put_u32(file, crc32c(0, buf_bytes(file)));
}

enum err etcd_guard_read(struct etcd_guard *out, struct disk *d)
{
	struct buf file = { 0 }, expected = { 0 };
	enum err e = disk_read_whole(d, ETCD_GUARD_PATH, GUARD_BYTES_MAX, &file);
	struct reader r = reader_of(buf_bytes(&file));

	wire_get_raw(&r, sizeof(guard_length) + strlen(guard_record) + 1);
	*out = (struct etcd_guard){ .done = wire_get_u8(&r) != 0 };
	out->had_none = wire_get_u8(&r) != 0;
	out->vote = wire_get_u64(&r);
	buf_append(&out->founders, wire_get_bytes(&r));
	put_guard(&expected, out);
	if (e == ERR_OK && !bytes_equal(buf_bytes(&file), buf_bytes(&expected)))
		e = ERR_DAMAGED;
	buf_free(&file);
	buf_free(&expected);
	return e;
}

static enum err replace_guard(const struct etcd_guard *g, struct disk *d, const char *dir, const char *path)
{
	struct buf file = { 0 };
	enum err e;

	put_guard(&file, g);
	e = disk_replace(d, dir, path, buf_bytes(&file));
	buf_free(&file);
	return e;
}

enum err etcd_guard_find_in_wal(struct disk *wal, bool *there)
{
	return disk_find(wal, "", ETCD_GUARD_NAME, there);
}

/* `wal` may be member/wal itself, whose guard must stay as it is. */
enum err etcd_guard_wal(struct disk *wal)
{
	bool there;
	const enum err e = etcd_guard_find_in_wal(wal, &there);

	if (e != ERR_OK)
		return e;
	return there ? disk_sync_dir(wal, "")
		     : replace_guard(&(struct etcd_guard){ .done = false }, wal, "", ETCD_GUARD_NAME);
}

enum err etcd_guard_write(const struct etcd_guard *g, struct disk *d, struct disk *wal)
{
	enum err e = wal != NULL ? etcd_guard_wal(wal) : ERR_OK;

	if (e != ERR_OK || (e = disk_make_dir(d, "member")) != ERR_OK ||
	    (e = disk_sync_dir(d, "")) != ERR_OK || (e = disk_make_dir(d, ETCD_WAL_DIR)) != ERR_OK ||
	    (e = disk_sync_dir(d, "member")) != ERR_OK)
		return e;
	return replace_guard(g, d, ETCD_WAL_DIR, ETCD_GUARD_PATH);
}

bool etcd_guard_is_log(const char *name)
{
	return fnmatch("????????????????"
		       "-????????????????.wal",
		   name, 0) == 0 &&
	       strcmp(name, ETCD_GUARD_NAME) != 0;
}
