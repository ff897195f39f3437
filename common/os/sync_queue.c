#include "common/os/sync_queue.h"

#include <pthread.h>
#include <stdlib.h>

#include "common/mem.h"

/* Each may keep a descriptor open. */
#define WAITING_MAX 8

struct queued_sync {
	struct disk_file *file; /* NULL: it is a directory */
	const char *directory;
	enum sync_need need;
};

struct sync_list {
	struct queued_sync items[WAITING_MAX];
	size_t count;
};

struct sync_queue {
	struct disk *disk;
	pthread_mutex_t running; /* held during the syncs */
	pthread_mutex_t lock; /* of `waiting`; never held during a sync */
	struct sync_list waiting;
	atomic_size_t unfinished; /* those that wait or run */
	_Atomic enum err error, optional_error;
};

struct sync_queue *sync_queue_new(struct disk *disk)
{
	struct sync_queue *q = xcalloc(1, sizeof(*q));

	q->disk = disk;
	pthread_mutex_init(&q->running, NULL);
	pthread_mutex_init(&q->lock, NULL);
	return q;
}

void sync_queue_free(struct sync_queue *q)
{
	for (size_t i = 0; i < q->waiting.count; i++)
		disk_close(&q->waiting.items[i].file);
	pthread_mutex_destroy(&q->running);
	pthread_mutex_destroy(&q->lock);
	free(q);
}

/* A sync that has not begun covers the later writes too. False: the queue is full. */
static bool join_waiting_syncs(struct sync_queue *q, struct queued_sync sync)
{
	struct sync_list *list = &q->waiting;
	bool is_covered = false;

	pthread_mutex_lock(&q->lock);
	for (size_t i = 0; i < list->count; i++)
		is_covered |= list->items[i].file == sync.file && list->items[i].directory == sync.directory;
	if (!is_covered && list->count < WAITING_MAX) {
		if (sync.file != NULL)
			disk_share(sync.file);
		list->items[list->count++] = sync;
		atomic_fetch_add(&q->unfinished, 1);
		is_covered = true;
	}
	pthread_mutex_unlock(&q->lock);
	return is_covered;
}

/* An error stays in the queue, for the next run. */
static void add_queued_sync(struct sync_queue *q, struct queued_sync sync)
{
	while (!join_waiting_syncs(q, sync))
		(void)sync_queue_run(q);
}

void sync_queue_add_file(struct sync_queue *q, struct disk_file *file, enum sync_need need)
{
	add_queued_sync(q, (struct queued_sync){ .file = file, .need = need });
}

void sync_queue_add_directory(struct sync_queue *q, const char *path)
{
	add_queued_sync(q, (struct queued_sync){ .directory = path, .need = SYNC_REQUIRED });
}

static void run_queued_sync(struct sync_queue *q, const struct queued_sync *sync)
{
	const enum err e =
	    sync->file != NULL ? disk_sync(sync->file) : disk_sync_dir(q->disk, sync->directory);

	if (e == ERR_OK)
		return;
	if (sync->need == SYNC_OPTIONAL)
		atomic_store(&q->optional_error, e);
	else
		atomic_store(&q->error, e);
}

static void run_waiting_syncs(struct sync_queue *q)
{
	struct sync_list taken;

	pthread_mutex_lock(&q->lock);
	taken = q->waiting;
	q->waiting.count = 0;
	pthread_mutex_unlock(&q->lock);
	for (size_t i = 0; i < taken.count; i++) {
		if (atomic_load(&q->error) == ERR_OK)
			run_queued_sync(q, &taken.items[i]);
		disk_close(&taken.items[i].file);
	}
	/* Last, so that whoever finds the queue empty also finds its error. */
	atomic_fetch_sub(&q->unfinished, taken.count);
}

enum err sync_queue_run(struct sync_queue *q)
{
	if (!sync_queue_is_empty(q)) {
		pthread_mutex_lock(&q->running);
		run_waiting_syncs(q);
		pthread_mutex_unlock(&q->running);
	}
	return atomic_load(&q->error);
}

bool sync_queue_is_empty(const struct sync_queue *q)
{
	return atomic_load(&q->unfinished) == 0;
}

enum err sync_queue_take_failure(struct sync_queue *q)
{
	return atomic_exchange(&q->optional_error, ERR_OK);
}
