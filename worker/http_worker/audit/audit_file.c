#include "worker/http_worker/audit/audit_file.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/report/log.h"

static int open_audit_file(struct audit_file *f)
{
	int fd = open(f->path, O_WRONLY | O_APPEND | O_CREAT | O_NONBLOCK | O_NOCTTY | O_CLOEXEC, 0600);
	struct stat s;

	if (fd == -1)
		return errno;
	/* Only now, or the reader of a FIFO would see its end. */
	if (f->fd != -1)
		close(f->fd);
	f->fd = fd;
	f->regular = fstat(fd, &s) == 0 && S_ISREG(s.st_mode);
	f->reopen = false;
	return 0;
}

/* A full disk may take a part of a line. That part must go, or the next line would continue it. */
static int append_whole_lines(int fd, struct buf *lines)
{
	ssize_t written = write(fd, lines->data, lines->size), whole = written;

	if (written == -1)
		return errno;
	while (whole > 0 && lines->data[whole - 1] != '\n')
		whole--;
	/* An append-only file cannot be cut. Then the rest of the line follows later. */
	if (whole < written && ftruncate(fd, lseek(fd, 0, SEEK_END) - (written - whole)) == -1)
		whole = written;
	buf_consume(lines, (size_t)whole);
	return lines->size > 0 ? ENOSPC : 0;
}

/* The lock keeps other workers from appending between a short write and its repair. */
static int append_under_lock(const struct audit_file *f, struct buf *lines)
{
	int error;

	if (flock(f->fd, LOCK_EX) == -1)
		return errno;
	error = append_whole_lines(f->fd, lines);
	flock(f->fd, LOCK_UN);
	return error == 0 && f->syncs && fdatasync(f->fd) == -1 ? errno : error;
}

/* A pipe takes a single line as a whole or not at all. */
static int pass_single_lines(const struct audit_file *f, struct buf *lines)
{
	size_t done = 0;
	int error = 0;

	while (error == 0 && done < lines->size) {
		const char *line = (const char *)lines->data + done,
			   *end = memchr(line, '\n', lines->size - done);
		size_t size = (size_t)(end - line) + 1;

		errno = EAGAIN; /* a short write sets none */
		if (f->fd == -1 ? log_pass_line(line, size) : write(f->fd, line, size) == (ssize_t)size)
			done += size;
		else
			error = f->fd == -1 ? EAGAIN : errno;
	}
	buf_consume(lines, done);
	return error;
}

int audit_file_write(struct audit_file *f, struct buf *lines)
{
	int error = f->path[0] != '\0' && (f->fd == -1 || f->reopen) ? open_audit_file(f) : 0;

	if (error != 0 || lines->size == 0)
		return error;
	return f->regular ? append_under_lock(f, lines) : pass_single_lines(f, lines);
}
