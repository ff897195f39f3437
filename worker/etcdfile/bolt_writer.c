#define _GNU_SOURCE /* qsort_r */
#include "worker/etcdfile/bolt_writer.h"

#include <openssl/evp.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/wire.h"
#include "worker/etcdfile/bolt_format.h"

#define PAGE_BYTES ((size_t)4096)
/* A node takes further pages for this many items, so that the padding of rows of a few KiB stays small. */
#define NODE_ITEMS_LEAST 4

/* A row, or the reference to a node. */
struct bolt_item {
	uint64_t key_at; /* in `keys` */
	uint64_t
	    target; /* where the spool has the value; the size of a late one's name, which follows the key; or a page */
	uint32_t key_bytes, value_bytes;
	uint16_t bucket;
	bool is_late;
};

enum node_content { OF_ROWS, OF_NODES, OF_BUCKETS };

struct bolt_node {
	struct bolt_head head;
	size_t first; /* of its items */
	enum node_content content;
	size_t late_bytes;
};

struct bolt_writer {
	struct file_work *work;
	const char *const *buckets;
	struct spool *spool;
	struct buf keys;
	struct buf items, nodes; /* arrays */
	uint64_t pages, root;
	struct buf late; /* the supplied values; the first `late_read` bytes are in the file */
	size_t late_read, next_late; /* the latter is the first item that may lack its value */
	size_t nodes_read;
	EVP_MD_CTX *sha; /* NULL: the file has not begun */
};

struct bolt_writer *bolt_writer_new(struct file_work *w, struct spool *spool, const char *const *buckets)
{
	struct bolt_writer *b = xmalloc(sizeof(*b));

	*b = (struct bolt_writer){ .work = w, .buckets = buckets, .spool = spool, .pages = 2 };
	return b;
}

void bolt_writer_free(struct bolt_writer *b)
{
	if (b == NULL)
		return;
	buf_free(&b->late);
	buf_free(&b->keys);
	buf_free(&b->items);
	buf_free(&b->nodes);
	EVP_MD_CTX_free(b->sha);
	free(b);
}

static struct bolt_item *item_at(const struct bolt_writer *b, size_t i)
{
	return (struct bolt_item *)b->items.data + i;
}

static size_t count_items(const struct bolt_writer *b)
{
	return b->items.size / sizeof(struct bolt_item);
}

static struct bytes key_of_item(const struct bolt_writer *b, const struct bolt_item *item)
{
	return bytes_of(b->keys.data + item->key_at, item->key_bytes);
}

static void add_bolt_item(struct bolt_writer *b, struct bytes key, struct bolt_item item)
{
	item.key_at = b->keys.size;
	item.key_bytes = (uint32_t)key.size;
	buf_append(&b->keys, key);
	buf_append(&b->items, bytes_of(&item, sizeof(item)));
}

void bolt_writer_add(struct bolt_writer *b, unsigned bucket, struct bytes key, struct bytes value)
{
	add_bolt_item(b, key,
	    (struct bolt_item){ .target = spool_add(b->spool, value),
		.value_bytes = (uint32_t)value.size,
		.bucket = (uint16_t)bucket });
}

void bolt_writer_add_late(
    struct bolt_writer *b, unsigned bucket, struct bytes key, size_t value_bytes, struct bytes name)
{
	add_bolt_item(b, key,
	    (struct bolt_item){ .target = name.size,
		.value_bytes = (uint32_t)value_bytes,
		.bucket = (uint16_t)bucket,
		.is_late = true });
	buf_append(&b->keys, name);
}

size_t bolt_writer_next_row(const struct bolt_writer *b)
{
	return count_items(b);
}

void bolt_writer_shorten(struct bolt_writer *b, size_t row, size_t value_bytes)
{
	item_at(b, row)->value_bytes = (uint32_t)value_bytes;
}

/* --- the plan: the metas come first, and must know the root --- */

