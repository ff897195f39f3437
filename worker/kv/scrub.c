#include "worker/kv/scrub.h"

#include <stdlib.h>

#include "worker/kv/hash.h"
#include "worker/kv/state.h"
#include "worker/kv/values/value_frame.h"

/* Each record counts as this many bytes beyond its size. */
#define SCRUB_RECORD_COST 256
/* So many records share one count, which costs as much as four gets. Few leaves of the tree have fewer. */
#define COUNTED_RECORDS 16

struct scrub {
	uint64_t offset; /* in the table's files */
	bool table_is_read;
	struct value_cursor values;
	uint64_t last_value_file; /* later ones were made after the table was read */
	/* Everything below this table and key has been hashed. TABLE_META: the files are still being read back. */
	enum kv_table table;
	struct buf from;
	struct kv_hash sum; /* of those records, as they are now */
	uint64_t bytes, records;
	bool marked; /* this step has found a value file damaged */
};

/* One scan of one table. */
struct scrub_slice {
	struct scrub *scrub;
	struct table *stored;
	struct table *scanned; /* lacks the deleted rows that are not removed yet */
	struct values *values;
	size_t left; /* bytes */
	struct buf found;
	bool has_counts; /* the table keeps them, and does not scan for them */
	struct buf counted_to;
	uint64_t uncounted; /* the records that were scanned from that key on */
	enum err error;
	const char *damage;
};

void scrub_free(struct scrub *s)
{
	if (s == NULL)
		return;
	buf_free(&s->values.chunk);
	buf_free(&s->from);
	free(s);
}

static bool is_scrubbed(const struct scrub *s, enum kv_table table, struct bytes key)
{
	return table < s->table || (table == s->table && bytes_compare(key, buf_bytes(&s->from)) < 0);
}

void scrub_note(struct scrub *s, const struct kv_change *c)
{
	if (!is_scrubbed(s, c->table, c->key))
		return;
	if (c->old_record.size > 0)
		hash_subtract(&s->sum, c->table, c->key, c->old_record);
	if (c->new_record.size > 0)
		hash_add(&s->sum, c->table, c->key, c->new_record);
}

/* A scan follows the leaves of a tree, and a get its inner pages. A lost write may have hit either, so each
 * key that the scan finds is also looked up. */
static bool check_place(struct scrub_slice *p, struct bytes key)
{
	buf_clear(&p->found);
	if (is_scrubbed(p->scrub, p->scrub->table, key))
		p->damage = "its keys are out of order";
	else if ((p->error = table_get(p->stored, p->scrub->table, key, &p->found)) == ERR_NOT_FOUND)
		p->damage = "a scan finds a key that a get does not";
	if (p->damage != NULL)
		p->error = ERR_DAMAGED;
	return p->error == ERR_OK;
}

/* An inner page also says how many keys lie below it. An old one may lead to every key, but miscount them, or still have a leaf that was freed. */
static bool check_count(struct scrub_slice *p, struct bytes to)
{
	uint64_t count = p->uncounted;

	if (p->has_counts)
		p->error = table_count(p->scanned, p->scrub->table, buf_bytes(&p->counted_to), to, &count);
	if (p->error == ERR_OK && count != p->uncounted) {
		p->damage = "a count differs from a scan";
		p->error = ERR_DAMAGED;
	}
	buf_clear(&p->counted_to);
	buf_append(&p->counted_to, to);
	p->uncounted = 0;
	return p->error == ERR_OK;
}

/* The frames of a damaged file were not all read, so its live values are checked here. */
static enum err check_scrubbed_value(struct values *v, struct bytes key, struct bytes row, size_t *cost)
{
	enum err e = values_check(v, key, row);

	if (e != ERR_OK || !values_is_suspect(v, row))
		return e;
	*cost += row_record_bytes(row);
	return values_load(v, key, &row);
}

static bool on_scrubbed_record(void *arg, struct bytes key, struct bytes record)
{
	struct scrub_slice *p = arg;
	struct scrub *s = p->scrub;
	size_t cost = key.size + record.size + SCRUB_RECORD_COST;

	if (check_place(p, key) && s->table == TABLE_KEYS)
		p->error = check_scrubbed_value(p->values, key, record, &cost);
	if (p->error != ERR_OK)
		return false;
	hash_add(&s->sum, s->table, key, record);
	s->bytes += key.size + record.size;
	s->records++;
	/* The least key after this one. */
	buf_clear(&s->from);
	buf_append(&s->from, key);
	buf_extend(&s->from, 1);
	p->left -= cost < p->left ? cost : p->left;
	if ((++p->uncounted == COUNTED_RECORDS || p->left == 0) && !check_count(p, buf_bytes(&s->from)))
		return false;
	return p->left > 0;
}

