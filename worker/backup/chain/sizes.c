#include "worker/backup/chain/sizes.h"

#include <endian.h>

#include "common/crc.h"
#include "common/wire.h"

#define RUN_BYTES (5 * sizeof(uint64_t))

static void remove_written_run(struct written_sizes *s, size_t at)
{
	memmove(&s->runs[at], &s->runs[at + 1], (--s->count - at) * sizeof(s->runs[0]));
}

static bool has_later_base(const struct written_sizes *s, size_t at)
{
	while (++at < s->count)
		if (s->runs[at].names == 0)
			return true;
	return false;
}

static bool is_same_written_run(const struct written_run *a, const struct written_run *b)
{
	if (a->names == 0 || b->names == 0)
		return a->names == b->names && a->last == b->last && a->time_ms == b->time_ms;
	return a->first == b->first;
}

static void insert_written_run(struct written_sizes *s, struct written_run run)
{
	size_t at;

	for (at = 0; at < s->count; at++)
		if (is_same_written_run(&s->runs[at], &run)) {
			remove_written_run(s, at);
			break;
		}
	if (s->count == SIZES_RUNS_MOST)
		remove_written_run(s, s->runs[0].names == 0 && !has_later_base(s, 0));
	for (at = s->count++; at > 0 && s->runs[at - 1].last > run.last; at--)
		s->runs[at] = s->runs[at - 1];
	s->runs[at] = run;
}

static bool has_base_within(const struct written_sizes *s, uint64_t first, uint64_t last)
{
	for (const struct written_run *r = s->runs; r < s->runs + s->count; r++)
		if (r->names == 0 && first <= r->last && r->last <= last)
			return true;
	return false;
}

static uint64_t first_index_of(const struct chain_file *f)
{
	return f->entries == 0 ? f->end.index : f->end.index - f->entries + 1;
}

/* Never 0. Two shippers may write the same entries, in files of slightly different sizes that only their times tell apart. */
static uint64_t add_delta_name(uint64_t names, const struct chain_file *f)
{
	const uint64_t name[] = { htole64(first_index_of(f)), htole64(f->end.index),
		htole64(f->end.time_ms) };

	return (UINT64_C(1) << 32) | crc32c((uint32_t)names, bytes_of(name, sizeof(name)));
}

/* A run ends at a base. The pruning removes the deltas before a base, and would leave a longer run incomplete. */
void sizes_note(struct written_sizes *s, const struct chain_file *f, uint64_t after_ms)
{
	struct written_run run = { first_index_of(f), f->end.index, f->end.time_ms,
		f->entries != 0 ? add_delta_name(0, f) : 0, f->size };

	for (const struct written_run *r = s->runs; r < s->runs + s->count; r++)
		if (f->entries != 0 && r->names != 0 && r->last == f->end.index - f->entries &&
		    r->time_ms == after_ms && !has_base_within(s, r->first, r->last))
			run = (struct written_run){ r->first, run.last, run.time_ms,
				add_delta_name(r->names, f), r->bytes + f->size };
	insert_written_run(s, run);
}

/* This shipper's own word is newer than any heartbeat that it has read, so it goes in last. */
void sizes_merge(struct written_sizes *s, const struct written_sizes *earlier)
{
	const struct written_sizes own = *s;

	*s = *earlier;
	for (size_t i = 0; i < own.count; i++)
		insert_written_run(s, own.runs[i]);
}

uint64_t sizes_of_base(const struct written_sizes *s, const struct chain_file *base)
{
	for (const struct written_run *r = s->runs; r < s->runs + s->count; r++)
		if (r->names == 0 && r->last == base->end.index && r->time_ms == base->end.time_ms)
			return r->bytes;
	return 0;
}

bool sizes_is_base_cut(const struct written_sizes *s, const struct chain_file *base)
{
	return base->size < sizes_of_base(s, base);
}

uint64_t sizes_lack_of_deltas(const struct written_run *run, const struct chain_files *deltas)
{
	uint64_t names = 0;
	uint64_t bytes = 0;

	for (const struct chain_file *f = deltas->list; f < deltas->list + deltas->count; f++)
		if (run->first <= first_index_of(f) && f->end.index <= run->last) {
			names = add_delta_name(names, f);
			bytes += f->size;
		}
	return names != 0 && names == run->names && bytes < run->bytes ? run->bytes - bytes : 0;
}

void sizes_put(struct buf *to, const struct written_sizes *s)
{
	for (const struct written_run *r = s->runs; r < s->runs + s->count; r++) {
		wire_put_u64(to, r->first);
		wire_put_u64(to, r->last);
		wire_put_u64(to, r->time_ms);
		wire_put_u64(to, r->names);
		wire_put_u64(to, r->bytes);
	}
}

void sizes_get(struct bytes encoded, struct written_sizes *out)
{
	out->count = 0;
	for (struct reader r = reader_of(encoded); r.left >= RUN_BYTES;) {
		struct written_run run;

		run.first = wire_get_u64(&r);
		run.last = wire_get_u64(&r);
		run.time_ms = wire_get_u64(&r);
		run.names = wire_get_u64(&r);
		run.bytes = wire_get_u64(&r);
		insert_written_run(out, run);
	}
}
