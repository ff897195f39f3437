#define _GNU_SOURCE
#define FUSE_USE_VERSION 31
#include <assert.h>
#include <errno.h>
#include <fuse3/fuse.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/mem.h"
#include "common/random.h"

/*
 * volatile_disk FILE BYTES ATOM: a disk in memory with a volatile write cache, mounted on FILE for a loop device to lie on. A write is
 * durable only after a flush. A cut keeps a random part of the unflushed atoms, and prints `cut ALL KEPT`.
 *
 * Each line of input is a word and three numbers, and is answered by `ok WRITES_THAT_HAVE_FAILED`:
 *
 *	arm FLUSHES WRITES AT_SWITCH	cuts after so many flushes, or writes, or flushes behind a new log file of Berkeley DB; 0: never
 *	style PERCENT DELAY_US SEED	what a cut keeps, and how long a flush takes
 *	fail SKIP COUNT			fails so many writes of keys or values
 *	cut				from now on the disk does not answer
 *	off				it answers, so that umount works, but keeps nothing
 *	on				it has what was durable
 */

#define BLOCK_BYTES 4096U
#define LOG_MAGIC "\x88\x09\x04\x00"
#define LOG_MAGIC_AT 12
#define UUID_MARK "<own-fs>" /* filesystem.py begins each UUID with it */

struct cached_write {
	size_t at, size;
	char *data;
};

static struct {
	pthread_mutex_t lock;
	pthread_cond_t is_not_cut;
	enum { ON, CUT, OFF } power;
	size_t bytes, atom;
	char *live, *durable;
	bool *touched; /* blocks, since the power came on */
	struct cached_write *cache;
	size_t cached;
	struct random dice;
	long flushes_left, writes_left, flushes_at_switch, percent_kept, delay_us, to_skip, to_fail, failed;
} disk = { .lock = PTHREAD_MUTEX_INITIALIZER, .is_not_cut = PTHREAD_COND_INITIALIZER };

/* Superblocks, and the metadata of XFS, contain the filesystem's UUID. The kernel refuses to mount it if one of them is torn. */
static size_t next_atom_size(const struct cached_write *w, size_t done)
{
	const size_t at = w->at + done, block = MIN(BLOCK_BYTES - at % BLOCK_BYTES, w->size - done);

	if (disk.power != CUT || memmem(w->data + done, block, UUID_MARK, strlen(UUID_MARK)) != NULL)
		return block;
	return MIN(disk.atom - at % disk.atom, block);
}

static void empty_cache(long percent_kept)
{
	size_t all = 0, kept = 0;

	for (size_t i = 0; i < disk.cached; i++) {
		const struct cached_write *w = &disk.cache[i];

		for (size_t done = 0, size; done < w->size; done += size, all++) {
			size = next_atom_size(w, done);
			if ((long)random_below(&disk.dice, 100) >= percent_kept)
				continue;
			memcpy(disk.durable + w->at + done, w->data + done, size);
			kept++;
		}
		free(w->data);
	}
	disk.cached = 0;
	if (disk.power == CUT)
		printf("cut %zu %zu\n", all, kept);
}

static void cut_power(void)
{
	if (disk.power != ON)
		return;
	disk.power = CUT;
	disk.flushes_left = disk.writes_left = disk.flushes_at_switch = disk.to_fail = 0;
	empty_cache(disk.percent_kept);
}

static void restore_power(void)
{
	for (size_t i = 0; i < disk.bytes / BLOCK_BYTES; i++)
		if (disk.touched[i])
			memcpy(disk.live + i * BLOCK_BYTES, disk.durable + i * BLOCK_BYTES, BLOCK_BYTES);
	memset(disk.touched, 0, disk.bytes / BLOCK_BYTES);
	disk.power = ON;
}

static void wait_while_cut(void)
{
	while (disk.power == CUT)
		pthread_cond_wait(&disk.is_not_cut, &disk.lock);
}

static int on_stat(const char *path, struct stat *st, struct fuse_file_info *file)
{
	(void)path, (void)file;
	*st = (struct stat){ .st_mode = S_IFREG | 0600, .st_nlink = 1, .st_size = (off_t)disk.bytes };
	return 0;
}

static int on_open(const char *path, struct fuse_file_info *file)
{
	(void)path;
	file->direct_io = 1;
	return 0;
}

static int on_read(const char *path, char *to, size_t size, off_t at, struct fuse_file_info *file)
{
	(void)path, (void)file;
	size = (size_t)at >= disk.bytes ? 0 : MIN(size, disk.bytes - (size_t)at);
	memcpy(to, disk.live + at, size);
	return (int)size;
}

/* The filesystem stops altogether if its own blocks fail. */
static bool has_keys_or_values(const char *data, size_t size)
{
	return memmem(data, size, "/key-", 5) != NULL || memmem(data, size, "<value>", 7) != NULL;
}