static int compare_bolt_items(const void *first, const void *second, void *writer)
{
	const struct bolt_item *a = first, *b = second;

	return a->bucket != b->bucket ? (int)a->bucket - (int)b->bucket
				      : bytes_compare(key_of_item(writer, a), key_of_item(writer, b));
}

/* Plans a node that begins with this item. bbolt takes no branch of one item, so it never leaves a single one over. */
static struct bolt_node plan_bolt_node(
    struct bolt_writer *b, size_t first, size_t end, enum node_content content)
{
	struct bolt_node n = { { .page = b->pages, .kind = content == OF_NODES ? BOLT_BRANCH : BOLT_LEAF },
		first, content, 0 };
	size_t bytes = sizeof(n.head);

	for (size_t i = first; i < end; i++, n.head.count++) {
		const size_t more =
		    sizeof(union bolt_element) + item_at(b, i)->key_bytes + item_at(b, i)->value_bytes;

		if (n.head.count >= NODE_ITEMS_LEAST && bytes + more > roundup(bytes, PAGE_BYTES) &&
		    i + 1 < end)
			break;
		bytes += more;
		n.late_bytes += item_at(b, i)->is_late ? item_at(b, i)->value_bytes : 0;
	}
	n.head.overflow = (uint32_t)((bytes - 1) / PAGE_BYTES);
	b->pages += 1 + (uint64_t)n.head.overflow;
	buf_append(&b->nodes, bytes_of(&n, sizeof(n)));
	return n;
}

/* Returns its root. */
static uint64_t plan_bolt_tree(struct bolt_writer *b, size_t first, size_t end, enum node_content content)
{
	const size_t parents = count_items(b), count = end - first;

	do {
		const struct bolt_node n = plan_bolt_node(b, first, end, content);
		struct bolt_item parent = { .target = n.head.page };

		if (n.head.count == count)
			return n.head.page;
		parent.key_at = item_at(b, first)->key_at;
		parent.key_bytes = item_at(b, first)->key_bytes;
		buf_append(&b->items, bytes_of(&parent, sizeof(parent)));
		first += n.head.count;
	} while (first < end);
	return plan_bolt_tree(b, parents, count_items(b), OF_NODES);
}

static uint64_t plan_bolt_file(struct bolt_writer *b)
{
	const size_t rows = count_items(b);
	size_t buckets = 0, end = 0;

	for (; b->buckets[buckets] != NULL; buckets++)
		add_bolt_item(b, bytes_text(b->buckets[buckets]),
		    (struct bolt_item){ .value_bytes = sizeof(struct bolt_bucket) });
	qsort_r(b->items.data, rows, sizeof(struct bolt_item), compare_bolt_items, b);
	for (size_t i = 0; i < buckets; i++) {
		const size_t first = end;
		uint64_t root;

		while (end < rows && item_at(b, end)->bucket == i)
			end++;
		root = plan_bolt_tree(b, first, end, OF_ROWS);
		item_at(b, rows + i)->target = root;
	}
	return plan_bolt_tree(b, rows, rows + buckets, OF_BUCKETS);
}

void bolt_writer_plan(struct bolt_writer *b, struct buf *names)
{
	b->root = plan_bolt_file(b);
	for (const struct bolt_item *item = item_at(b, 0); item < item_at(b, count_items(b)); item++)
		if (item->is_late)
			wire_put_bytes(
			    names, bytes_of(b->keys.data + item->key_at + item->key_bytes, item->target));
}

/* --- late values --- */

void bolt_writer_supply(struct bolt_writer *b, struct bytes value)
{
	while (b->next_late < count_items(b) && !item_at(b, b->next_late)->is_late)
		b->next_late++;
	if (b->next_late == count_items(b) || item_at(b, b->next_late++)->value_bytes != value.size)
		work_fail(b->work, ERR_DAMAGED, "a value has changed since it was first read");
	if (b->late_read > 0) {
		b->late.size -= b->late_read;
		memmove(b->late.data, b->late.data + b->late_read, b->late.size);
		b->late_read = 0;
	}
	buf_append(&b->late, value);
}

