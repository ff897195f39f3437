#define _GNU_SOURCE /* qsort_r */
#include "worker/etcdfile/bolt_writer.h"

#include <openssl/evp.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#include "worker/etcdfile/bolt_format.h"

#define PAGE_BYTES ((size_t)4096)
#define SPOOLED_BYTES ((size_t)1 << 20)
/* A node takes further pages for this many items, so that the padding of rows of a few KiB stays small. */
#define NODE_ITEMS_LEAST 4

/* A row, or the reference to a node. */
struct bolt_item {
	uint64_t key_at; /* in `keys` */
	uint64_t target; /* where the spool has the value; or a page */
	uint32_t key_bytes, value_bytes, bucket;
};

enum node_content { OF_ROWS, OF_NODES, OF_BUCKETS };

struct bolt_node {
	struct bolt_head head;
	size_t first; /* of its items */
	enum node_content content;
};

struct bolt_writer {
	struct file_work *work;
	const char *const *buckets;
	int spool;
	uint64_t spool_bytes; /* with `unspooled` */
	struct buf unspooled, keys;
	struct buf items, nodes; /* arrays */
	uint64_t pages;
	size_t nodes_read;
	EVP_MD_CTX *sha; /* NULL: the file has not begun */
};

struct bolt_writer *bolt_writer_new(struct file_work *w, const char *directory, const char *const *buckets)
{
	struct bolt_writer *b = xmalloc(sizeof(*b));

	*b = (struct bolt_writer){
		.work = w, .buckets = buckets, .spool = work_open_temporary(w, directory), .pages = 2
	};
	return b;
}

void bolt_writer_free(struct bolt_writer *b)
{
	if (b == NULL)
		return;
	if (b->spool != -1)
		close(b->spool);
	buf_free(&b->unspooled);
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

static void flush_spool(struct bolt_writer *b)
{
	work_write(b->work, b->spool, buf_bytes(&b->unspooled));
	buf_clear(&b->unspooled);
}

void bolt_writer_add(struct bolt_writer *b, unsigned bucket, struct bytes key, struct bytes value)
{
	add_bolt_item(b, key,
	    (struct bolt_item){
		.target = b->spool_bytes, .value_bytes = (uint32_t)value.size, .bucket = bucket });
	b->spool_bytes += value.size;
	buf_append(&b->unspooled, value);
	if (b->unspooled.size >= SPOOLED_BYTES)
		flush_spool(b);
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
		first, content };
	size_t bytes = sizeof(n.head);

	for (size_t i = first; i < end; i++, n.head.count++) {
		const size_t more =
		    sizeof(union bolt_element) + item_at(b, i)->key_bytes + item_at(b, i)->value_bytes;

		if (n.head.count >= NODE_ITEMS_LEAST && bytes + more > roundup(bytes, PAGE_BYTES) &&
		    i + 1 < end)
			break;
		bytes += more;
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

/* --- pages --- */

static void put_bolt_metas(const struct bolt_writer *b, uint64_t root, struct buf *out)
{
	for (uint64_t page = 0; page < 2; page++) {
		struct bolt_meta meta = { .head = { .page = page, .kind = BOLT_META },
			.magic = BOLT_MAGIC,
			.version = BOLT_VERSION,
			.page_bytes = PAGE_BYTES,
			.root = root,
			.freelist = UINT64_MAX,
			.pages = b->pages,
			.txid = page };

		meta.checksum = bolt_checksum(&meta);
		buf_append(out, bytes_of(&meta, sizeof(meta)));
		buf_extend(out, PAGE_BYTES - sizeof(meta));
	}
}

static void put_bolt_node(const struct bolt_writer *b, const struct bolt_node *n, struct buf *out)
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
			work_read(b->work, b->spool, item->target, item->value_bytes, out);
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
		flush_spool(b);
		put_bolt_metas(b, plan_bolt_file(b), out);
	}
	while ((more = b->nodes_read < b->nodes.size / sizeof(struct bolt_node)) && out->size - start < bytes)
		put_bolt_node(b, (struct bolt_node *)b->nodes.data + b->nodes_read++, out);
	EVP_DigestUpdate(b->sha, out->data + start, out->size - start);
	if (!more)
		EVP_DigestFinal(b->sha, buf_extend(out, BOLT_DIGEST_BYTES), NULL);
	return more && b->work->error == ERR_OK;
}
