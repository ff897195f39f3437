#include "worker/kv/values/read_ahead.h"

#include <string.h>

#define CHUNK_BYTES (32U * 1024)
/* Beyond this, copying a value twice costs more than a system call. It also bounds the gap between two values in a row. */
#define SMALL_BYTES 2048U
#define IN_A_ROW_LEAST 3

void read_ahead_fini(struct read_ahead *a)
{
	buf_free(&a->bytes);
}

void read_ahead_forget(struct read_ahead *a)
{
	a->last.file = a->chunk.file = 0;
}

static uint64_t end_of_place(struct value_place p)
{
	return (uint64_t)p.offset + p.size;
}

static bool lies_within(struct value_place p, struct value_place whole)
{
	return p.file == whole.file && p.offset >= whole.offset && end_of_place(p) <= end_of_place(whole);
}

/* Is `p` a small value that closely follows `before`? If `before` is a chunk, `p` may begin within it. */
static bool comes_after(struct value_place p, struct value_place before)
{
	return p.file == before.file && p.size <= SMALL_BYTES && end_of_place(p) > end_of_place(before) &&
	       p.offset <= end_of_place(before) + SMALL_BYTES;
}

/* A chunk that is not cached is still noted, so that each of its values does not ask for it again. */
static enum err read_chunk(
    struct read_ahead *a, struct value_files *files, const struct ledger_file *f, uint32_t offset)
{
	uint64_t left = f != NULL && f->now.size > offset ? f->now.size - offset : 0;
	enum err e;

	if (left == 0)
		return ERR_OK;
	a->chunk =
	    (struct value_place){ f->number, offset, left < CHUNK_BYTES ? (uint32_t)left : CHUNK_BYTES };
	buf_clear(&a->bytes);
	if ((e = files->ops->read(files, a->chunk, VALUE_IF_CACHED, buf_reserve(&a->bytes, a->chunk.size))) ==
	    ERR_OK)
		a->bytes.size = a->chunk.size;
	return e == ERR_BUSY ? ERR_OK : e;
}

enum err read_ahead_value(struct read_ahead *a, struct value_files *files, struct ledger *ledger,
    struct value_place place, enum value_access access, uint8_t *to)
{
	enum err e;

	if (!lies_within(place, a->chunk)) {
		a->in_a_row = comes_after(place, a->last) ? a->in_a_row + 1 : 0;
		a->last = place;
		/* Values that were overwritten since lie elsewhere, and do not end the row of chunks. */
		if ((a->in_a_row >= IN_A_ROW_LEAST || comes_after(place, a->chunk)) &&
		    (e = read_chunk(a, files, ledger_find(ledger, place.file), place.offset)) != ERR_OK)
			return e;
	}
	if (a->bytes.size == 0 || !lies_within(place, a->chunk))
		return files->ops->read(files, place, access, to);
	memcpy(to, a->bytes.data + (place.offset - a->chunk.offset), place.size);
	return ERR_OK;
}
