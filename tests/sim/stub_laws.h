#ifndef TESTS_SIM_STUB_LAWS_H
#define TESTS_SIM_STUB_LAWS_H

#include "worker/kv/ledger.h"

/*
 * The laws of a state's stubs, seen from its table and its disk. They hold at each start, adoption and commit.
 *
 *	the live bytes of each file in the ledger are those that the rows point to
 *	every stub points to its own value, in bytes and under a name that no loss of power can take
 *
 * A commit checks the rows that it has changed. The two others check all.
 */
struct node;

/* Zeroed memory checks nothing. */
struct stub_audit {
	struct node *node;
	struct table *table;
	uint64_t state; /* its number */
	uint64_t *live, live_bytes; /* by the number of the file, and in all */
	size_t files;
	struct buf fresh; /* keys that have got a stub since the last commit */
	struct buf row, record;
};

/* The table is in force from now on. Borrows it. */
void stub_laws_begin(struct stub_audit *a, struct node *n, struct table *t, uint64_t state);
void stub_laws_end(struct stub_audit *a);
/* A key is about to get this row; an empty one removes it. */
void stub_laws_on_change(struct stub_audit *a, struct bytes key, struct bytes row);
void stub_laws_on_commit(struct stub_audit *a, const struct ledger *committed);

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
