#include "worker/etcdfile/spool.h"

#include <sys/statvfs.h>
#include <unistd.h>

#include "common/os/free_space.h"

#define WRITE_BYTES ((size_t)1 << 20)

struct spool spool_of(const char *directory, uint64_t reserve)
{
	return (struct spool){ .directory = directory, .reserve = reserve, .fd = -1 };
}

void spool_fini(struct spool *s)
{
	if (s->fd != -1)
		close(s->fd);
	buf_free(&s->rest);
}

static bool has_room_to_spool(const struct spool *s)
{
	struct statvfs fs;

	return statvfs(s->directory, &fs) == 0 &&
	       free_space_of(&fs) >= s->reserve + s->written + 2 * s->rest.size;
}

/* A failure costs nothing, because the bytes stay in memory. */
static bool write_to_spool(struct spool *s)
{
	struct file_work w = { 0 };
	bool done;

	if (s->fd == -1)
		s->fd = work_open_temporary(&w, s->directory);
	done = work_write(&w, s->fd, buf_bytes(&s->rest));
	buf_free(&w.why);
	return done;
}

uint64_t spool_add(struct spool *s, struct bytes data)
{
	const uint64_t offset = s->written + s->rest.size;

	buf_append(&s->rest, data);
	if (s->is_full || s->rest.size < WRITE_BYTES)
		return offset;
	s->is_full = !has_room_to_spool(s) || !write_to_spool(s);
	if (!s->is_full) {
		s->written += s->rest.size;
		buf_clear(&s->rest);
	}
	return offset;
}

void spool_read(const struct spool *s, struct file_work *w, uint64_t offset, size_t size, struct buf *to)
{
	if (offset < s->written)
		work_read(w, s->fd, offset, size, to);
	else if (size > 0)
		buf_append(to, bytes_of(s->rest.data + (offset - s->written), size));
}
