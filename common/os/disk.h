#ifndef COMMON_OS_DISK_H
#define COMMON_OS_DISK_H

#include <stdatomic.h>

#include "common/err.h"
#include "common/buf.h"

/*
 * Files, as an interface. disk_posix_new() opens the real disk; the simulator has its own, which loses data that was
 * not synced. Paths are relative to the disk's root, which is the data directory.
 *
 * Written data is durable after disk_sync(). The existence and name of a file are durable after disk_sync_dir() on
 * its directory. After a failed sync the process must end, and never retry it: the kernel may have dropped the data.
 *
 * The implementation logs errors with path and reason, and callers only pass them on. Lack of space is not logged:
 * the disk's relief is asked for space (common/os/ballast.h), and the call is repeated. Several threads may use the
 * disk, but only one thread at a time may use a file, except as disk_share() allows.
 */
struct disk;
struct disk_file;

enum disk_open {
	DISK_READ, /* must exist */
	DISK_WRITE, /* must exist; read and write */
	DISK_CREATE, /* must not exist (ERR_EXISTS); read and write */
};

struct disk_ops {
	enum err (*open)(struct disk *, const char *path, enum disk_open how, struct disk_file **out);
	void (*close)(struct disk_file *);
	enum err (*read)(struct disk_file *, uint64_t offset, void *to, size_t size, size_t *got);
	enum err (*write)(struct disk_file *, uint64_t offset, struct bytes from);
	enum err (*sync)(struct disk_file *);
	enum err (*size)(struct disk_file *, uint64_t *out);
	enum err (*resize)(struct disk_file *, uint64_t size);
	enum err (*drop_cache)(struct disk_file *);
	enum err (*rename)(struct disk *, const char *from, const char *to);
	enum err (*link)(struct disk *, const char *from, const char *to);
	enum err (*unlink)(struct disk *, const char *path);
	enum err (*make_dir)(struct disk *, const char *path);
	enum err (*sync_dir)(struct disk *, const char *path);
	enum err (*list)(
	    struct disk *, const char *path, void (*visit)(void *arg, const char *name), void *arg);
	enum err (*space)(struct disk *, uint64_t *out);
	/* These are NULL on a disk without a cache. */
	bool (*read_cached)(struct disk_file *, uint64_t offset, void *to, size_t size);
	enum err (*read_device)(struct disk_file *, uint64_t offset, void *to, size_t size, size_t *got);
	void (*announce)(struct disk_file *, uint64_t offset, size_t size);
	void (*write_out)(struct disk_file *, uint64_t offset, size_t size);
};

/* Can free space when the disk is full. Returns true if the call should be repeated. May block. Called on the thread
 * that writes. */
struct disk_relief {
	bool (*relieve)(struct disk_relief *);
};

/* Implementations begin their own structs with these. */
struct disk {
	const struct disk_ops *ops;
	struct disk_relief *relief; /* NULL: none */
	atomic_uint errors; /* disk_count_error() */
};

struct disk_file {
	struct disk *disk;
	atomic_uint sharers; /* disk_share(); 0 at first */
};

/* Is this open directory encrypted with fscrypt, and its key absent? Its names are scrambled then, so it seems to hold no data. */
bool disk_is_locked(int directory);
/* Opens the directory `root`. NULL (logged) if that is no directory, or is locked. Free it with disk_posix_free(), which accepts
 * NULL. */
struct disk *disk_posix_new(const char *root);
/* The same, but what root creates there will belong to the owner of `root`. */
struct disk *disk_posix_new_for_owner(const char *root);
void disk_posix_free(struct disk *d);

enum err disk_open(struct disk *d, const char *path, enum disk_open how, struct disk_file **out);
/* Closes the file without a sync, and sets *f to NULL; accepts NULL in *f. */
void disk_close(struct disk_file **f);
/* Returns the file for one more user, who may call disk_read_cached() on any thread. It stays open until each user has closed it. */
struct disk_file *disk_share(struct disk_file *f);
/* Reads `size` bytes. *got is smaller only at the end of the file. ERR_DAMAGED: the device has failed twice to read them. */
enum err disk_read(struct disk_file *f, uint64_t offset, void *to, size_t size, size_t *got);
/* Reads `size` bytes, unless that would wait for the device. False: use disk_read(), which also reports an error. */
bool disk_read_cached(struct disk_file *f, uint64_t offset, void *to, size_t size);
/* Like disk_read(), but from the device. The cache stays as it is, if the filesystem has direct reads. */
enum err disk_read_device(struct disk_file *f, uint64_t offset, void *to, size_t size, size_t *got);
/* Call it before a read with O_DIRECT. ext4 silently serves such a read from the cache with data=journal, and on many kernels with
 * fscrypt. There, this drops the clean pages of that range. */
void disk_prepare_direct_read(int fd, uint64_t offset, size_t size);
/* Lets the device begin to read these bytes into the cache. Does not wait. */
void disk_announce(struct disk_file *f, uint64_t offset, size_t size);
/* Lets the device begin to write these bytes, so that the next sync has little to do. That sync reports any error. */
void disk_write_out(struct disk_file *f, uint64_t offset, size_t size);
/* Writes everything or fails. The file grows as needed. */
enum err disk_write(struct disk_file *f, uint64_t offset, struct bytes from);
/* Makes contents and size durable (fdatasync(2)). */
enum err disk_sync(struct disk_file *f);
enum err disk_size(struct disk_file *f, uint64_t *out);
/* Sets the size and allocates all of it, so that later writes need no more space; new bytes are zero. ERR_NO_SPACE
 * doesn't ask the relief, and leaves the file as it was. */
enum err disk_resize(struct disk_file *f, uint64_t size);
/* Drops cached data, so that it is read from the device next time (POSIX_FADV_DONTNEED). Data that still waits to be written
 * stays. What a failed write has left is then as it would be after a reboot. */
enum err disk_drop_cache(struct disk_file *f);
/* Replaces `to` if it exists. */
enum err disk_rename(struct disk *d, const char *from, const char *to);
/* Gives a file a second name, which must not exist. */
enum err disk_link(struct disk *d, const char *from, const char *to);
enum err disk_unlink(struct disk *d, const char *path);
/* Succeeds if the directory exists. */
enum err disk_make_dir(struct disk *d, const char *path);
/* "" is the root. */
enum err disk_sync_dir(struct disk *d, const char *path);
/* Visits every name in the directory, in no particular order, without "." and "..". */
enum err disk_list(struct disk *d, const char *path, void (*visit)(void *arg, const char *name), void *arg);

/* Does the directory contain this name? */
enum err disk_find(struct disk *d, const char *path, const char *name, bool *there);

/* The free bytes that this process may use. */
enum err disk_space(struct disk *d, uint64_t *out);
/* For writes to this disk that don't use these functions: asks for space. False if there is none. */
bool disk_relieve(struct disk *d);

/* Counts a call that has failed with this errno, if the device is to blame. For implementations, and for those who use
 * the disk without these functions. */
void disk_count_error(struct disk *d, int error);
/* How many were counted. */
unsigned disk_errors(struct disk *d);

/* Appends a whole file to *out, as the device has it. ERR_NOT_FOUND (not logged) if there is none; ERR_TOO_LARGE if it has more than `most`
 * bytes. */
enum err disk_read_whole(struct disk *d, const char *path, size_t most, struct buf *out);
/* Replaces a small file durably: writes and syncs `path`.new, renames it, and syncs its directory `dir`. */
enum err disk_replace(struct disk *d, const char *dir, const char *path, struct bytes content);

#endif
