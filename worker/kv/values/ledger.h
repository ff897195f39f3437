#ifndef WORKER_KV_VALUES_LEDGER_H
#define WORKER_KV_VALUES_LEDGER_H

#include "worker/kv/record.h"

/*
 * The list of a state's value files, with the bytes in each that rows still point to. It lies in TABLE_META, and is committed
 * together with those rows. Zeroed memory is the ledger of a state that keeps all values in its rows.
 */

struct ledger_file {
	uint64_t number;
	struct value_file_record now; /* with uncommitted changes; `live` is at most `size` */
	uint64_t stored_size; /* as of the last ledger_store(); 0: the table has no record of this file */
	bool changed; /* `now` has changed since the last ledger_store() */
	bool damaged; /* values_mark_damaged(); not stored, because the scrub after a start finds it again */
};

struct ledger {
	bool apart; /* the state may have value files */
	bool changed; /* `head` has changed since the last ledger_store() */
	struct value_head_record head;
	struct ledger_file *files; /* by rising number; none is 0 or above head.last */
	size_t count;
	uint64_t size; /* the sum of now.size over all files */
};

/* Fills an empty ledger. Errors are the table's, and those of record.h. */
enum err ledger_load(struct ledger *l, struct table *t);
/* Writes what has changed, without a commit. */
enum err ledger_store(struct ledger *l, struct table *t);
void ledger_fini(struct ledger *l);

/* From now on the state may have value files. */
void ledger_begin(struct ledger *l);
/* Returns NULL if there is no such file. Pointers to files are valid until one is added or removed. */
struct ledger_file *ledger_find(const struct ledger *l, uint64_t number);
/* Adds an empty file with a new number. */
struct ledger_file *ledger_add(struct ledger *l);
/* The values that revisions up to this one have replaced may be gone, so no window may reach back to them. */
void ledger_raise_floor(struct ledger *l, uint64_t revision);
/* Removes a file without live bytes, also from the table. */
enum err ledger_remove(struct ledger *l, struct table *t, struct ledger_file *f);

#endif
