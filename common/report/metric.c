#define _GNU_SOURCE /* memfd_create */
#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/crc.h"
#include "common/report/metric_inside.h"

/* The words used in metric.def. */
enum {
	TYPE_counter = METRIC_COUNTER,
	TYPE_gauge = METRIC_GAUGE,
	TYPE_histogram = METRIC_HISTOGRAM,
	TYPE_reading = METRIC_READING,
	FIRST_NONE = AXIS_NONE,
	FIRST_VERSION = AXIS_VERSION,
	FIRST_WORKER = AXIS_WORKER,
	FIRST_ROLE = AXIS_ROLE,
	FIRST_CERTIFICATE = AXIS_CERTIFICATE,
	FIRST_PROCESS = AXIS_PROCESS,
	FIRST_QUOTA = AXIS_QUOTA,
	FIRST_ROUTE = AXIS_ROUTE,
	FIRST_ROUTE_CODE = AXIS_ROUTE,
	SECOND_NONE = AXIS_NONE,
	SECOND_VERSION = AXIS_NONE,
	SECOND_WORKER = AXIS_NONE,
	SECOND_ROLE = AXIS_NONE,
	SECOND_CERTIFICATE = AXIS_NONE,
	SECOND_PROCESS = AXIS_NONE,
	SECOND_QUOTA = AXIS_NONE,
	SECOND_ROUTE = AXIS_NONE,
	SECOND_ROUTE_CODE = AXIS_CODE,
};

/* The prefixes of the names. */
#define PREFIX_NONE "holdfast_"
#define PREFIX_VERSION "holdfast_"
#define PREFIX_WORKER "holdfast_"
#define PREFIX_ROLE "holdfast_"
#define PREFIX_CERTIFICATE "holdfast_"
#define PREFIX_QUOTA "holdfast_"
#define PREFIX_ROUTE "holdfast_"
#define PREFIX_ROUTE_CODE "holdfast_"
#define PREFIX_PROCESS ""

