#include "worker/etcdfile/key_census.h"

#include <stdlib.h>
#include <uthash.h>

#include "worker/etcdfile/schema.h"

struct census_row {
	uint64_t name; /* the hash of its key */
	uint64_t number : 40, tree_bytes : 24;
	uint64_t share; /* the hash of the whole record; 0: a deletion */
};

/* A key of a lease. The one with an empty key begins the list of the lease. */
struct attachment {
	UT_hash_handle hh;
	struct attachment *next;
	size_t key_bytes;
	uint8_t id[]; /* the lease (u64) and the key */
};

struct key_census {
	const struct bolt *db;
	struct buf rows; /* after key_census_finish(): the last one of each key, by name */
	uint64_t added_rows, compacted_rows;
	struct attachment *attachments;
	bool has_stored_attachments;
	struct buf room;
};

struct key_census *key_census_new(const struct bolt *db)
{
	struct key_census *c = xmalloc(sizeof(*c));

	*c = (struct key_census){ .db = db, .has_stored_attachments = db == NULL };
	return c;
}

void key_census_free(struct key_census *c)
{
	struct attachment *a;

	if (c == NULL)
		return;
	a = c->attachments;
	HASH_CLEAR(hh, c->attachments);
	while (a != NULL) {
		struct attachment *next = a->hh.next;

		free(a);
		a = next;
	}
	buf_free(&c->rows);
	buf_free(&c->room);
	free(c);
}

/* --- rows --- */

static struct census_row make_census_row(struct key_census *c, const Etcd__KeyValue *kv)
{
	const uint64_t name = hash_bytes(field_bytes(kv->key)).low;

	buf_clear(&c->room);
	wire_put_u64(&c->room, name);
	wire_put_u64(&c->room, hash_bytes(field_bytes(kv->value)).low);
	wire_put_u64(&c->room, (uint64_t)kv->create_revision);
	wire_put_u64(&c->room, (uint64_t)kv->mod_revision);
	wire_put_u64(&c->room, (uint64_t)kv->version);
	wire_put_u64(&c->room, (uint64_t)kv->lease);
	return (struct census_row){ .name = name, .share = hash_bytes(buf_bytes(&c->room)).low };
}

static size_t count_census_rows(const struct key_census *c)
{
	return c->rows.size / sizeof(struct census_row);
}

void key_census_add_row(
    struct key_census *c, const Etcd__KeyValue *kv, bool deletes, bool is_compacted, uint32_t tree_bytes)
{
	struct census_row row = make_census_row(c, kv);

	row.number = c->added_rows++ & ((UINT64_C(1) << 40) - 1);
	row.tree_bytes = tree_bytes & ((1U << 24) - 1);
	if (deletes)
		row.share = 0;
	c->compacted_rows += is_compacted;
	buf_append(&c->rows, bytes_of(&row, sizeof(row)));
}

static int compare_census_names(const void *a, const void *b)
{
	const struct census_row *x = a, *y = b;

	return (x->name > y->name) - (x->name < y->name);
}

static int compare_census_rows(const void *a, const void *b)
{
	const struct census_row *x = a, *y = b;

	return x->name != y->name ? compare_census_names(a, b)
				  : (x->number > y->number) - (x->number < y->number);
}

uint64_t key_census_finish(struct key_census *c, uint64_t *sum, uint64_t *compacted_sum)
{
	struct census_row *rows = (struct census_row *)c->rows.data;
	const size_t count = count_census_rows(c);
	uint64_t replaced = 0;
	size_t kept = 0;

	/* Callers take 0 for unknown, but the lack of keys is known. */
	*sum = *compacted_sum = 1;
	if (count > 0)
		qsort(rows, count, sizeof(*rows), compare_census_rows);
	for (size_t i = 0; i < count; i++) {
		const bool is_last = i + 1 == count || rows[i + 1].name != rows[i].name;

		if (rows[i].number < c->compacted_rows &&
		    (is_last || rows[i + 1].number >= c->compacted_rows))
			*compacted_sum += rows[i].share;
		if (is_last) {
			*sum += rows[i].share;
			rows[kept++] = rows[i];
		} else if (rows[i].tree_bytes > rows[i + 1].tree_bytes) {
			replaced += rows[i + 1].tree_bytes;
			rows[i + 1].tree_bytes = rows[i].tree_bytes;
		} else {
			replaced += rows[i].tree_bytes;
		}
	}
	c->rows.size = kept * sizeof(*rows);
	return replaced;
}

static bool is_row_current(struct key_census *c, const Etcd__KeyValue *kv)
{
	const struct census_row row = make_census_row(c, kv);
	const struct census_row *last = c->rows.size > 0 ? bsearch(&row, c->rows.data, count_census_rows(c),
							       sizeof(row), compare_census_names)
							 : NULL;

	return last != NULL && last->share == row.share;
}

/* --- leases --- */

/* Adds it if it is new. `head` is that of its lease, or NULL if it is one itself. */
static struct attachment *find_attachment(
    struct key_census *c, uint64_t lease, struct bytes key, struct attachment *head)
{
	struct attachment *a;

	buf_clear(&c->room);
	wire_put_u64(&c->room, lease);
	buf_append(&c->room, key);
	HASH_FIND(hh, c->attachments, c->room.data, (unsigned)c->room.size, a);
	if (a != NULL)
		return a;
	a = xcalloc(1, sizeof(*a) + c->room.size);
	a->key_bytes = key.size;
	memcpy(a->id, c->room.data, c->room.size);
	HASH_ADD_KEYPTR(hh, c->attachments, a->id, (unsigned)c->room.size, a);
	if (head != NULL) {
		a->next = head->next;
		head->next = a;
	}
	return a;
}

static struct attachment *find_lease_head(struct key_census *c, uint64_t lease)
{
	return find_attachment(c, lease, bytes_of(NULL, 0), NULL);
}

void key_census_attach(struct key_census *c, uint64_t lease, struct bytes key)
{
	if (lease != 0)
		find_attachment(c, lease, key, find_lease_head(c, lease));
}

static void on_attached_row(void *arg, struct bytes key, struct bytes value)
{
	struct key_census *c = arg;
	Etcd__KeyValue *kv =
	    value.size > 0 ? message_unpack(c->db->work, &etcd__key_value__descriptor, value) : NULL;

	(void)key;
	if (kv != NULL && kv->lease != 0 && is_row_current(c, kv))
		key_census_attach(c, (uint64_t)kv->lease, field_bytes(kv->key));
	message_free(kv);
}

bool key_census_each_attached(
    struct key_census *c, uint64_t lease, bool (*test)(void *arg, struct bytes key), void *arg)
{
	if (!c->has_stored_attachments)
		bolt_walk(c->db, bucket_names[BUCKET_KEY], on_attached_row, c);
	c->has_stored_attachments = true;
	for (const struct attachment *a = find_lease_head(c, lease)->next; a != NULL; a = a->next)
		if (!test(arg, bytes_of(a->id + sizeof(lease), a->key_bytes)))
			return false;
	return true;
}
