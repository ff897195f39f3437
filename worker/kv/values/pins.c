#include "worker/kv/values/pins.h"

#include <limits.h>
#include <stdlib.h>

#include "worker/kv/values/value_frame.h"

struct pinned_file {
	struct value_place whole; /* the file, up to its size when the pins were made */
	uint8_t *bits; /* one for each stride; set if a pinned value begins there */
};

struct pins {
	size_t stride; /* bytes for each bit; no two values begin within one */
	struct pinned_file *files; /* by rising number */
	size_t count;
};

struct pins *pins_new(const struct ledger *l, size_t value_bytes_least)
{
	struct pins *p = xcalloc(1, sizeof(*p));

	p->stride = (size_t)value_frame_bytes(0, value_bytes_least);
	p->files = xcalloc(l->count + 1, sizeof(*p->files));
	for (size_t i = 0; i < l->count; i++) {
		const struct ledger_file *f = &l->files[i];

		if (f->now.live < f->now.size)
			p->files[p->count++] = (struct pinned_file){ { f->number, 0, (uint32_t)f->now.size },
				xcalloc((size_t)f->now.size / p->stride / CHAR_BIT + 1, 1) };
	}
	return p;
}

void pins_free(struct pins *p)
{
	if (p == NULL)
		return;
	for (size_t i = 0; i < p->count; i++)
		free(p->files[i].bits);
	free(p->files);
	free(p);
}

static int compare_pinned_file(const void *number, const void *file)
{
	uint64_t a = *(const uint64_t *)number, b = ((const struct pinned_file *)file)->whole.file;

	return (a > b) - (a < b);
}

/* Returns NULL if the value is not covered. */
static uint8_t *find_pin(const struct pins *p, struct value_place value, uint8_t *mask)
{
	const struct pinned_file *f =
	    bsearch(&value.file, p->files, p->count, sizeof(*p->files), compare_pinned_file);
	size_t bit = value.offset / p->stride;

	*mask = (uint8_t)(1U << bit % CHAR_BIT);
	return f != NULL && value.offset < f->whole.size ? &f->bits[bit / CHAR_BIT] : NULL;
}

void pins_add(struct pins *p, struct value_place value)
{
	uint8_t mask = 0, *byte = p == NULL ? NULL : find_pin(p, value, &mask);

	if (byte != NULL)
		*byte |= mask;
}

bool pins_have(const struct pins *p, struct value_place value)
{
	uint8_t mask;
	const uint8_t *byte = find_pin(p, value, &mask);

	return byte == NULL || (*byte & mask) != 0;
}

size_t pins_file_count(const struct pins *p)
{
	return p->count;
}

struct value_place pins_file(const struct pins *p, size_t i)
{
	return p->files[i].whole;
}
