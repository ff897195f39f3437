#include "worker/etcdfile/bolt_reader.h"

#include <inttypes.h>
#include <openssl/evp.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "worker/etcdfile/bolt_format.h"

#define PAGE_BYTES_LEAST 512
#define PAGE_BYTES_MOST 65536
#define DEPTH_MAX 32
/* Of the nodes from the root down to a leaf. bbolt splits a leaf of five rows, however large they are. */
#define PATH_BYTES_MAX ((uint64_t)256 << 20)
#define HASHED_BYTES ((uint64_t)1 << 20)

/* --- the file --- */

/* Returns false, and fails nothing, if there is no valid meta. */
static bool read_bolt_meta(const struct bolt *b, uint64_t offset, struct bolt_meta *out)
{
	struct buf read = { 0 };
	const bool whole =
	    offset + sizeof(*out) <= b->bytes && work_read(b->work, b->fd, offset, sizeof(*out), &read);

	if (whole)
		memcpy(out, read.data, sizeof(*out));
	buf_free(&read);
	return whole && out->magic == BOLT_MAGIC && out->checksum == bolt_checksum(out) &&
	       powerof2(out->page_bytes) && out->page_bytes >= PAGE_BYTES_LEAST &&
	       out->page_bytes <= PAGE_BYTES_MOST && (offset == 0 || offset == out->page_bytes);
}

static bool choose_bolt_meta(const struct bolt *b, struct bolt_meta *meta)
{
	bool found = read_bolt_meta(b, 0, meta);
	struct bolt_meta second;

	for (uint64_t at = PAGE_BYTES_LEAST; at <= PAGE_BYTES_MOST; at *= 2)
		if ((!found || at == meta->page_bytes) && read_bolt_meta(b, at, &second) &&
		    (!found || second.txid > meta->txid)) {
			*meta = second;
			found = true;
		}
	if (meta->magic == BOLT_MAGIC && meta->version > BOLT_VERSION)
		return work_fail(b->work, ERR_VERSION,
		    "it has bbolt format version %" PRIu32 ", but Holdfast supports only %d", meta->version,
		    BOLT_VERSION);
	return found || work_fail(b->work, ERR_DAMAGED, "both of its meta pages are corrupt or truncated");
}

uint64_t bolt_newest_commit(const struct bolt *b)
{
	struct file_work trial = { 0 };
	struct bolt_meta meta = { 0 };
	struct stat st;
	const bool is_found =
	    fstat(b->fd, &st) == 0 &&
	    choose_bolt_meta(
		&(struct bolt){ .work = &trial, .fd = b->fd, .bytes = (uint64_t)st.st_size }, &meta);

	buf_free(&trial.why);
	return is_found ? meta.txid : 0;
}

static bool check_bolt_digest(const struct bolt *b)
{
	const uint64_t end = b->bytes - BOLT_DIGEST_BYTES;
	EVP_MD_CTX *sha = EVP_MD_CTX_new();
	uint8_t digest[BOLT_DIGEST_BYTES] = { 0 };
	struct buf piece = { 0 };

	EVP_DigestInit(sha, EVP_sha256());
	for (uint64_t at = 0; at < end && work_read(b->work, b->fd, at, MIN(end - at, HASHED_BYTES), &piece);
	    at += HASHED_BYTES) {
		EVP_DigestUpdate(sha, piece.data, piece.size);
		buf_clear(&piece);
		work_tell(b->work, "checking the digest of etcd's snapshot", at, end);
	}
	EVP_DigestFinal(sha, digest, NULL);
	EVP_MD_CTX_free(sha);
	if (work_read(b->work, b->fd, end, sizeof(digest), &piece) &&
	    memcmp(piece.data, digest, sizeof(digest)) != 0)
		work_fail(b->work, ERR_DAMAGED, "the SHA-256 at its end does not match its content");
	buf_free(&piece);
	return b->work->error == ERR_OK;
}

