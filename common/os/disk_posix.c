#define _GNU_SOURCE
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <linux/fiemap.h>
#include <linux/fs.h>
#include <linux/fscrypt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <unistd.h>

#include "common/os/disk.h"
#include "common/os/free_space.h"
#include "common/report/log.h"

#define BLOCK_BYTES 4096
#define EXTENTS_AT_ONCE 128

/* The real disk. The directory is kept open, so the paths stay valid if it is renamed. */
struct posix_disk {
	struct disk disk;
	int root;
	bool for_owner;
};

struct posix_file {
	struct disk_file file;
	int fd;
	char path[];
};

static struct posix_disk *posix_of(struct disk *d)
{
	return (struct posix_disk *)d;
}

static struct posix_file *file_of(struct disk_file *f)
{
	return (struct posix_file *)f;
}

static enum err fail_disk_call(const char *what, const char *path)
{
	enum err e = err_from_errno(errno);

	if (e != ERR_NOT_FOUND && e != ERR_EXISTS && e != ERR_NO_SPACE)
		log_error("cannot %s %s", what, path[0] ? path : "the data directory");
	return e;
}

static enum err fail_file_call(const char *what, struct disk_file *f)
{
	disk_count_error(f->disk, errno);
	return fail_disk_call(what, file_of(f)->path);
}

/* Root in a container may lack the right to give a file away. Then everybody who can reach it may read it. */
static void give_to_owner(const struct posix_disk *d, int fd, mode_t otherwise)
{
	struct stat root;

	if (d->for_owner && fstat(d->root, &root) == 0 && root.st_uid != 0 &&
	    fchown(fd, root.st_uid, root.st_gid) == -1)
		fchmod(fd, otherwise);
}

static enum err posix_open(struct disk *d, const char *path, enum disk_open how, struct disk_file **out)
{
	static const int flags[] = {
		[DISK_READ] = O_RDONLY,
		[DISK_WRITE] = O_RDWR,
		[DISK_CREATE] = O_RDWR | O_CREAT | O_EXCL,
	};
	struct posix_file *f;
	/* Times of access cost a twentieth of a small read. Only a file's owner may do without them. */
	int fd = openat(posix_of(d)->root, path, flags[how] | O_CLOEXEC | O_NOATIME, 0600);

	if (fd == -1 && errno == EPERM)
		fd = openat(posix_of(d)->root, path, flags[how] | O_CLOEXEC, 0600);
	if (fd == -1)
		return fail_disk_call("open", path);
	if (how == DISK_CREATE)
		give_to_owner(posix_of(d), fd, 0644);
	f = xmalloc(sizeof(*f) + strlen(path) + 1);
	f->file = (struct disk_file){ .disk = d };
	f->fd = fd;
	strcpy(f->path, path);
	*out = &f->file;
	return ERR_OK;
}

static void posix_close(struct disk_file *f)
{
	close(file_of(f)->fd);
	free(f);
}

static enum err posix_read(struct disk_file *f, uint64_t offset, void *to, size_t size, size_t *got)
{
	*got = 0;
	while (*got < size) {
		ssize_t n = pread(file_of(f)->fd, (uint8_t *)to + *got, size - *got, (off_t)(offset + *got));

		if (n == -1 && errno == EINTR)
			continue;
		if (n == -1)
			return fail_file_call("read", f);
		if (n == 0)
			break;
		*got += (size_t)n;
	}
	return ERR_OK;
}

static bool posix_read_cached(struct disk_file *f, uint64_t offset, void *to, size_t size)
{
	const struct iovec part = { to, size };
	ssize_t n = preadv2(file_of(f)->fd, &part, 1, (off_t)offset, RWF_NOWAIT);

	/* Not every filesystem can tell. */
	if (n == -1 && errno != EAGAIN)
		n = pread(file_of(f)->fd, to, size, (off_t)offset);
	return n == (ssize_t)size;
}

