#define _GNU_SOURCE /* mkostemp */
#include "worker/etcdfile/work.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* A few bytes can stand for a large struct. */
#define MESSAGE_MEMORY_MAX ((size_t)256 << 20)

bool work_fail(struct file_work *w, enum err e, const char *format, ...)
{
	char text[1024];
	va_list args;

	if (w->error != ERR_OK)
		return false;
	va_start(args, format);
	vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	w->error = e;
	buf_append_text(&w->why, text);
	return false;
}

bool work_fail_errno(struct file_work *w, const char *what)
{
	return work_fail(w, errno == ENOSPC ? ERR_NO_SPACE : ERR_IO, "cannot %s: %s", what, strerror(errno));
}

bool work_ok(struct file_work *w, enum err e)
{
	return e == ERR_OK ? w->error == ERR_OK : work_fail(w, e, "cannot build the state: %s", err_text(e));
}

void work_tell(const struct file_work *w, const char *doing, uint64_t done, uint64_t total)
{
	if (w->progress != NULL)
		w->progress(w->arg, doing, done, total);
}

bool work_read(struct file_work *w, int fd, uint64_t offset, size_t size, struct buf *to)
{
	for (size_t done = 0; w->error == ERR_OK && done < size;) {
		const ssize_t n =
		    pread(fd, buf_reserve(to, size - done), size - done, (off_t)(offset + done));

		if (n == -1)
			return work_fail_errno(w, "read it");
		if (n == 0)
			return work_fail(
			    w, ERR_DAMAGED, "it is truncated before byte %" PRIu64, offset + size);
		done += (size_t)n;
		to->size += (size_t)n;
	}
	return w->error == ERR_OK;
}

bool work_write(struct file_work *w, int fd, struct bytes data)
{
	for (size_t done = 0; w->error == ERR_OK && done < data.size;) {
		const ssize_t n = write(fd, data.data + done, data.size - done);

		if (n == -1)
			return work_fail_errno(w, "write a temporary file");
		done += (size_t)n;
	}
	return w->error == ERR_OK;
}

int work_open_temporary(struct file_work *w, const char *directory)
{
	char *path = xasprintf("%s/.etcd.XXXXXX", directory);
	const int fd = mkostemp(path, O_CLOEXEC);

	if (fd == -1)
		work_fail(w, ERR_IO, "cannot create a temporary file in %s: %s", directory, strerror(errno));
	else
		unlink(path);
	free(path);
	return fd;
}

int work_open_input(struct file_work *w, FILE *in, struct bytes head, const char *directory)
{
	uint8_t piece[65536];
	uint64_t done = 0;
	int fd;

	if (ftello(in) == (off_t)head.size)
		return dup(fileno(in));
	fd = work_open_temporary(w, directory);
	for (; head.size > 0 && work_write(w, fd, head);
	    head = bytes_of(piece, fread(piece, 1, sizeof(piece), in)))
		work_tell(w, "receiving etcd's snapshot", done += head.size, 0);
	if (ferror(in))
		work_fail_errno(w, "read it");
	return fd;
}

static void *allocate_within_limit(void *used, size_t size)
{
	return (*(size_t *)used += size + 16) <= MESSAGE_MEMORY_MAX ? malloc(size) : NULL;
}

static void release_allocated(void *used, void *memory)
{
	(void)used;
	free(memory);
}

void *message_unpack(struct file_work *w, const ProtobufCMessageDescriptor *type, struct bytes encoded)
{
	size_t used = 0;
	ProtobufCAllocator allocator = { allocate_within_limit, release_allocated, &used };
	void *message = w->error == ERR_OK
			    ? protobuf_c_message_unpack(type, &allocator, encoded.size, encoded.data)
			    : NULL;

	if (message == NULL)
		work_fail(w, ERR_DAMAGED, "it has a malformed %s", type->short_name);
	return message;
}

void message_free(void *message)
{
	protobuf_c_message_free_unpacked(message, NULL);
}

struct bytes message_pack(const ProtobufCMessage *message, struct buf *to)
{
	buf_clear(to);
	to->size = protobuf_c_message_pack(
	    message, buf_reserve(to, protobuf_c_message_get_packed_size(message) + 1));
	return buf_bytes(to);
}
