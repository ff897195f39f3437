#ifndef WORKER_BACKUP_CHAIN_NAMES_H
#define WORKER_BACKUP_CHAIN_NAMES_H

#include "common/buf.h"

/*
 * The names of the files on a target (docs/decisions/0080). They say all that a shipper needs to know, because it may be unable
 * to decrypt the files. Their order is that of the last entry that they contain.
 *
 *	e6f747454ee4bc0e-1/base/0000000000120000-r98000-20261229T031500.250Z-TAG-KEYS.zst.age
 *	e6f747454ee4bc0e-1/delta/000000000/012/0000000000120040-n40-r98031-20261229T031501.250Z-TAG-KEYS.zst.age
 */

/* One log of one cluster. A cluster begins another timeline if its disks were set back behind what it had shipped. */
struct backup_history {
	uint64_t cluster;
	uint32_t timeline; /* from 1 */
	/* The histories in whose folders it lies, each with a slash. That happens if [backup] target ends with the name of one. */
	char within[96];
};

/* The state after an entry. */
struct backup_point {
	uint64_t index; /* 0: there is no such point */
	uint64_t revision;
	uint64_t time_ms; /* Unix time at which it was the shipper's present */
	uint32_t tag; /* entry_tag() */
};

/* A *base* is a backup of the state at `end`. A *delta* has the entries that lead there. */
struct chain_file {
	struct backup_point end;
	uint64_t entries; /* 0: it is a base */
	uint32_t keys; /* a checksum of the recipients */
	bool is_encrypted;
	/* Not in the name: */
	uint64_t size;
	/* In a chain: two shippers have met at its start. If one was a copy of the cluster's disks, a restore stops there. */
	bool is_joint;
};

struct chain_text {
	char text[320];
};

bool backup_history_equal(struct backup_history a, struct backup_history b);
/* Does the first lie in the folder of the second, at any depth? */
bool backup_history_is_within(struct backup_history inner, struct backup_history outer);
/* Is the first a later timeline of the second's cluster, in the same folder? */
bool backup_history_supersedes(struct backup_history later, struct backup_history earlier);
/* The path of its folder, without a last slash. */
struct chain_text chain_history_name(struct backup_history h);
bool chain_parse_history(const char *name, struct backup_history *out);
/* The folder of the bases or of the deltas, with its slash. */
struct chain_text chain_folder(struct backup_history h, bool of_bases);
/* A name below those of all deltas that end at this index or later, and above all others. */
struct chain_text chain_delta_bound(struct backup_history h, uint64_t index);
struct chain_text chain_file_name(struct backup_history h, const struct chain_file *f);
bool chain_parse_file(struct backup_history h, const char *name, struct chain_file *out);

/* For people: a time as in RFC 3339, and "revision 98031 of" such a time. */
struct chain_text chain_describe_time(uint64_t time_ms);
struct chain_text chain_describe_point(struct backup_point p);

#endif