bool bolt_open(struct bolt *b, struct file_work *w, int fd)
{
	struct bolt_meta meta = { 0 };
	struct stat st;

	*b = (struct bolt){ .work = w, .fd = fd };
	if (fstat(fd, &st) == -1)
		return work_fail_errno(w, "read it");
	b->bytes = (uint64_t)st.st_size;
	if (!choose_bolt_meta(b, &meta))
		return false;
	b->page_bytes = meta.page_bytes;
	b->pages = meta.pages;
	b->root = meta.root;
	b->has_digest = b->bytes % PAGE_BYTES_LEAST == BOLT_DIGEST_BYTES;
	if (b->pages > b->bytes / MAX(b->page_bytes, 1) ||
	    (!b->has_digest && b->bytes % PAGE_BYTES_LEAST != 0))
		return work_fail(w, ERR_DAMAGED,
		    "it is truncated or has extra bytes: its %" PRIu64 " bytes should be %" PRIu64
		    " pages of %" PRIu64,
		    b->bytes, b->pages, b->page_bytes);
	return !b->has_digest || check_bolt_digest(b);
}

/* --- trees --- */

struct tree_walk {
	const struct bolt *bolt;
	bolt_visitor visit;
	void *arg;
	unsigned depth;
	uint64_t path_bytes, pages_read;
	struct buf last_key;
	struct bytes after; /* rows up to this key are passed over; empty: none */
};

static bool refuse_bolt_page(const struct tree_walk *t, uint64_t page, const char *problem)
{
	return work_fail(t->bolt->work, ERR_DAMAGED, "its page %" PRIu64 " %s", page, problem);
}

static bool walk_bolt_page(struct tree_walk *t, uint64_t page);

/* *used is the end of the row before. Rows that overlap could make much work of a small file. */
static bool visit_bolt_row(struct tree_walk *t, uint64_t page, struct bytes node, size_t at, uint64_t *used)
{
	union bolt_element e;
	struct bytes key;

	memcpy(&e, node.data + at, sizeof(e));
	at += e.leaf.offset;
	if (at < *used || (*used = (uint64_t)at + e.leaf.key_bytes + e.leaf.value_bytes) > node.size)
		return refuse_bolt_page(t, page, "has a row that is out of bounds");
	key = bytes_of(node.data + at, e.leaf.key_bytes);
	if (bytes_compare(buf_bytes(&t->last_key), key) >= 0)
		return refuse_bolt_page(t, page, "has a key out of order, or is part of a cycle");
	buf_clear(&t->last_key);
	buf_append(&t->last_key, key);
	if (bytes_compare(key, t->after) > 0)
		t->visit(t->arg, key, bytes_of(key.data + key.size, e.leaf.value_bytes));
	return t->bolt->work->error == ERR_OK;
}

/* Do all keys below a branch's element come before `after`? The key of the next element is above them. */
static bool is_branch_passed(const struct tree_walk *t, struct bytes node, size_t next, size_t end)
{
	union bolt_element e;

	if (t->after.size == 0 || next >= end)
		return false;
	memcpy(&e, node.data + next, sizeof(e));
	return (uint64_t)next + e.branch.offset + e.branch.key_bytes <= node.size &&
	       bytes_compare(bytes_of(node.data + next + e.branch.offset, e.branch.key_bytes), t->after) <= 0;
}

/* The node has at least its head. */
static bool walk_bolt_node(struct tree_walk *t, struct bytes node)
{
	struct bolt_head head;
	union bolt_element e;
	uint64_t end, used;
	bool good = true;

	assert(node.size >= sizeof(head));
	memcpy(&head, node.data, sizeof(head));
	used = end = sizeof(head) + head.count * sizeof(e);
	if ((head.kind != BOLT_LEAF && head.kind != BOLT_BRANCH) || end > node.size ||
	    (head.count == 0 && (t->depth > 1 || head.kind == BOLT_BRANCH)))
		return refuse_bolt_page(t, head.page, "is neither a branch nor a leaf");
	for (size_t at = sizeof(head); good && at < end; at += sizeof(e)) {
		memcpy(&e, node.data + at, sizeof(e));
		good = head.kind == BOLT_LEAF ? visit_bolt_row(t, head.page, node, at, &used)
					      : is_branch_passed(t, node, at + sizeof(e), end) ||
						    walk_bolt_page(t, e.branch.child);
	}
	return good;
}

