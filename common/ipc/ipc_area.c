#define _GNU_SOURCE /* memfd_create */
#include "common/ipc/ipc_area.h"

#include <assert.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/queue.h>
#include <sys/stat.h>
#include <unistd.h>

/* So that two threads never write to one cache line. */
#define BLOCK_ALIGNMENT ((size_t)64)

struct area_block {
	struct ipc_loan loan;
	struct ipc_area *area;
	size_t size;
	bool is_lent;
	uint64_t number; /* of its result, counted from 1, until that is acknowledged; else 0 */
	TAILQ_ENTRY(area_block) by_place;
	STAILQ_ENTRY(area_block) by_number;
};

struct ipc_area {
	uint8_t *data;
	int fd; /* until the reader has mapped it; then -1 */
	TAILQ_HEAD(, area_block) blocks;
	STAILQ_HEAD(, area_block) unacknowledged;
	uint64_t placed;
	bool was_used, is_closed;
};

static uint8_t *attach_area(int fd, int protection)
{
	void *data = mmap(NULL, IPC_AREA_BYTES, protection, MAP_SHARED, fd, 0);

	return data == MAP_FAILED ? NULL : data;
}

/* --- the writer --- */

/* NNG passes no descriptors, so the reader opens this one through /proc. Whoever else may do that can open the state's files in the
 * same way. The descriptor is closed as soon as the reader has accepted. */
struct ipc_area *ipc_area_new(struct ipc_area_offer *offer)
{
	const int fd = memfd_create("holdfast-answers", MFD_CLOEXEC);
	struct ipc_area *a;
	struct stat facts;
	uint8_t *data;

	if (fd == -1)
		return NULL;
	if (ftruncate(fd, IPC_AREA_BYTES) == -1 || fstat(fd, &facts) == -1 ||
	    (data = attach_area(fd, PROT_READ | PROT_WRITE)) == NULL) {
		close(fd);
		return NULL;
	}
	a = xcalloc(1, sizeof(*a));
	a->data = data;
	a->fd = fd;
	TAILQ_INIT(&a->blocks);
	STAILQ_INIT(&a->unacknowledged);
	*offer = (struct ipc_area_offer){ (uint32_t)fd, (uint32_t)getpid(), facts.st_dev, facts.st_ino };
	return a;
}

static void free_area_if_unused(struct ipc_area *a)
{
	if (!a->is_closed || !TAILQ_EMPTY(&a->blocks))
		return;
	munmap(a->data, IPC_AREA_BYTES);
	free(a);
}

void ipc_area_close(struct ipc_area *a)
{
	if (a == NULL)
		return;
	ipc_area_acknowledge(a, a->placed);
	a->is_closed = true;
	free_area_if_unused(a);
}

/* Takes the first gap that fits. So a light load touches few pages, and finds them in the processor's cache. */
static struct area_block *add_area_block(struct ipc_area *a, size_t size)
{
	struct area_block *next = TAILQ_FIRST(&a->blocks), *b;
	uint8_t *at = a->data;

	assert(size > 0);
	for (; next != NULL && (size_t)(next->loan.data - at) < size; next = TAILQ_NEXT(next, by_place))
		at = next->loan.data + roundup(next->size, BLOCK_ALIGNMENT);
	if (size > (size_t)(a->data + IPC_AREA_BYTES - at))
		return NULL;
	b = xmalloc(sizeof(*b));
	*b = (struct area_block){ .loan.data = at, .area = a, .size = size };
	if (next != NULL)
		TAILQ_INSERT_BEFORE(next, b, by_place);
	else
		TAILQ_INSERT_TAIL(&a->blocks, b, by_place);
	a->was_used = true;
	return b;
}

static void free_block_if_unused(struct area_block *b)
{
	if (b->is_lent || b->number != 0)
		return;
	TAILQ_REMOVE(&b->area->blocks, b, by_place);
	free(b);
}

static void end_area_loan(struct ipc_loan *loan)
{
	struct area_block *b = (struct area_block *)loan;
	struct ipc_area *a = b->area;

	b->is_lent = false;
	free_block_if_unused(b);
	free_area_if_unused(a);
}

struct ipc_loan *ipc_area_lend(struct ipc_area *a, size_t size)
{
	struct area_block *b = add_area_block(a, size);

	if (b == NULL)
		return NULL;
	b->is_lent = true;
	b->loan.end = end_area_loan;
	return &b->loan;
}

static struct area_block *find_area_loan(const struct ipc_area *a, struct bytes result)
{
	struct area_block *b;

	TAILQ_FOREACH (b, &a->blocks, by_place)
		if (b->loan.data == result.data && b->number == 0)
			return b;
	return NULL;
}

bool ipc_area_place(struct ipc_area *a, struct bytes result, uint32_t *offset)
{
	struct area_block *b = find_area_loan(a, result);

	if (b == NULL && (b = add_area_block(a, result.size)) != NULL)
		memcpy(b->loan.data, result.data, result.size);
	if (b == NULL)
		return false;
	assert(result.size <= b->size);
	b->number = ++a->placed;
	STAILQ_INSERT_TAIL(&a->unacknowledged, b, by_number);
	*offset = (uint32_t)(b->loan.data - a->data);
	return true;
}

bool ipc_area_acknowledge(struct ipc_area *a, uint64_t count)
{
	struct area_block *b;

	if (count > a->placed)
		return false;
	if (a->fd != -1)
		close(a->fd);
	a->fd = -1;
	while ((b = STAILQ_FIRST(&a->unacknowledged)) != NULL && b->number <= count) {
		STAILQ_REMOVE_HEAD(&a->unacknowledged, by_number);
		b->number = 0;
		free_block_if_unused(b);
	}
	return true;
}

bool ipc_area_trim(struct ipc_area *a)
{
	const bool is_idle = !a->was_used && TAILQ_EMPTY(&a->blocks);

	a->was_used = false;
	if (is_idle)
		madvise(a->data, IPC_AREA_BYTES, MADV_REMOVE);
	return is_idle;
}

/* --- the reader --- */

struct bytes ipc_area_map(const struct ipc_area_offer *offer)
{
	const uint8_t *data = NULL;
	struct stat facts;
	char path[48];
	int fd;

	snprintf(path, sizeof(path), "/proc/%u/fd/%u", offer->pid, offer->fd);
	if ((fd = open(path, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC)) == -1)
		return (struct bytes){ 0 };
	/* If the session has ended meanwhile, this may be another file. */
	if (fstat(fd, &facts) == 0 && facts.st_dev == offer->device && facts.st_ino == offer->inode)
		data = attach_area(fd, PROT_READ);
	close(fd);
	return bytes_of(data, data != NULL ? IPC_AREA_BYTES : 0);
}

void ipc_area_unmap(struct bytes *area)
{
	if (area->size > 0)
		munmap((void *)area->data, area->size);
	*area = (struct bytes){ 0 };
}
