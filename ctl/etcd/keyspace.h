#ifndef CTL_ETCD_KEYSPACE_H
#define CTL_ETCD_KEYSPACE_H

#include "common/buf.h"
#include "ctl/etcd/client.h"

/* Reads etcd's keys. All reads are linearizable, and are repeated after a failure. A revision of 0 means the present. */

int64_t keyspace_revision(struct etcd_client *client);
/* Counts all keys. False if the revision is compacted. */
bool keyspace_count(struct etcd_client *client, int64_t revision, uint64_t *count);
/* Does the key exist, unchanged since this revision? */
bool keyspace_still_has(struct etcd_client *client, struct bytes key, int64_t revision);

/*
 * Goes through all keys in order, page by page. For each page etcd walks over the whole rest of the range, to count it. So the
 * scan asks only for the keys that share a prefix with its position, and adapts the length of that prefix.
 */
struct key_scan {
	struct etcd_client *client;
	int64_t revision;
	struct buf from; /* the lowest key that may still come */
	size_t depth; /* the length of the prefix */
	size_t widening; /* the bytes that the prefix loses after a range with few keys */
	int64_t limit; /* of a page */
};

struct key_scan key_scan_begin(struct etcd_client *client, int64_t revision);
void key_scan_end(struct key_scan *scan);

enum key_scan_result { SCAN_MORE, SCAN_DONE, SCAN_COMPACTED, SCAN_STOPPED };
/* Visits the records of one page, which may have none. `visit` borrows each, and stops the scan by returning false. */
enum key_scan_result key_scan_page(
    struct key_scan *scan, bool (*visit)(void *arg, const Etcd__KeyValue *record), void *arg);

#endif
