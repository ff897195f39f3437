#include "ctl/etcd/keyspace.h"

#include <sys/param.h>

#include "ctl/io/output.h"

/*
 * etcd builds a page in memory, and cannot be asked for the size of its values. So the limit grows slowly, and stays where a
 * page of etcd's largest values, of 1.5 MiB, is far below the 2 GiB of a message. kube-apiserver asks for as many.
 */
#define PAGE_KEYS_FIRST 16
#define PAGE_KEYS_MOST 500
#define PAGE_GROWTH 4
#define PAGE_BYTES (4 << 20)
/* To count this many keys takes etcd about as long as to send one. */
#define COUNTED_FOR_EACH_SENT 16
/* A range with fewer keys shortens the prefix. One more byte of prefix may divide a range by 256, so this must be well below a
 * 256th of a range that is too long, or the prefix would grow and shrink in turn. */
#define FEW_KEYS 32

/* As a key it is the lowest, and as the end of a range it means that there is none. */
static const ProtobufCBinaryData zero_byte = { 1, (uint8_t *)"" };

struct key_count {
	int64_t revision, count;
};

static bool ask_etcd_count(struct etcd_client *client, Etcd__RangeRequest request, struct key_count *out)
{
	enum call_result outcome;

	request.key = zero_byte;
	request.count_only = true;
	do {
		struct etcd_call *c = etcd_call_start(client, METHOD_RANGE, &request.base);
		struct response_piece piece;

		*out = (struct key_count){ 0 };
		while ((outcome = etcd_call_receive(c, &piece)) == CALL_PIECE) {
			const Etcd__RangeResponse *response = piece.message;

			*out = (struct key_count){ response->header != NULL ? response->header->revision : 0,
				response->count };
		}
		etcd_call_end(c);
	} while (outcome == CALL_FAILURE);
	if ((outcome == CALL_END || request.revision == 0) && (out->revision <= 0 || out->count < 0))
		quit(EXIT_FAILED, "etcd's response has no revision, or a negative count");
	return outcome == CALL_END;
}

int64_t keyspace_revision(struct etcd_client *client)
{
	struct key_count counted;

	ask_etcd_count(client, (Etcd__RangeRequest)ETCD__RANGE_REQUEST__INIT, &counted);
	return counted.revision;
}

bool keyspace_count(struct etcd_client *client, int64_t revision, uint64_t *count)
{
	Etcd__RangeRequest request = ETCD__RANGE_REQUEST__INIT;
	struct key_count counted;
	bool kept;

	request.range_end = zero_byte;
	request.revision = revision;
	kept = ask_etcd_count(client, request, &counted);
	*count = (uint64_t)counted.count;
	return kept;
}

bool keyspace_still_has(struct etcd_client *client, struct bytes key, int64_t revision)
{
	Etcd__RangeRequest request = ETCD__RANGE_REQUEST__INIT;
	enum call_result outcome;
	bool has = false;

	request.key = (ProtobufCBinaryData){ key.size, (uint8_t *)key.data };
	request.limit = 1;
	do {
		struct etcd_call *c = etcd_call_start(client, METHOD_RANGE, &request.base);
		struct response_piece piece;

		while ((outcome = etcd_call_receive(c, &piece)) == CALL_PIECE) {
			const Etcd__RangeResponse *response = piece.message;

			has |= response->n_kvs > 0 && response->kvs[0]->mod_revision <= revision;
		}
		etcd_call_end(c);
	} while (outcome == CALL_FAILURE);
	return has;
}

/* --- the scan --- */

struct key_page {
	struct buf end; /* of its range; empty: none */
	struct buf first; /* the page's first key */
	int64_t keys, bytes, last_bytes; /* `last_bytes` is the size of the page's last record */
	int64_t count; /* of the whole range */
	bool more;
};

struct key_scan key_scan_begin(struct etcd_client *client, int64_t revision)
{
	struct key_scan scan = { .client = client, .revision = revision, .limit = PAGE_KEYS_FIRST };

	buf_extend(&scan.from, 1);
	return scan;
}

void key_scan_end(struct key_scan *scan)
{
	buf_free(&scan->from);
}

static struct etcd_call *ask_etcd_page(struct key_scan *scan, struct buf *end)
{
	Etcd__RangeRequest request = ETCD__RANGE_REQUEST__INIT;