/* Before Linux 6.1 the kernel does not say, and an encrypted file usually has no direct reads. */
static bool ignores_direct_flag(int fd)
{
	struct statx st;

	if (statx(fd, "", AT_EMPTY_PATH, STATX_DIOALIGN, &st) == -1)
		return false;
	if ((st.stx_mask & STATX_DIOALIGN) != 0)
		return st.stx_dio_offset_align == 0;
	return (st.stx_attributes & STATX_ATTR_ENCRYPTED) != 0;
}

void disk_prepare_direct_read(int fd, uint64_t offset, size_t size)
{
	/* The kernel drops only whole pages. */
	const uint64_t page = (uint64_t)sysconf(_SC_PAGESIZE), first = offset / page * page;

	if (size > 0 && ignores_direct_flag(fd))
		posix_fadvise(
		    fd, (off_t)first, (off_t)(roundup(offset + size, page) - first), POSIX_FADV_DONTNEED);
}

/* A filesystem without direct reads, such as tmpfs, has nothing behind its cache. Others accept O_DIRECT, and then want a larger
 * alignment. */
static enum err posix_read_device(struct disk_file *f, uint64_t offset, void *to, size_t size, size_t *got)
{
	size_t before = offset % BLOCK_BYTES,
	       all = (before + size + BLOCK_BYTES - 1) / BLOCK_BYTES * BLOCK_BYTES;
	uint8_t *memory = xmalloc(all + BLOCK_BYTES), *blocks = memory + -(uintptr_t)memory % BLOCK_BYTES;
	int fd = file_of(f)->fd, flags = fcntl(fd, F_GETFL), error;
	size_t rest;
	ssize_t n;
	enum err e;

	disk_prepare_direct_read(fd, offset, size);
	fcntl(fd, F_SETFL, flags | O_DIRECT);
	n = pread(fd, blocks, all, (off_t)(offset - before));
	error = errno;
	fcntl(fd, F_SETFL, flags);
	*got = n <= (ssize_t)before ? 0 : MIN((size_t)n - before, size);
	memcpy(to, blocks + before, *got);
	free(memory);
	errno = error;
	if (n == -1 && error != EINVAL)
		return fail_file_call("read", f);
	/* A short read may have stopped before a bad sector. Only reading on tells that from the end of the file. */
	e = posix_read(f, offset + *got, (uint8_t *)to + *got, size - *got, &rest);
	*got += rest;
	return e;
}

static void posix_announce(struct disk_file *f, uint64_t offset, size_t size)
{
	posix_fadvise(file_of(f)->fd, (off_t)offset, (off_t)size, POSIX_FADV_WILLNEED);
}

/* Without a flag to wait, this leaves an error to the sync. */
static void posix_write_out(struct disk_file *f, uint64_t offset, size_t size)
{
	/* Not the last block, which the next write changes again. */
	off_t end = (off_t)((offset + size) / BLOCK_BYTES * BLOCK_BYTES);

	if (end > (off_t)offset)
		sync_file_range(file_of(f)->fd, (off_t)offset, end - (off_t)offset, SYNC_FILE_RANGE_WRITE);
}

static enum err posix_write(struct disk_file *f, uint64_t offset, struct bytes from)
{
	while (from.size > 0) {
		ssize_t n = pwrite(file_of(f)->fd, from.data, from.size, (off_t)offset);

		if (n == -1 && errno == EINTR)
			continue;
		if (n == -1)
			return fail_file_call("write", f);
		offset += (uint64_t)n;
		from = bytes_from(from, (size_t)n);
	}
	return ERR_OK;
}

static enum err posix_sync(struct disk_file *f)
{
	return fdatasync(file_of(f)->fd) == -1 ? fail_file_call("sync", f) : ERR_OK;
}

static enum err posix_size(struct disk_file *f, uint64_t *out)
{
	struct stat st;

	if (fstat(file_of(f)->fd, &st) == -1)
		return fail_file_call("stat", f);
	*out = (uint64_t)st.st_size;
	return ERR_OK;
}

static enum err posix_resize(struct disk_file *f, uint64_t size)
{
	struct stat st;

