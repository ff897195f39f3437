#include "ctl/io/grid.h"

#include <stdlib.h>
#include <string.h>

#include "common/text/escape.h"

struct grid_cell {
	struct buf text;
	enum colour colour;
	size_t width; /* in a heading: that of the column */
};

struct grid grid_new(const char *headings)
{
	struct grid g = { 0 };

	for (size_t size; (size = strcspn(headings, " ")) > 0; headings += size + (headings[size] == ' ')) {
		g.columns++;
		grid_add(&g, COLOUR_BOLD, "%.*s", (int)size, headings);
	}
	return g;
}

/* Characters on the screen, after escaping. */
static size_t measure_cell(struct bytes text)
{
	SCOPED_BUF shown = { 0 };
	size_t width = 0;

	escape_text(&shown, text, "");
	for (size_t i = 0; i < shown.size; i++)
		width += (shown.data[i] & 0xc0) != 0x80;
	return width;
}

static void add_grid_cell(struct grid *g, enum colour colour, struct bytes text)
{
	struct grid_cell *heading;
	size_t width;

	if (text.size == 0)
		text = bytes_text("-");
	width = measure_cell(text);
	g->cells = xreallocarray(g->cells, g->count + 1, sizeof(*g->cells));
	g->cells[g->count] = (struct grid_cell){ .colour = colour };
	buf_append(&g->cells[g->count].text, text);
	heading = &g->cells[g->count++ % g->columns];
	if (width > heading->width)
		heading->width = width;
}

void grid_add(struct grid *g, enum colour colour, const char *format, ...)
{
	char text[32768];
	va_list args;

	va_start(args, format);
	vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	add_grid_cell(g, colour, bytes_text(text));
}

void grid_add_bytes(struct grid *g, struct bytes b)
{
	add_grid_cell(g, COLOUR_NONE, b);
}

void grid_add_text(struct grid *g, const char *text)
{
	grid_add(g, COLOUR_NONE, "%s", text);
}

void grid_finish(struct grid *g)
{
	for (size_t i = 0; i < g->count; i++) {
		struct grid_cell *c = &g->cells[i];

		if (c->colour == COLOUR_NONE)
			output_escaped(stdout, buf_bytes(&c->text));
		else
			output_coloured(c->colour, buf_text(&c->text));
		if ((i + 1) % g->columns == 0)
			putchar('\n');
		else
			printf("%*s",
			    (int)(g->cells[i % g->columns].width + 2 - measure_cell(buf_bytes(&c->text))),
			    "");
		buf_free(&c->text);
	}
	free(g->cells);
}
