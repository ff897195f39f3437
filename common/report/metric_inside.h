#ifndef COMMON_REPORT_METRIC_INSIDE_H
#define COMMON_REPORT_METRIC_INSIDE_H

#include <stddef.h>

#include "common/report/log.h"
#include "common/report/metric.h"

/* Shared by metric.c, metric_text.c and tests only. */

enum metric_type { METRIC_COUNTER, METRIC_GAUGE, METRIC_HISTOGRAM, METRIC_READING };
enum metric_unit { METRIC_ONE, METRIC_NANOSECONDS };

/* A row of metric.def. */
struct metric_row {
	const char *name, *help;
	enum metric_type type;
	enum metric_unit unit;
	/* The word on the last axis is the number of the cell. Only AXIS_ROUTE has a second axis. */
	enum metric_axis axes[2];
	size_t offset, cells; /* in struct metrics; with AXIS_ROUTE, in struct route_metrics */
};

/* NULL after the last row. */
const struct metric_row *metric_row(size_t n);
/* The upper bounds, in ascending order. */
extern const uint64_t metric_bounds[2][METRIC_BOUNDS];

struct metric_board {
	uint32_t layout; /* equal in all processes of one build */
	_Atomic uint32_t used; /* slots from here on were never used */
	_Atomic uint32_t taken[METRIC_SLOTS]; /* by a running process; written only by the supervisor */
	/* 0: none; otherwise 1 + enum metric_process + the number of the HTTP worker. */
	_Atomic uint32_t names[METRIC_SLOTS];
	struct metrics slots[METRIC_SLOTS];
	struct log_tail tail;
	_Atomic bool taking_over;
	_Atomic uint64_t watch_revision;
	struct recent_table tables[BOARD_TABLE_COUNT];
	struct memory_slot memory[POOL_COUNT][METRIC_SLOTS];
	struct route_metrics routes[][METRIC_SLOTS];
};

#endif
