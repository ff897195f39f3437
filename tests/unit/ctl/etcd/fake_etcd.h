#ifndef TESTS_UNIT_CTL_ETCD_FAKE_ETCD_H
#define TESTS_UNIT_CTL_ETCD_FAKE_ETCD_H

#include "common/buf.h"
#include "common/random.h"

/* An etcd in memory, behind the functions of ctl/etcd/client.h. A seed decides what happens between any two pieces. */

#define FAKE_LEASES 6 /* their ids begin at 1; the last never has keys, and never ends */

struct fake_record {
	size_t key; /* its number */
	int64_t create, modify, version, lease; /* version 0: it is absent, or deleted */
};

struct fake_etcd {
	struct random random;
	unsigned writes, failures, compactions; /* their chances, in percent */
	struct buf *keys; /* all that may exist, in order */
	size_t key_count, value_bytes;
	size_t short_keys; /* so many of the first keys have values of one byte instead */
	uint64_t page_bytes_limit; /* a heavier page fails; 0: none does */
	struct fake_record *now; /* for each key */
	struct buf history; /* of struct fake_record, from revision 2 on */
	int64_t revision, compacted;
	bool alive[FAKE_LEASES + 1];
	uint64_t counted, pages, page_bytes_most; /* what ranges have cost */
};
extern struct fake_etcd fake;

/* All keys exist at first. Takes the array, and sorts it. */
void fake_etcd_start(uint64_t seed, struct buf *keys, size_t count);
void fake_etcd_stop(void);
/* The state of each key at a revision. The caller frees it. */
struct fake_record *fake_etcd_at(int64_t revision);
/* Static memory. */
struct bytes fake_etcd_value(const struct fake_record *r);
int64_t fake_etcd_ttl_s(int64_t lease);

#endif