static enum err hash_records(struct kv *kv, size_t bytes, const char **damage)
{
	struct scrub *s = kv->scrub;
	struct scrub_slice p = {
		.scrub = s, .stored = overlay_below(kv->overlay), .values = &kv->values, .left = bytes
	};
	struct buf from = { 0 };
	enum err e = ERR_OK;

	p.scanned = kv->table;
	p.has_counts = table_facts(p.stored).counted;
	buf_append(&p.counted_to, buf_bytes(&s->from));
	while (e == ERR_OK && p.left > 0 && s->table <= TABLE_LAST) {
		/* A copy, because the scan moves s->from. */
		buf_clear(&from);
		buf_append(&from, buf_bytes(&s->from));
		if ((e = table_scan(kv->table, s->table, buf_bytes(&from), on_scrubbed_record, &p)) == ERR_OK)
			e = p.error;
		if (e == ERR_OK && p.left > 0 && !check_count(&p, (struct bytes){ 0 }))
			e = p.error;
		if (e == ERR_OK && p.left > 0) {
			s->table++;
			buf_clear(&s->from);
		}
	}
	buf_free(&from);
	buf_free(&p.found);
	buf_free(&p.counted_to);
	*damage = p.damage;
	/* A value is ordered, and the next step begins with its row. */
	return e == ERR_BUSY ? ERR_OK : e;
}

/* Returns NULL when all are read. A retired file has nothing that the state depends on. */
static struct ledger_file *next_scrubbed_file(struct scrub *s, const struct values *v)
{
	const struct ledger *l = &v->ledger;

	for (size_t i = 0; i < l->count && l->files[i].number <= s->last_value_file; i++) {
		struct ledger_file *f = &l->files[i];
		uint64_t offset = f->number == s->values.file ? s->values.offset : 0;

		if (f->number < s->values.file || values_is_retired(v, f) || f->damaged ||
		    offset >= f->stored_size)
			continue;
		if (f->number != s->values.file)
			s->values = (struct value_cursor){ .file = f->number, .chunk = s->values.chunk };
		return f;
	}
	return NULL;
}

static enum err read_values_back(struct kv *kv, size_t bytes)
{
	struct scrub *s = kv->scrub;
	struct value_files *files = kv->values.files;
	struct ledger_file *f = files == NULL ? NULL : next_scrubbed_file(s, &kv->values);
	uint64_t before = s->values.offset;
	enum err e = ERR_OK;

	if (f == NULL) {
		buf_free(&s->values.chunk);
		s->table++;
		return ERR_OK;
	}
	if (before == 0 && s->values.ordered == 0)
		e = files->ops->reopen(files, f->number);
	s->values.stuck = e == ERR_DAMAGED;
	if (e == ERR_OK)
		e = value_frames_read(
		    &kv->values, &s->values, f->stored_size, bytes, VALUE_FROM_DEVICE, NULL, NULL);
	s->bytes += s->values.offset - before;
	if (!s->values.stuck)
		return e;
	values_mark_damaged(&kv->values, f);
	s->marked = true;
	return ERR_OK;
}

static enum err read_table_back(struct kv *kv, size_t bytes)
{
	struct scrub *s = kv->scrub;
	struct table *stored = overlay_below(kv->overlay);
	struct prefetch *prefetch = kv->values.prefetch;
	struct value_fetch *fetched = prefetch == NULL ? NULL : prefetch->last.fetch, *planned = NULL;
	bool more;
	enum err e;

	if (prefetch != NULL && fetched == NULL &&
	    (planned = table_plan_read_back(stored, s->offset, bytes)) != NULL) {
		prefetch_order_fetch(prefetch, planned);
		return ERR_OK;
	}
	e = table_read_back(stored, fetched, &s->offset, bytes, &more);
	s->bytes = s->offset;
	s->table_is_read = !more;
	s->last_value_file = kv->values.ledger.head.last;
	if (!more && s->last_value_file == 0)
		s->table++;
	return e;
}

enum err scrub_step(struct kv *kv, size_t bytes, struct scrub_progress *out)
{
	struct scrub *s = kv->scrub != NULL ? kv->scrub : (kv->scrub = xcalloc(1, sizeof(*s)));
	const char *damage = NULL;
	enum err e;

	if (s->table != TABLE_META)
		e = hash_records(kv, bytes, &damage);
	else
		e = s->table_is_read ? read_values_back(kv, bytes) : read_table_back(kv, bytes);
	*out = (struct scrub_progress){
		.bytes = s->bytes, .records = s->records, .marked = s->marked, .damage = damage
	};
	s->marked = false;
	if (e != ERR_OK || s->table <= TABLE_LAST)
		return e;
	if (!hash_equal(s->sum, kv->meta.hash)) {
		out->damage = "its records do not add up to the state hash";
		return ERR_DAMAGED;
	}
	out->done = true;
	scrub_free(s);
	kv->scrub = NULL;
	return ERR_OK;
}
