#ifndef CTL_IO_PROGRESS_H
#define CTL_IO_PROGRESS_H

#include "common/clock.h"

/* The progress of a long transfer, on a terminal's standard error. */
struct progress_bar {
	uint64_t total; /* in any unit; 0: unknown, so there is no bar */
	struct instant began, due;
};

/* Cheap: it draws only a few times a second. output_live("") removes the line. */
void progress_bar_show(struct progress_bar *p, uint64_t done, uint64_t bytes);

#endif