static bool read_bolt_node(struct tree_walk *t, uint64_t page, struct buf *node)
{
	const struct bolt *b = t->bolt;
	struct bolt_head head;

	if (page < 2 || page >= b->pages)
		return refuse_bolt_page(t, page, "is referenced, but lies outside the file");
	if (t->depth == DEPTH_MAX || t->pages_read >= b->pages)
		return refuse_bolt_page(t, page, "is part of a cycle");
	if (!work_read(b->work, b->fd, page * b->page_bytes, b->page_bytes, node))
		return false;
	memcpy(&head, node->data, sizeof(head));
	if (head.page != page || head.overflow >= b->pages - page ||
	    t->path_bytes + head.overflow * b->page_bytes > PATH_BYTES_MAX)
		return refuse_bolt_page(t, page, "has a wrong number or size");
	t->pages_read += 1 + (uint64_t)head.overflow;
	work_tell(b->work, "reading etcd's database", t->pages_read, b->pages);
	return work_read(b->work, b->fd, (page + 1) * b->page_bytes, head.overflow * b->page_bytes, node);
}

static bool walk_bolt_page(struct tree_walk *t, uint64_t page)
{
	struct buf node = { 0 };
	bool good = read_bolt_node(t, page, &node);

	t->depth++;
	t->path_bytes += node.size;
	good = good && walk_bolt_node(t, buf_bytes(&node));
	t->path_bytes -= node.size;
	t->depth--;
	buf_free(&node);
	return good;
}

/* --- buckets --- */

struct bucket_search {
	const char *name;
	struct tree_walk rows;
	bool found;
};

static void on_listed_bucket(void *arg, struct bytes name, struct bytes value)
{
	struct bucket_search *s = arg;
	struct bolt_bucket bucket = { 0 };

	if (!bytes_equal(name, bytes_text(s->name)))
		return;
	s->found = true;
	if (s->rows.visit == NULL)
		return;
	memcpy(&bucket, value.data, MIN(value.size, sizeof(bucket)));
	if (bucket.root != 0)
		walk_bolt_page(&s->rows, bucket.root);
	else if (value.size >= sizeof(bucket) + sizeof(struct bolt_head))
		walk_bolt_node(&s->rows, bytes_from(value, sizeof(bucket)));
	else
		work_fail(s->rows.bolt->work, ERR_DAMAGED, "its bucket %s is truncated", s->name);
}

bool bolt_search(const struct bolt *b, const char *bucket, struct bytes after, bolt_visitor visit, void *arg)
{
	struct bucket_search s = { .name = bucket,
		.rows = { .bolt = b, .visit = visit, .arg = arg, .after = after } };
	struct tree_walk root = { .bolt = b, .visit = on_listed_bucket, .arg = &s };

	walk_bolt_page(&root, b->root);
	buf_free(&root.last_key);
	buf_free(&s.rows.last_key);
	return s.found;
}

static bool search_bolt_bucket(const struct bolt *b, const char *bucket, bolt_visitor visit, void *arg)
{
	return b->live_search != NULL ? b->live_search(b, bucket, visit, arg)
				      : bolt_search(b, bucket, (struct bytes){ 0 }, visit, arg);
}

bool bolt_walk(const struct bolt *b, const char *bucket, bolt_visitor visit, void *arg)
{
	search_bolt_bucket(b, bucket, visit, arg);
	return b->work->error == ERR_OK;
}

bool bolt_has_bucket(const struct bolt *b, const char *bucket)
{
	return search_bolt_bucket(b, bucket, NULL, NULL);
}
