#define _GNU_SOURCE /* memmem */
#include "worker/kv/txn/usage.h"

#include <string.h>

#include "worker/kv/txn/page.h"

/* The sums of a folder in which the scan stands. */
struct open_folder {
	size_t name_size; /* its name is this much of the last key */
	uint64_t keys, bytes;
};

struct large_key {
	struct buf name;
	uint64_t bytes; /* 0: the place is free */
};

/* One page that is being added up. The keys of a folder follow each other, so only the folders of the last key are open. */
struct usage_page {
	struct run *run;
	const struct kv_step *step;
	struct kv_step_result *result;
	enum err e;
	uint64_t keys_left; /* until the page is full */
	uint64_t read_bytes; /* of keys and rows */
	size_t start; /* of the page in run->out */
	struct buf last; /* the last key that was counted */
	size_t depth; /* of the innermost open folder */
	struct open_folder open[KV_USAGE_DEPTH_MAX + 1]; /* by depth; the first is the prefix */
	struct large_key largest[KV_USAGE_LARGEST]; /* in falling order */
};

static void put_open_folder(const struct usage_page *p, struct bytes name)
{
	const struct open_folder *f = &p->open[p->depth];

	kv_usage_put(
	    p->run->out, &(struct kv_usage){
			     .name = name, .depth = (uint8_t)p->depth, .keys = f->keys, .bytes = f->bytes });
}

/* Closes the folders that do not hold this key, innermost first. */
static void close_folders_before(struct usage_page *p, struct bytes key)
{
	for (; p->depth > 0; p->depth--) {
		const struct open_folder *f = &p->open[p->depth];
		struct bytes name = bytes_of(p->last.data, f->name_size);

		if (bytes_begins(key, name))
			return;
		put_open_folder(p, name);
		p->result->count++;
		p->open[p->depth - 1].keys += f->keys;
		p->open[p->depth - 1].bytes += f->bytes;
	}
}

static void open_folders_of(struct usage_page *p, struct bytes key)
{
	const struct bytes separator = p->step->value;

	while (p->depth < p->step->number) {
		size_t from = p->open[p->depth].name_size;
		const uint8_t *found =
		    memmem(key.data + from, key.size - from, separator.data, separator.size);

		if (found == NULL)
			return;
		p->open[++p->depth] =
		    (struct open_folder){ .name_size = (size_t)(found - key.data) + separator.size };
	}
}

static void rank_key_by_size(struct usage_page *p, struct bytes key, uint64_t bytes)
{
	size_t place = KV_USAGE_LARGEST - 1;
	struct buf name = p->largest[place].name; /* of the key that drops out */

	if (bytes <= p->largest[place].bytes)
		return;
	for (; place > 0 && bytes > p->largest[place - 1].bytes; place--)
		p->largest[place] = p->largest[place - 1];
	buf_clear(&name);
	buf_append(&name, key);
	p->largest[place] = (struct large_key){ name, bytes };
}

/* Frees their names. */
static void put_largest_keys(struct usage_page *p)
{
	for (struct large_key *k = p->largest; k < p->largest + KV_USAGE_LARGEST && k->bytes > 0; k++) {
		kv_usage_put(p->run->out,
		    &(struct kv_usage){ .name = buf_bytes(&k->name), .keys = 1, .bytes = k->bytes });
		buf_free(&k->name);
	}
}

static bool is_usage_page_full(const struct usage_page *p)
{
	return p->keys_left == 0 || p->read_bytes > KV_USAGE_READ_BYTES_MAX ||
	       p->run->out->size - p->start > KV_USAGE_PAGE_BYTES_MAX;
}

static bool count_usage_of_key(void *arg, struct bytes key, struct bytes row)
{
	struct usage_page *p = arg;
	struct record record;

	if (is_usage_page_full(p)) {
		p->result->more = 1;
		return false;
	}
	if ((p->e = record_get(row, &record)) != ERR_OK)
		return false;
	close_folders_before(p, key);
	open_folders_of(p, key);
	p->open[p->depth].keys++;
	p->open[p->depth].bytes += record_usage(key, &record);
	rank_key_by_size(p, key, record_usage(key, &record));
	p->keys_left--;
	p->read_bytes += key.size + row.size - (row_record_bytes(row) - row_bytes_without_byline(row));
	buf_clear(&p->last);
	buf_append(&p->last, key);
	return true;
}

enum err step_usage(struct run *r, const struct kv_step *s, struct kv_step_result *result)
{
	const uint64_t scanned_before = r->view->scanned_bytes;
	struct range rest = range_of(SCOPE_PREFIX, s->key, s->to, &r->kv->range_end), piece;
	const struct coverage readable = permit_readable_parts(&r->permit, REALM_KEYS, rest);
	struct usage_page p = {
		.run = r,
		.step = s,
		.result = result,
		.keys_left = s->limit > 0 && s->limit < KV_USAGE_KEYS_MAX ? s->limit : KV_USAGE_KEYS_MAX,
		.start = r->out->size,
		.open = { { .name_size = s->key.size } },
	};
	enum err e = ERR_OK;

	result->partial = !permit_reads_all(&r->permit, REALM_KEYS, rest);
	rest = range_after(rest, s->after, false, &r->kv->page_start);
	for (size_t i = 0; i < readable.count && e == ERR_OK && p.e == ERR_OK && !result->more; i++)
		if (range_intersect(readable.ranges[i], rest, &piece))
			e = view_scan(r->view, TABLE_KEYS, piece, false, count_usage_of_key, &p);
	close_folders_before(&p, bytes_text(""));
	put_open_folder(&p, buf_bytes(&p.last));
	put_largest_keys(&p);
	buf_free(&p.last);
	/* The view has charged each row with its value. A page of large values would exceed the budget, although none was read. */
	r->view->scanned_bytes = scanned_before + p.read_bytes;
	return e != ERR_OK ? e : p.e;
}