	if (fstat(file_of(f)->fd, &st) == -1)
		return fail_file_call("stat", f);
	if (size > 0)
		while ((errno = posix_fallocate(file_of(f)->fd, 0, (off_t)size)) == EINTR)
			;
	if (size > 0 && errno != 0) {
		enum err e = fail_file_call("allocate", f);

		/* posix_fallocate() may have allocated a part, which a full disk needs back. */
		if (ftruncate(file_of(f)->fd, st.st_size) == -1)
			return fail_file_call("truncate", f);
		return e;
	}
	if ((uint64_t)st.st_size > size && ftruncate(file_of(f)->fd, (off_t)size) == -1)
		return fail_file_call("truncate", f);
	return ERR_OK;
}

static void punch_unreadable(struct posix_file *f, const struct fiemap_extent *x)
{
	uint64_t punched = 0;
	uint8_t byte;

	for (off_t at = (off_t)x->fe_logical; at < (off_t)(x->fe_logical + x->fe_length); at += BLOCK_BYTES)
		if (pread(f->fd, &byte, 1, at) == -1 && errno == EIO &&
		    fallocate(f->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, at, BLOCK_BYTES) == 0)
			punched += BLOCK_BYTES;
	if (punched > 0)
		log_warnx("an earlier write to %s never reached the disk offset=%" PRIu64 " bytes=%" PRIu64,
		    f->path, (uint64_t)x->fe_logical, punched);
}

/* When a write into new blocks has failed, ext4 may go on listing them as waiting for their allocation. Without their cached
 * pages they cannot be read until the filesystem is mounted again, and then they are holes. So they become holes now. A block
 * that was ever allocated is left alone: an error there is damage. */
static void punch_lost_blocks(struct posix_file *f)
{
	struct fiemap *map = xcalloc(1, sizeof(*map) + EXTENTS_AT_ONCE * sizeof(struct fiemap_extent));
	uint64_t from = 0;

	do {
		*map = (struct fiemap){ .fm_start = from,
			.fm_length = FIEMAP_MAX_OFFSET - from,
			.fm_extent_count = EXTENTS_AT_ONCE };
		if (ioctl(f->fd, FS_IOC_FIEMAP, map) == -1)
			break;
		for (uint32_t i = 0; i < map->fm_mapped_extents; i++) {
			if ((map->fm_extents[i].fe_flags & FIEMAP_EXTENT_DELALLOC) != 0)
				punch_unreadable(f, &map->fm_extents[i]);
			from = map->fm_extents[i].fe_logical + map->fm_extents[i].fe_length;
		}
	} while (map->fm_mapped_extents == EXTENTS_AT_ONCE);
	free(map);
}

static enum err posix_drop_cache(struct disk_file *f)
{
	errno = posix_fadvise(file_of(f)->fd, 0, 0, POSIX_FADV_DONTNEED);
	if (errno != 0)
		return fail_file_call("drop the cache of", f);
	if ((fcntl(file_of(f)->fd, F_GETFL) & O_ACCMODE) == O_RDWR)
		punch_lost_blocks(file_of(f));
	return ERR_OK;
}

static enum err posix_rename(struct disk *d, const char *from, const char *to)
{
	int root = posix_of(d)->root;

	return renameat(root, from, root, to) == -1 ? fail_disk_call("rename", from) : ERR_OK;
}

static enum err posix_link(struct disk *d, const char *from, const char *to)
{
	int root = posix_of(d)->root;

	return linkat(root, from, root, to, 0) == -1 ? fail_disk_call("link", from) : ERR_OK;
}

static enum err posix_unlink(struct disk *d, const char *path)
{
	return unlinkat(posix_of(d)->root, path, 0) == -1 ? fail_disk_call("unlink", path) : ERR_OK;
}

static enum err posix_make_dir(struct disk *d, const char *path)
{
	const struct posix_disk *p = posix_of(d);
	int fd;

