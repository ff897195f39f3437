#ifndef TESTS_SIM_STUB_LAWS_H
#define TESTS_SIM_STUB_LAWS_H

#include "worker/kv/values/ledger.h"

/*
 * The laws of a state's stubs, seen from its table and its disk. They hold at each start, adoption and commit.
 *
 *	the live bytes of each file in the ledger are those that the rows point to
 *	every stub points to its own value, in bytes and under a name that no loss of power can take
 *
 * A commit checks the rows that it has changed, and their values when it is written. The two others check all. And at any time:
 *
 *	no file is removed while a crash could bring back a commit that lists it
 */
struct node;

struct audited_file {
	uint64_t live; /* bytes that rows point to */
	uint64_t listed; /* the last commit that had it in its ledger; 0: none */
};

/* Zeroed memory checks nothing. */
struct stub_audit {
	struct node *node;
	struct table *table;
	uint64_t state; /* its number */
	struct audited_file *files; /* by number */
	size_t file_cap;
	uint64_t live_bytes; /* of all */
	uint64_t commits,
	    durable; /* the last commit and the last durable one; the first is that of the beginning */
	struct buf fresh; /* keys that have got a stub since the last commit */
	struct buf unwritten; /* those keys and their rows, of the commits that are not written yet */
	struct buf row, record;
};

/* The table is durable, and in force from now on. Call stub_laws_on_commit() next. Borrows it. */
void stub_laws_begin(struct stub_audit *a, struct node *n, struct table *t, uint64_t state);
void stub_laws_end(struct stub_audit *a);
/* A key is about to get this row; an empty one removes it. */
void stub_laws_on_change(struct stub_audit *a, struct bytes key, struct bytes row);
void stub_laws_on_commit(struct stub_audit *a, const struct ledger *committed);
/* All commits so far may reach the device from now on. */
void stub_laws_on_write(struct stub_audit *a);
void stub_laws_on_flush(struct stub_audit *a);
void stub_laws_on_removal(struct stub_audit *a, uint64_t file);

/* Returns the record of a row, for a stub in `room`. Fails the universe unless its value is durable. */
struct bytes stub_laws_record(
    struct node *n, uint64_t state, struct bytes key, struct bytes row, struct buf *room);
/* Does the ledger have the place of this stub? */
bool stub_laws_is_listed(const struct ledger *l, struct bytes stub);
/* For a key of TABLE_META. */
bool stub_laws_is_ledger_key(struct bytes key);
/* Has a row of the table a stub? */
bool stub_laws_has_stubs(struct table *t);

#endif