/* Its head names the last record of the file before it. */
static bool begins_later_log_file(const char *data, size_t size)
{
	return size >= LOG_MAGIC_AT + 4 && memcmp(data + LOG_MAGIC_AT, LOG_MAGIC, 4) == 0 &&
	       memcmp(data, "\0\0\0\0", 4) != 0;
}

static void cache_write(const char *data, size_t size, size_t at)
{
	disk.cache = xreallocarray(disk.cache, disk.cached + 1, sizeof(*disk.cache));
	disk.cache[disk.cached++] = (struct cached_write){ at, size, memcpy(xmalloc(size), data, size) };
	if (disk.flushes_at_switch > 0 && begins_later_log_file(data, size)) {
		disk.flushes_left = disk.flushes_at_switch;
		disk.flushes_at_switch = 0;
	}
	if (disk.writes_left > 0 && --disk.writes_left == 0)
		cut_power();
	wait_while_cut();
}

static int on_write(const char *path, const char *data, size_t size, off_t at, struct fuse_file_info *file)
{
	int result = (int)size;

	(void)path, (void)file;
	pthread_mutex_lock(&disk.lock);
	wait_while_cut();
	if (disk.to_fail > 0 && has_keys_or_values(data, size) && disk.to_skip-- <= 0) {
		disk.to_fail--;
		disk.failed++;
		result = -EIO;
	} else {
		memcpy(disk.live + at, data, size);
		for (size_t i = (size_t)at / BLOCK_BYTES; i * BLOCK_BYTES < (size_t)at + size; i++)
			disk.touched[i] = true;
		if (disk.power == ON)
			cache_write(data, size, (size_t)at);
	}
	pthread_mutex_unlock(&disk.lock);
	return result;
}

static int on_flush(const char *path, int only_data, struct fuse_file_info *file)
{
	(void)path, (void)only_data, (void)file;
	if (disk.delay_us > 0 && disk.power == ON)
		usleep((useconds_t)disk.delay_us);
	pthread_mutex_lock(&disk.lock);
	if (disk.flushes_left > 0 && --disk.flushes_left == 0)
		cut_power();
	wait_while_cut();
	if (disk.power == ON)
		empty_cache(100);
	pthread_mutex_unlock(&disk.lock);
	return 0;
}

static void obey(const char *word, const long *numbers)
{
	if (strcmp(word, "arm") == 0) {
		disk.flushes_left = numbers[0];
		disk.writes_left = numbers[1];
		disk.flushes_at_switch = numbers[2];
	} else if (strcmp(word, "style") == 0) {
		disk.percent_kept = numbers[0];
		disk.delay_us = numbers[1];
		disk.dice.state = (uint64_t)numbers[2];
	} else if (strcmp(word, "fail") == 0) {
		disk.to_skip = numbers[0];
		disk.to_fail = numbers[1];
	} else if (strcmp(word, "cut") == 0) {
		cut_power();
	} else if (strcmp(word, "off") == 0) {
		cut_power();
		disk.power = OFF;
		pthread_cond_broadcast(&disk.is_not_cut);
	} else if (strcmp(word, "on") == 0) {
		restore_power();
	}
}

static void *read_orders(void *arg)
{
	char line[200];

	(void)arg;
	while (fgets(line, sizeof(line), stdin) != NULL) {
		char *rest = line;
		const char *word = strsep(&rest, " ");
		long numbers[3];

		assert(rest != NULL);
		for (size_t i = 0; i < 3; i++)
			numbers[i] = strtol(rest, &rest, 10);
		pthread_mutex_lock(&disk.lock);
		obey(word, numbers);
		printf("ok %ld\n", disk.failed);
		pthread_mutex_unlock(&disk.lock);
	}
	_exit(0);
}

int main(int argc, char **argv)
{
	const struct fuse_operations ops = {
		.getattr = on_stat, .open = on_open, .read = on_read, .write = on_write, .fsync = on_flush
	};
	char foreground[] = "-f", one_thread[] = "-s";
	pthread_t reader;

	assert(argc == 4);
	disk.bytes = strtoul(argv[2], NULL, 10);
	disk.atom = strtoul(argv[3], NULL, 10);
	disk.live = mmap(
	    NULL, 2 * disk.bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
	assert(disk.live != MAP_FAILED);
	disk.durable = disk.live + disk.bytes;
	disk.touched = xcalloc(disk.bytes / BLOCK_BYTES, sizeof(bool));
	setlinebuf(stdout);
	pthread_create(&reader, NULL, read_orders, NULL);
	return fuse_main(4, ((char *[]){ argv[0], foreground, one_thread, argv[1], NULL }), &ops, NULL);
}
