#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <time.h>

#include "common/os/ballast.h"
#include "common/report/log.h"

#define FILE_NAME "ballast"
#define PARTS 8 /* one is released at a time */
#define RETRY_MS 50 /* pause between two attempts to write */

struct ballast {
	struct disk_relief relief;
	struct disk *disk;
	struct disk_file *file;
	uint64_t bytes; /* the full size */
	pthread_mutex_t lock; /* protects the next three */
	uint64_t held;
	bool told;
	bool was_needed; /* a write has taken a part */
	atomic_bool patient;
};

static struct ballast *ballast_of(struct disk_relief *r)
{
	return (struct ballast *)r;
}

/* If the file can't be resized, it has no space to release. */
static bool give_part(struct ballast *b)
{
	uint64_t part = b->bytes / PARTS, left = b->held > part ? b->held - part : 0;

	if (b->held == 0 || disk_resize(b->file, left) != ERR_OK)
		return false;
	if (b->held == b->bytes)
		log_warnx("no space is left on the filesystem: using part of the reserve held=%llu",
		    (unsigned long long)b->held);
	b->held = left;
	b->told = false;
	b->was_needed = true;
	return true;
}

static bool relieve_disk(struct disk_relief *r)
{
	const struct timespec pause = { .tv_nsec = RETRY_MS * 1000000 };
	struct ballast *b = ballast_of(r);
	bool given, patient = atomic_load(&b->patient), tell;

	pthread_mutex_lock(&b->lock);
	given = give_part(b);
	tell = !given && patient && !b->told;
	b->told = b->told || tell;
	pthread_mutex_unlock(&b->lock);
	if (tell)
		log_errorx("the filesystem is full and the reserve is used up: writes wait until there is "
			   "free space; if df shows some, check inodes (df -i) and disk quotas");
	if (given || !patient)
		return given;
	/* Without the lock, so that other threads can go on. */
	nanosleep(&pause, NULL);
	return true;
}

/* The file of an earlier run may have holes, so its space is allocated again. If that fails, it is emptied. */
static enum err find_ballast(struct ballast *b)
{
	uint64_t size;
	enum err e = disk_open(b->disk, FILE_NAME, DISK_WRITE, &b->file);

	if (e == ERR_NOT_FOUND)
		return ERR_OK;
	if (e != ERR_OK || (e = disk_size(b->file, &size)) != ERR_OK)
		return e;
	size = size < b->bytes ? size : b->bytes;
	if ((e = disk_resize(b->file, size)) == ERR_NO_SPACE)
		e = disk_resize(b->file, size = 0);
	b->held = size;
	return e;
}

enum err ballast_open(struct ballast **out, struct disk *d, uint64_t bytes)
{
	struct ballast *b = xcalloc(1, sizeof(*b));
	enum err e;

	*out = NULL;
	b->relief.relieve = relieve_disk;
	b->disk = d;
	b->bytes = bytes;
	pthread_mutex_init(&b->lock, NULL);
	if ((e = find_ballast(b)) != ERR_OK) {
		ballast_close(b);
		return e;
	}
	d->relief = &b->relief;
	*out = b;
	return ERR_OK;
}

void ballast_close(struct ballast *b)
{
	if (b == NULL)
		return;
	if (b->disk->relief == &b->relief)
		b->disk->relief = NULL;
	disk_close(&b->file);
	pthread_mutex_destroy(&b->lock);
	free(b);
}

uint64_t ballast_held(struct disk *d)
{
	struct disk_file *file = NULL;
	uint64_t size;

	if (disk_open(d, FILE_NAME, DISK_READ, &file) != ERR_OK || disk_size(file, &size) != ERR_OK)
		size = 0;
	disk_close(&file);
	return size;
}

/* It is no error if there is too little space: then the ballast stays smaller. */
static enum err make_whole(struct ballast *b)
{
	enum err e = ERR_OK;

	/* Not disk_open(): on a full disk that asks the ballast for space, whose lock is held here. */
	if (b->file == NULL)
		e = b->disk->ops->open(b->disk, FILE_NAME, DISK_CREATE, &b->file);
	if (e == ERR_OK && (e = disk_resize(b->file, b->bytes)) == ERR_OK)
		b->held = b->bytes;
	return e == ERR_NO_SPACE ? ERR_OK : e;
}

enum err ballast_look(struct ballast *b, uint64_t spare, struct ballast_space *out)
{
	uint64_t missing;
	enum err e;

	pthread_mutex_lock(&b->lock);
	e = disk_space(b->disk, &out->free);
	missing = b->bytes - b->held;
	if (e == ERR_OK && missing > 0 && out->free >= missing && out->free - missing >= spare) {
		e = make_whole(b);
		if (e == ERR_OK)
			e = disk_space(b->disk, &out->free);
		/* If the refill has failed, a quota hides behind the free space. But a node whose writes all fit goes
		 * on, even if its quota is too small for a ballast. */
		if (b->was_needed && b->held < b->bytes)
			out->free = 0;
	}
	out->held = b->held;
	pthread_mutex_unlock(&b->lock);
	return e;
}

void ballast_set_patient(struct ballast *b, bool patient)
{
	atomic_store(&b->patient, patient);
}
