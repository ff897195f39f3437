#include "worker/kv/values/prefetch.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "worker/kv/record.h"
#include "worker/kv/values/values.h"

static const struct value_place *places_of_order(const struct prefetch_order *o, size_t *count)
{
	*count = o->places.size / sizeof(struct value_place);
	return (const struct value_place *)o->places.data;
}

static void clear_prefetch_order(struct prefetch_order *o)
{
	free(o->fetch);
	buf_free(&o->places);
	buf_free(&o->load.bytes);
	*o = (struct prefetch_order){ 0 };
}

void prefetch_clear(struct prefetch *p)
{
	clear_prefetch_order(&p->last);
}

void prefetch_begin_step(struct prefetch *p, struct values *v)
{
	v->prefetch = p;
}

void prefetch_end_step(struct prefetch *p, struct values *v)
{
	size_t count = 0;
	const struct value_place *places = places_of_order(&p->next, &count);

	v->prefetch = NULL;
	clear_prefetch_order(&p->last);
	p->last = p->next;
	p->next = (struct prefetch_order){ 0 };
	if (count > 0)
		p->last.fetch = v->files->ops->plan_fetch(v->files, places, count, &p->last.load);
}

bool prefetch_has_order(const struct prefetch *p)
{
	return p->last.fetch != NULL;
}

void prefetch_wait(const struct prefetch *p)
{
	p->last.fetch->wait(p->last.fetch);
}

/* --- for the steps --- */

static bool is_same_place(struct value_place a, struct value_place b)
{
	return a.file == b.file && a.offset == b.offset && a.size == b.size;
}

/* ERR_NOT_FOUND: the fetch has not come to that place. ERR_IO: it has failed there. Most places are taken in their order. */
static enum err take_prefetched(struct prefetch_order *o, struct value_place place, uint8_t *to)
{
	size_t count = 0;
	const struct value_place *places = places_of_order(o, &count);

	for (size_t tries = 0; tries < count; tries++) {
		size_t at = 0;

		if (o->taken == count)
			o->taken = o->taken_bytes = 0;
		at = o->taken_bytes;
		o->taken_bytes += places[o->taken].size;
		if (!is_same_place(places[o->taken++], place))
			continue;
		if (at >= o->load.bytes.size)
			return at == o->load.bytes.size ? ERR_IO : ERR_NOT_FOUND;
		memcpy(to, o->load.bytes.data + at, place.size);
		return ERR_OK;
	}
	return ERR_NOT_FOUND;
}

enum err prefetch_read(struct values *v, struct value_place place, enum value_access access, uint8_t *to)
{
	struct prefetch *p = v->prefetch;
	enum err e = p == NULL ? ERR_IO : take_prefetched(&p->last, place, to);

	/* Only the owner of the files can tell damage from a file that has changed, or whose end is not written yet. */
	if (e == ERR_IO)
		return v->files->ops->read(v->files, place, access, to);
	if (e == ERR_OK || (access == VALUE_WAIT &&
			       (e = v->files->ops->read(v->files, place, VALUE_IF_CACHED, to)) != ERR_BUSY))
		return e;
	assert(p->next.fetch == NULL && p->next.places.size == 0);
	p->next.load.access = access;
	buf_append(&p->next.places, bytes_of(&place, sizeof(place)));
	return ERR_BUSY;
}

void prefetch_order_row(struct prefetch *p, struct bytes row)
{
	size_t count = 0;
	const struct value_place *places = places_of_order(&p->next, &count);
	struct stub stub;

	assert(count > 0);
	if (row_is_stub(row) && stub_get(row, &stub) == ERR_OK && !is_same_place(places[0], stub.place))
		buf_append(&p->next.places, bytes_of(&stub.place, sizeof(stub.place)));
}

void prefetch_order_fetch(struct prefetch *p, struct value_fetch *fetch)
{
	assert(p->next.fetch == NULL && p->next.places.size == 0);
	p->next.fetch = fetch;
}