	if (mkdirat(p->root, path, 0700) == -1)
		return errno == EEXIST ? ERR_OK : fail_disk_call("make the directory", path);
	if (p->for_owner &&
	    (fd = openat(p->root, path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)) != -1) {
		give_to_owner(p, fd, 0755);
		close(fd);
	}
	return ERR_OK;
}

static int open_dir(struct disk *d, const char *path)
{
	return openat(posix_of(d)->root, path[0] ? path : ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

static enum err posix_sync_dir(struct disk *d, const char *path)
{
	enum err e = ERR_OK;
	int fd = open_dir(d, path);

	if (fd == -1)
		return fail_disk_call("open", path);
	if (fsync(fd) == -1)
		e = fail_disk_call("sync", path);
	close(fd);
	return e;
}

static enum err posix_list(
    struct disk *d, const char *path, void (*visit)(void *arg, const char *name), void *arg)
{
	struct dirent *entry;
	int fd = open_dir(d, path);
	DIR *dir;

	if (fd == -1)
		return fail_disk_call("open", path);
	if ((dir = fdopendir(fd)) == NULL) {
		close(fd);
		return fail_disk_call("list", path);
	}
	while ((errno = 0, entry = readdir(dir)) != NULL)
		if (strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0)
			visit(arg, entry->d_name);
	enum err e = errno != 0 ? fail_disk_call("list", path) : ERR_OK;
	closedir(dir);
	return e;
}

static enum err posix_space(struct disk *d, uint64_t *out)
{
	struct statvfs v;

	if (fstatvfs(posix_of(d)->root, &v) == -1)
		return fail_disk_call("look for space in", "");
	*out = free_space_of(&v);
	return ERR_OK;
}

static const struct disk_ops posix_ops = {
	.open = posix_open,
	.close = posix_close,
	.read = posix_read,
	.write = posix_write,
	.sync = posix_sync,
	.size = posix_size,
	.resize = posix_resize,
	.drop_cache = posix_drop_cache,
	.rename = posix_rename,
	.link = posix_link,
	.unlink = posix_unlink,
	.make_dir = posix_make_dir,
	.sync_dir = posix_sync_dir,
	.list = posix_list,
	.space = posix_space,
	.read_cached = posix_read_cached,
	.read_device = posix_read_device,
	.announce = posix_announce,
	.write_out = posix_write_out,
};

/* The key of a policy of version 1 may be in a process's keyring, where the filesystem does not look for it. */
bool disk_is_locked(int directory)
{
	struct fscrypt_get_policy_ex_arg p = { .policy_size = sizeof(p.policy) };
	struct fscrypt_get_key_status_arg key = { .key_spec.type = FSCRYPT_KEY_SPEC_TYPE_IDENTIFIER };

	if (ioctl(directory, FS_IOC_GET_ENCRYPTION_POLICY_EX, &p) == -1 ||
	    p.policy.version != FSCRYPT_POLICY_V2)
		return false;
	memcpy(key.key_spec.u.identifier, p.policy.v2.master_key_identifier, FSCRYPT_KEY_IDENTIFIER_SIZE);
	return ioctl(directory, FS_IOC_GET_ENCRYPTION_KEY_STATUS, &key) == 0 &&
	       key.status != FSCRYPT_KEY_STATUS_PRESENT;
}

struct disk *disk_posix_new(const char *root)
{
	struct posix_disk *d = xcalloc(1, sizeof(*d));

	d->disk.ops = &posix_ops;
	d->root = open(root, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (d->root != -1 && disk_is_locked(d->root)) {
		close(d->root);
		d->root = -1;
		errno = ENOKEY;
	}
	if (d->root == -1) {
		log_error("cannot open the data directory %s", root);
		free(d);
		return NULL;
	}
	return &d->disk;
}

struct disk *disk_posix_new_for_owner(const char *root)
{
	struct disk *d = disk_posix_new(root);

	if (d != NULL)
		posix_of(d)->for_owner = geteuid() == 0;
	return d;
}

void disk_posix_free(struct disk *d)
{
	if (d == NULL)
		return;
	close(posix_of(d)->root);
	free(posix_of(d));
}
