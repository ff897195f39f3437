#ifndef CTL_IO_GRID_H
#define CTL_IO_GRID_H

#include "ctl/io/output.h"

/* A table for people. Cells are added row by row. */
struct grid {
	struct grid_cell *cells;
	size_t count, columns;
};

/* Begins a table with these headings, which blanks separate. */
struct grid grid_new(const char *headings);
/* An empty cell shows a dash. */
void grid_add(struct grid *g, enum colour colour, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
void grid_add_text(struct grid *g, const char *text);
void grid_add_bytes(struct grid *g, struct bytes b);
/* Prints the table and frees it. */
void grid_finish(struct grid *g);

#endif