	scan->depth = MIN(scan->depth, scan->from.size);
	buf_append(end, bytes_of(scan->from.data, scan->depth));
	while (end->size > 0 && ++end->data[end->size - 1] == 0)
		end->size--;
	request.key = (ProtobufCBinaryData){ scan->from.size, scan->from.data };
	request.range_end = end->size > 0 ? (ProtobufCBinaryData){ end->size, end->data } : zero_byte;
	request.limit = scan->limit;
	request.revision = scan->revision;
	return etcd_call_start(scan->client, METHOD_RANGE, &request.base);
}

static void pass_scanned_key(struct key_scan *scan, struct key_page *page, const Etcd__KeyValue *record)
{
	struct bytes key = bytes_of(record->key.data, record->key.len);

	if (bytes_compare(key, buf_bytes(&scan->from)) < 0 ||
	    (page->end.size > 0 && bytes_compare(key, buf_bytes(&page->end)) >= 0))
		quit(EXIT_FAILED, "etcd's response has keys out of order");
	if (page->keys++ == 0)
		buf_append(&page->first, key);
	page->last_bytes = (int64_t)(key.size + record->value.len);
	page->bytes += page->last_bytes;
	buf_clear(&scan->from);
	buf_append(&scan->from, key);
	buf_extend(&scan->from, 1);
}

static size_t shared_prefix_bytes(struct bytes a, struct bytes b)
{
	size_t size = 0;

	while (size < a.size && size < b.size && a.data[size] == b.data[size])
		size++;
	return size;
}

static enum key_scan_result plan_next_page(struct key_scan *scan, const struct key_page *page)
{
	if (page->more && page->keys == 0)
		quit(EXIT_FAILED, "etcd's response has no keys, but says that there are more");
	if (!page->more && page->end.size == 0)
		return SCAN_DONE;
	if (page->more) {
		if (page->count / COUNTED_FOR_EACH_SENT > PAGE_KEYS_MOST)
			scan->depth = MAX(scan->depth + 1,
			    shared_prefix_bytes(buf_bytes(&page->first), buf_bytes(&scan->from)));
		scan->widening = 0;
	} else {
		buf_clear(&scan->from);
		buf_append(&scan->from, buf_bytes(&page->end));
		/* The first short page is only the end of its range. */
		if (page->keys >= FEW_KEYS)
			scan->widening = 0;
		scan->depth -= MIN(scan->depth, scan->widening);
		scan->widening = MAX(1, MIN(2 * scan->widening, scan->depth));
	}
	/* A page that ends with a large value may have reached a folder of those. */
	if (page->keys > 0)
		scan->limit = MAX(1, MIN(PAGE_BYTES / MAX(page->bytes / page->keys, page->last_bytes),
					 MIN(PAGE_GROWTH * scan->limit, PAGE_KEYS_MOST)));
	return SCAN_MORE;
}

/* The next page begins after the last record that has arrived. The failed page may have been too large for etcd or for --timeout. */
static enum key_scan_result plan_page_after_failure(struct key_scan *scan)
{
	scan->limit = MAX(1, MIN(scan->limit / PAGE_GROWTH, PAGE_KEYS_FIRST));
	return SCAN_MORE;
}

enum key_scan_result key_scan_page(
    struct key_scan *scan, bool (*visit)(void *arg, const Etcd__KeyValue *record), void *arg)
{
	struct key_page page = { 0 };
	struct etcd_call *c = ask_etcd_page(scan, &page.end);
	enum key_scan_result result;
	struct response_piece piece;
	enum call_result outcome;
	bool wanted = true;

	while (wanted && (outcome = etcd_call_receive(c, &piece)) == CALL_PIECE) {
		const Etcd__RangeResponse *response = piece.message;

		for (size_t i = 0; wanted && i < response->n_kvs; i++) {
			pass_scanned_key(scan, &page, response->kvs[i]);
			wanted = visit(arg, response->kvs[i]);
		}
		page.more |= response->more;
		page.count = MAX(page.count, response->count);
	}
	etcd_call_end(c);
	if (!wanted || outcome == CALL_COMPACTED)
		result = wanted ? SCAN_COMPACTED : SCAN_STOPPED;
	else
		result = outcome == CALL_END ? plan_next_page(scan, &page) : plan_page_after_failure(scan);
	buf_free(&page.end);
	buf_free(&page.first);
	return result;
}
