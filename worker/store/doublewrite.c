#include "worker/store/doublewrite.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/mem.h"
#include "common/os/thread.h"
#include "worker/store/page_batch.h"
#include "worker/store/synced.h"
#include "worker/store/torn_pages.h"

/* So many pages are worth a sync. A batch has more if they have arrived while the last one was written. */
#define BATCH_PAGES_MIN 128U
/* The file takes only this part of the free space, so that no plan for a nearly full disk need count it. */
#define FREE_SPACE_PARTS 256
/* If even this cannot be allocated, it grows like any other file of the state. */
#define FILE_BYTES_MIN ((uint64_t)(1 + BATCH_PAGES_MIN) * PAGE_BYTES)

struct doublewrite {
	pthread_t thread;
	uint32_t batch_pages_max;
	/* Only the thread uses these: */
	struct disk_file *copies, *pages;
	struct synced *synced;
	uint64_t size, used; /* of the file of the copies */
	/* The lock guards the rest. */
	pthread_mutex_t lock;
	pthread_cond_t has_work, has_progressed;
	struct page_batch *filling, *writing;
	uint64_t turns; /* that the thread has finished */
	uint64_t sync_turn; /* the turn with this number ends with a sync */
	bool is_in_turn, closes;
	enum err error;
};

/* --- the thread --- */

static enum err end_epoch(struct doublewrite *d)
{
	const enum err e = disk_sync(d->pages);

	if (e != ERR_OK || d->used == 0)
		return e;
	d->used = 0;
	return synced_next_epoch(d->synced);
}

/* The device begins with the pages at once, so that the sync at the end of the epoch has little to do. */
static enum err write_in_place(struct doublewrite *d, struct page_batch *b)
{
	uint64_t end = 0;
	enum err e = ERR_OK;

	for (uint32_t i = 0; e == ERR_OK && i < b->count; i++) {
		const uint64_t offset = (uint64_t)b->numbers[i] * PAGE_BYTES;

		e = disk_write(d->pages, offset, bytes_of(page_batch_at(b, i), PAGE_BYTES));
		end = MAX(end, offset + PAGE_BYTES);
	}
	disk_write_out(d->pages, 0, end);
	return e;
}

static enum err write_twice(struct doublewrite *d, struct page_batch *b)
{
	enum err e;

	if (d->used + page_batch_bytes(b) > d->size && (e = end_epoch(d)) != ERR_OK)
		return e;
	if ((e = disk_write(d->copies, d->used, page_batch_seal(b, synced_epoch(d->synced)))) != ERR_OK ||
	    (e = disk_sync(d->copies)) != ERR_OK)
		return e;
	d->used += page_batch_bytes(b);
	return write_in_place(d, b);
}

/* After an error the batch stays, because reads still need its pages. */
static void take_writing_turn(struct doublewrite *d)
{
	struct page_batch *b = d->filling;
	const bool syncs = d->sync_turn > d->turns;
	enum err e = ERR_OK;

	d->filling = d->writing;
	d->writing = b;
	d->is_in_turn = true;
	thread_must(pthread_cond_broadcast(&d->has_progressed));
	thread_must(pthread_mutex_unlock(&d->lock));
	if (b->count > 0)
		e = write_twice(d, b);
	if (e == ERR_OK && syncs)
		e = end_epoch(d);
	thread_must(pthread_mutex_lock(&d->lock));
	if ((d->error = e) == ERR_OK)
		b->count = 0;
	d->is_in_turn = false;
	d->turns++;
	thread_must(pthread_cond_broadcast(&d->has_progressed));
}

static void *write_batches(void *arg)
{
	struct doublewrite *d = arg;

	thread_must(pthread_mutex_lock(&d->lock));
	while (!d->closes && d->error == ERR_OK)
		if (d->filling->count >= BATCH_PAGES_MIN || d->sync_turn > d->turns)
			take_writing_turn(d);
		else
			thread_must(pthread_cond_wait(&d->has_work, &d->lock));
	thread_must(pthread_mutex_unlock(&d->lock));
	return NULL;
}

/* --- its callers --- */

static void await_progress(struct doublewrite *d)
{
	thread_must(pthread_cond_wait(&d->has_progressed, &d->lock));
}

static enum err unlock_with_error(struct doublewrite *d)
{
	const enum err e = d->error;

	thread_must(pthread_mutex_unlock(&d->lock));
	return e;
}

enum err doublewrite_put(struct doublewrite *d, uint32_t number, const void *page)
{
	thread_must(pthread_mutex_lock(&d->lock));
	while (d->error == ERR_OK && d->filling->count == d->batch_pages_max)
		await_progress(d);
	if (d->error == ERR_OK)
		page_batch_put(d->filling, number, page);
	if (d->filling->count == BATCH_PAGES_MIN)
		thread_must(pthread_cond_signal(&d->has_work));
	return unlock_with_error(d);
}

