#ifndef TESTS_COMMON_FAKE_DISK_H
#define TESTS_COMMON_FAKE_DISK_H

#include "common/os/disk.h"
#include "common/random.h"

/*
 * A disk in memory, for tests of durability. For every file it keeps two versions in sectors of 512 bytes: the one
 * that processes see, and the one on the device. It also keeps the order in which names were changed. It can die at
 * any call, even in the middle of a write. Then it comes back as after a kill (everything that was seen is there) or
 * as after a power cut (synced data is there, and a random part of the rest).
 */
struct fake_disk;

struct fake_disk *fake_disk_new(void);
void fake_disk_free(struct fake_disk *f);
struct disk *fake_disk_of(struct fake_disk *f);

/* The number of calls so far that change something: create, write, sync, rename, unlink, make_dir, sync_dir. */
uint64_t fake_disk_calls(const struct fake_disk *f);
/* The call with this number (from 0) fails, and all later ones. If it is a write, its first `bytes` bytes are
 * written. Any other call takes effect if `bytes` is not 0. UINT64_MAX: none fails. */
void fake_disk_die_at(struct fake_disk *f, uint64_t call, size_t bytes);
bool fake_disk_dead(const struct fake_disk *f);
/* The next sync of a file fails. The data stays visible and looks clean, but is not on the device. */
void fake_disk_fail_sync(struct fake_disk *f);

/* Limits by how many bytes files can still grow; then they fail with ERR_NO_SPACE. Initially there is no limit. */
void fake_disk_set_free(struct fake_disk *f, uint64_t bytes);
uint64_t fake_disk_free_bytes(const struct fake_disk *f);

/* While it is cold, disk_read_cached() finds nothing. */
void fake_disk_set_cold(struct fake_disk *f, bool cold);
/* From now on each read appends a letter: r(ead), c(ached, if it is), d(evice) or a(nnounce). NULL ends that. */
void fake_disk_trace(struct fake_disk *f, struct buf *letters);

/* The process has died, but the machine has not. */
void fake_disk_after_kill(struct fake_disk *f);
/* The power has failed. Each unsynced sector and file size survives with a chance of `permille`. Of the unsynced
 * changes of names, a random number survives, in order (none for 0, all for 1000). */
void fake_disk_after_power_cut(struct fake_disk *f, struct random *r, unsigned permille);

/* The file as processes see it; NULL if there is none. Valid until it changes. */
struct bytes fake_disk_file(struct fake_disk *f, const char *path);
/* Changes a byte on the device and in the visible file. */
void fake_disk_flip(struct fake_disk *f, const char *path, uint64_t offset, uint8_t mask);
/* Changes a byte on the device only. The cached sector stays as it was, and looks clean. */
void fake_disk_rot(struct fake_disk *f, const char *path, uint64_t offset, uint8_t mask);
/* The next `reads` reads of the file that include this byte fail with ERR_IO. */
void fake_disk_fail_reads(struct fake_disk *f, const char *path, uint64_t offset, unsigned reads);
/* Creates a durable file. */
void fake_disk_put(struct fake_disk *f, const char *path, struct bytes content);

#endif