static const struct metric_row rows[] = {
#define METRIC(name, type, labels, unit, help)                                                               \
	{ PREFIX_##labels #name, help, (enum metric_type)TYPE_##type, METRIC_##unit,                         \
		{ (enum metric_axis)FIRST_##labels, (enum metric_axis)SECOND_##labels },                     \
		offsetof(struct FIELDS, name), METRIC_CELLS_##labels },
#define FIELDS metrics
#include "common/report/metric.def"
#undef FIELDS
#define FIELDS route_metrics
#include "common/report/metric_route.def"
#undef FIELDS
#undef METRIC
#define METRIC(name, type, labels, unit, help)                                                               \
	{ #name, help, (enum metric_type)TYPE_##type, METRIC_##unit, { AXIS_##labels, AXIS_NONE },           \
		offsetof(struct metrics, name), METRIC_CELLS_##labels },
#include "common/report/metric_etcd.def"
#undef METRIC
};

#define ROW_COUNT countof(rows)
#define US ((uint64_t)1000)
#define MS (1000 * US)

const uint64_t metric_bounds[2][METRIC_BOUNDS] = {
	[METRIC_ONE] = { 1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 1024, 2048, 4096, 8192, 16384, 32768 },
	[METRIC_NANOSECONDS] = { 100 * US, 250 * US, 500 * US, MS, 2500 * US, 5 * MS, 10 * MS, 25 * MS,
	    50 * MS, 100 * MS, 250 * MS, 500 * MS, 1000 * MS, 2500 * MS, 5000 * MS, 10000 * MS },
};

const struct metric_row *metric_row(size_t n)
{
	return n < ROW_COUNT ? &rows[n] : NULL;
}

/* Each field has a single writer, so no locked instruction is needed. */
static void add_relaxed(_Atomic uint64_t *to, uint64_t more)
{
	uint64_t now = atomic_load_explicit(to, memory_order_relaxed);

	atomic_store_explicit(to, now + more, memory_order_relaxed);
}

void metric_read(struct metric_reading *r, uint64_t value)
{
	atomic_store_explicit(&r->value, value, memory_order_relaxed);
}

static void observe(struct metric_histogram *h, const uint64_t *bounds, uint64_t value)
{
	size_t n = 0;

	while (n < METRIC_BOUNDS && value > bounds[n])
		n++;
	add_relaxed(&h->buckets[n], 1);
	add_relaxed(&h->sum, value);
}

void metric_observe_span(struct metric_histogram *h, struct span s)
{
	observe(h, metric_bounds[METRIC_NANOSECONDS], s.ns > 0 ? (uint64_t)s.ns : 0);
}

void metric_observe_count(struct metric_histogram *h, uint64_t count)
{
	observe(h, metric_bounds[METRIC_ONE], count);
}

static void show_quota(struct metrics *m, size_t cell, const struct metric_quota *quota)
{
	const double billionths = quota->ratio * 1e9;
	struct metric_quota_name *name = &m->quota_names[cell];

	name->number = quota->number;
	name->prefix_size = quota->shows_prefix ? (uint32_t)quota->prefix.size : UINT32_MAX;
	for (size_t i = 0; quota->shows_prefix && i < quota->prefix.size && i < METRIC_PREFIX_BYTES_MAX; i++)
		name->prefix[i] = quota->prefix.data[i];
	metric_set(&m->quota_used_ratio[cell],
	    billionths < (double)INT64_MAX ? (uint64_t)(billionths + 0.5) : INT64_MAX);
	metric_set(&m->quota_used_bytes[cell], quota->used_bytes);
	metric_set(&m->quota_used_keys[cell], quota->used_keys);
	metric_set(&m->quota_limit_bytes[cell], quota->max_bytes);
	metric_set(&m->quota_limit_keys[cell], quota->max_keys);
}

void metric_show_quotas(struct metrics *m, const struct metric_quota *list, size_t count)
{
	/* The last process in this slot may have died in the middle. */
	const uint64_t odd = m->quota_edition | 1;

	m->quota_edition = odd;
	for (size_t cell = 0; cell < count && cell < METRIC_CELLS_QUOTA; cell++)
		show_quota(m, cell, &list[cell]);
	m->quotas->value = count;
	m->quota_edition = odd + 1;
}

/* --- the board --- */

static size_t board_bytes(size_t routes)
{
	return sizeof(struct metric_board) + routes * METRIC_SLOTS * sizeof(struct route_metrics);
}

/* Detects a worker of another build than the supervisor's, which can happen during an upgrade. */
static uint32_t layout(void)
{
	uint32_t crc = (uint32_t)board_bytes(1);

	for (size_t i = 0; i < ROW_COUNT; i++) {
		crc = crc32c(crc, bytes_text(rows[i].name));
		crc = crc32c(crc, bytes_of(&rows[i].offset, sizeof(rows[i].offset)));
	}
	return crc;
}

static struct metric_board *map(int fd, int flags, size_t routes)
{
	void *at = mmap(NULL, board_bytes(routes), PROT_READ | PROT_WRITE, MAP_SHARED | flags, fd, 0);

	return at == MAP_FAILED ? NULL : at;
}

/* Sealed, so that no process can shrink the file: the others would crash when they access their mapping. */
static int make_memory(size_t routes)
{
	int fd = memfd_create("holdfast-metrics", MFD_CLOEXEC | MFD_ALLOW_SEALING);

	if (fd != -1 && (ftruncate(fd, (off_t)board_bytes(routes)) == -1 ||
			    fcntl(fd, F_ADD_SEALS, F_SEAL_SHRINK | F_SEAL_SEAL) == -1)) {
		close(fd);
		fd = -1;
	}
	return fd;
}

struct metric_board *metric_board_new(int *fd, size_t routes)
{
	struct metric_board *b = NULL;

	if (fd == NULL)
		b = map(-1, MAP_ANONYMOUS, routes);
	else if ((*fd = make_memory(routes)) != -1 && (b = map(*fd, 0, routes)) == NULL) {
		close(*fd);
		*fd = -1;
	}
	if (b != NULL)
		b->layout = layout();
	return b;
}

struct log_tail *metric_board_tail(struct metric_board *b)
{
	return &b->tail;
}

_Atomic bool *metric_board_taking_over(struct metric_board *b)
{
	return &b->taking_over;
}

_Atomic uint64_t *metric_board_watch_revision(struct metric_board *b)
{
	return &b->watch_revision;
}

struct recent_table *metric_board_table(struct metric_board *b, enum board_table which)
{
	return &b->tables[which];
}

struct memory_board metric_board_memory(struct metric_board *b, unsigned slot, enum board_pool pool)
{
	return (struct memory_board){ b->memory[pool], &b->memory[pool][slot], &b->used };
}

struct metric_board *metric_board_map(int fd, size_t routes)
{
	off_t size = (off_t)board_bytes(routes);
	struct metric_board *b;
	struct stat s;

	if (fstat(fd, &s) == -1 || s.st_size < (off_t)board_bytes(0) || (b = map(fd, 0, routes)) == NULL)
		return NULL;
	if (b->layout == layout() && (s.st_size >= size || ftruncate(fd, size) == 0))
		return b;
	metric_board_free(b, routes);
	return NULL;
}

void metric_board_free(struct metric_board *b, size_t routes)
{
	if (b != NULL)
		munmap(b, board_bytes(routes));
}

unsigned metric_slot_take(struct metric_board *b)
{
	unsigned slot = 0;

	while (slot < METRIC_SLOTS && b->taken[slot] != 0)
		slot++;
	if (slot == METRIC_SLOTS)
		return slot;
	b->taken[slot] = 1;
	if (slot >= b->used)
		b->used = slot + 1;
	return slot;
}

void metric_slot_name(struct metric_board *b, unsigned slot, enum metric_process process, unsigned number)
{
	if (slot < METRIC_SLOTS)
		b->names[slot] = 1 + process + number;
}

static void clear_memory_slot(struct memory_slot *a)
{
	a->total = 0;
	for (size_t i = 0; i < countof(a->clients); i++)
		a->clients[i] = 0;
}

void metric_slot_release(struct metric_board *b, unsigned slot)
{
	struct metrics *m = metric_slot(b, slot);

	if (m == NULL)
		return;
	b->names[slot] = 0;
	for (size_t i = 0; i < ROW_COUNT; i++) {
		bool ends = rows[i].type == METRIC_GAUGE || rows[i].type == METRIC_READING;
		_Atomic uint64_t *values = (void *)((char *)m + rows[i].offset);

		for (size_t cell = 0; ends && cell < rows[i].cells; cell++)
			atomic_store_explicit(&values[cell], 0, memory_order_relaxed);
	}
	for (size_t pool = 0; pool < POOL_COUNT; pool++)
		clear_memory_slot(&b->memory[pool][slot]);
	/* Last, because another process may get the slot from now on. */
	b->taken[slot] = 0;
}

struct metrics *metric_slot(struct metric_board *b, unsigned slot)
{
	return slot < METRIC_SLOTS ? &b->slots[slot] : NULL;
}

struct route_metrics *metric_route(struct metric_board *b, unsigned slot, size_t route)
{
	return &b->routes[route][slot];
}
