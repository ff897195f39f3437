#include "worker/backup/chain/course.h"

#include <stdlib.h>

struct course_draft {
	struct course *course;
	/* The next of each: */
	const struct chain_file *base, *bases_end;
	size_t delta;
};

static void add_leg(struct course *c, enum leg_kind kind, const struct chain_file *file)
{
	if (c->count == c->cap) {
		c->cap = 2 * c->cap + 16;
		c->legs = xreallocarray(c->legs, c->cap, sizeof(*c->legs));
	}
	c->legs[c->count++] = (struct leg){ .kind = kind, .file = file, .after = c->end };
}

static void add_base_legs(struct course_draft *d, uint64_t index)
{
	for (; d->base < d->bases_end && d->base->end.index <= index; d->base++)
		add_leg(d->course, LEG_BASE, d->base);
}

/* Adds the chain that follows the course's end. Returns its stray, or NULL. */
static const struct chain_file *add_chain_legs(struct course_draft *d)
{
	struct course *c = d->course;
	struct chain chain = { .end = c->end };

	for (size_t i = d->delta; i < c->deltas.count; i++) {
		const struct chain_file *f = &c->deltas.list[i];

		if (chain_advance(&chain, f)) {
			add_base_legs(d, f->end.index - 1);
			add_leg(c, LEG_DELTA, f);
			c->end = f->end;
		}
	}
	add_base_legs(d, c->end.index);
	while (d->delta < c->deltas.count && c->deltas.list[d->delta].end.index <= c->end.index)
		d->delta++;
	return d->delta < c->deltas.count ? &c->deltas.list[d->delta] : NULL;
}

/* The deltas may go on before the next base does. */
static struct backup_point find_end_of_gap(const struct course_draft *d, const struct chain_file *stray)
{
	struct backup_point p = { .index = UINT64_MAX, .revision = d->course->end.revision };

	if (stray != NULL && chain_file_is_cut(stray))
		p = stray->end;
	else if (stray != NULL)
		p.index = stray->end.index - stray->entries;
	return d->base < d->bases_end && d->base->end.index <= p.index ? d->base->end : p;
}

enum err course_make(
    const struct inventory *v, const struct chain_files *bases, size_t first, struct course *out)
{
	struct course_draft d = { out, &bases->list[first], bases->list + bases->count, 0 };
	const struct chain_file *stray;
	enum err e;

	*out = (struct course){ .end = d.base->end };
	if ((e = inventory_deltas(v, out->end.index, &out->deltas)) != ERR_OK)
		return e;
	while ((stray = add_chain_legs(&d)) != NULL || d.base < d.bases_end) {
		add_leg(out, LEG_GAP, stray);
		out->end = find_end_of_gap(&d, stray);
	}
	return ERR_OK;
}

void course_free(struct course *c)
{
	free(c->legs);
	free(c->deltas.list);
}