bool doublewrite_get(struct doublewrite *d, uint32_t number, void *page)
{
	const uint8_t *held;

	thread_must(pthread_mutex_lock(&d->lock));
	if ((held = page_batch_find(d->filling, number)) != NULL ||
	    (held = page_batch_find(d->writing, number)) != NULL)
		memcpy(page, held, PAGE_BYTES);
	thread_must(pthread_mutex_unlock(&d->lock));
	return held != NULL;
}

/* A turn that has begun lacks the newest pages. */
enum err doublewrite_sync(struct doublewrite *d)
{
	uint64_t turn;

	thread_must(pthread_mutex_lock(&d->lock));
	turn = d->sync_turn = d->turns + d->is_in_turn + 1;
	thread_must(pthread_cond_signal(&d->has_work));
	while (d->error == ERR_OK && d->turns < turn)
		await_progress(d);
	return unlock_with_error(d);
}

static void await_turn(struct doublewrite *d)
{
	for (const uint64_t turn = d->turns + d->is_in_turn; d->turns < turn;)
		await_progress(d);
}

void doublewrite_wait(struct doublewrite *d)
{
	thread_must(pthread_mutex_lock(&d->lock));
	await_turn(d);
	thread_must(pthread_mutex_unlock(&d->lock));
}

void doublewrite_cut(struct doublewrite *d, uint32_t end)
{
	thread_must(pthread_mutex_lock(&d->lock));
	page_batch_cut(d->filling, end);
	thread_must(pthread_cond_broadcast(&d->has_progressed));
	await_turn(d);
	thread_must(pthread_mutex_unlock(&d->lock));
}

/* --- lives --- */

static enum err remove_copies(struct disk *home)
{
	const enum err e = disk_unlink(home, DOUBLEWRITE_FILE);

	return e == ERR_OK ? disk_sync_dir(home, "") : e == ERR_NOT_FOUND ? ERR_OK : e;
}

static enum err open_copies(struct doublewrite *d, struct disk *home, uint64_t bytes)
{
	uint64_t size, space;
	enum err e;

	if ((e = disk_open(home, DOUBLEWRITE_FILE, DISK_WRITE, &d->copies)) == ERR_NOT_FOUND)
		e = disk_open(home, DOUBLEWRITE_FILE, DISK_CREATE, &d->copies);
	if (e != ERR_OK || (e = disk_sync_dir(home, "")) != ERR_OK ||
	    (e = disk_size(d->copies, &size)) != ERR_OK || (e = disk_space(home, &space)) != ERR_OK)
		return e;
	size = MIN(MAX(size, space / FREE_SPACE_PARTS), bytes);
	d->size = MAX(size, FILE_BYTES_MIN);
	if ((e = disk_resize(d->copies, d->size)) == ERR_NO_SPACE) {
		d->size = FILE_BYTES_MIN;
		e = ERR_OK;
	}
	/* So the first batch begins an epoch, and never follows one of an earlier run. */
	d->used = d->size;
	d->batch_pages_max = (uint32_t)MIN(d->size / PAGE_BYTES - 1, PAGE_BATCH_MAX);
	return e;
}

static void free_doublewrite(struct doublewrite *d)
{
	disk_close(&d->copies);
	disk_close(&d->pages);
	free(d->filling);
	free(d->writing);
	free(d);
}

enum err doublewrite_open(struct doublewrite **out, struct disk *home, struct synced *synced, uint64_t bytes)
{
	struct doublewrite *d;
	enum err e;

	*out = NULL;
	if (bytes == 0)
		return remove_copies(home);
	d = xmalloc(sizeof(*d));
	*d = (struct doublewrite){ .synced = synced,
		.lock = PTHREAD_MUTEX_INITIALIZER,
		.has_work = PTHREAD_COND_INITIALIZER,
		.has_progressed = PTHREAD_COND_INITIALIZER,
		.filling = xmalloc(sizeof(struct page_batch)),
		.writing = xmalloc(sizeof(struct page_batch)) };
	d->filling->count = d->writing->count = 0;
	if ((e = disk_open(home, STATE_FILE, DISK_WRITE, &d->pages)) != ERR_OK ||
	    (e = open_copies(d, home, bytes)) != ERR_OK) {
		free_doublewrite(d);
		return e;
	}
	d->thread = thread_start("doublewrite", write_batches, d);
	*out = d;
	return ERR_OK;
}

void doublewrite_close(struct doublewrite *d)
{
	if (d == NULL)
		return;
	thread_must(pthread_mutex_lock(&d->lock));
	d->closes = true;
	thread_must(pthread_cond_signal(&d->has_work));
	thread_must(pthread_mutex_unlock(&d->lock));
	thread_must(pthread_join(d->thread, NULL));
	free_doublewrite(d);
}