/* NULL after the last one. */
static const struct bolt_node *next_bolt_node(const struct bolt_writer *b)
{
	return b->nodes_read < b->nodes.size / sizeof(struct bolt_node)
		   ? (struct bolt_node *)b->nodes.data + b->nodes_read
		   : NULL;
}

bool bolt_writer_waits(const struct bolt_writer *b)
{
	return next_bolt_node(b) != NULL && next_bolt_node(b)->late_bytes > b->late.size - b->late_read;
}

/* --- pages --- */

static void put_bolt_metas(const struct bolt_writer *b, struct buf *out)
{
	for (uint64_t page = 0; page < 2; page++) {
		struct bolt_meta meta = { .head = { .page = page, .kind = BOLT_META },
			.magic = BOLT_MAGIC,
			.version = BOLT_VERSION,
			.page_bytes = PAGE_BYTES,
			.root = b->root,
			.freelist = UINT64_MAX,
			.pages = b->pages,
			.txid = page };

		meta.checksum = bolt_checksum(&meta);
		buf_append(out, bytes_of(&meta, sizeof(meta)));
		buf_extend(out, PAGE_BYTES - sizeof(meta));
	}
}

static void put_bolt_value(struct bolt_writer *b, const struct bolt_item *item, struct buf *out)
{
	if (item->is_late) {
		buf_append(out, bytes_of(b->late.data + b->late_read, item->value_bytes));
		b->late_read += item->value_bytes;
	} else {
		spool_read(b->spool, b->work, item->target, item->value_bytes, out);
	}
}

static void put_bolt_node(struct bolt_writer *b, const struct bolt_node *n, struct buf *out)
{
	const struct bolt_item *first = item_at(b, n->first), *end = first + n->head.count;
	const size_t size_after = out->size + (1 + (size_t)n->head.overflow) * PAGE_BYTES;
	uint32_t offset = n->head.count * (uint32_t)sizeof(union bolt_element);

	buf_append(out, bytes_of(&n->head, sizeof(n->head)));
	for (const struct bolt_item *item = first; item < end; item++) {
		union bolt_element e = { .leaf = { n->content == OF_BUCKETS, offset, item->key_bytes,
					     item->value_bytes } };

		if (n->content == OF_NODES)
			e = (union bolt_element){ .branch = { offset, item->key_bytes, item->target } };
		buf_append(out, bytes_of(&e, sizeof(e)));
		offset += item->key_bytes + item->value_bytes - (uint32_t)sizeof(e);
	}
	for (const struct bolt_item *item = first; item < end; item++) {
		buf_append(out, key_of_item(b, item));
		if (n->content == OF_BUCKETS)
			buf_append(
			    out, bytes_of(&(struct bolt_bucket){ .root = item->target }, item->value_bytes));
		else
			put_bolt_value(b, item, out);
	}
	buf_extend(out, size_after - out->size);
}

bool bolt_writer_read(struct bolt_writer *b, size_t bytes, struct buf *out)
{
	const size_t start = out->size;
	bool more;

	if (b->sha == NULL) {
		b->sha = EVP_MD_CTX_new();
		EVP_DigestInit(b->sha, EVP_sha256());
		put_bolt_metas(b, out);
	}
	for (; (more = next_bolt_node(b) != NULL) && !bolt_writer_waits(b) && out->size - start < bytes;
	    b->nodes_read++)
		put_bolt_node(b, next_bolt_node(b), out);
	EVP_DigestUpdate(b->sha, out->data + start, out->size - start);
	if (!more)
		EVP_DigestFinal(b->sha, buf_extend(out, BOLT_DIGEST_BYTES), NULL);
	return more && b->work->error == ERR_OK;
}
