#ifndef WORKER_STORE_ROW_CURSOR_H
#define WORKER_STORE_ROW_CURSOR_H

#include <db.h>

#include "common/buf.h"

/*
 * The cursor through which single keys are read and changed. It stays where it was last. So it takes no search to overwrite the key
 * that was just read, or to remove the key after the one that was just removed.
 *
 * Zeroed memory is a closed cursor. The functions return 0 or Berkeley DB's error.
 */
struct row_cursor {
	DBC *handle; /* NULL: it is closed */
	struct buf key; /* where it stands; empty: nowhere */
	bool has_removed; /* that key */
};

/* Opens it unless it is open. */
int row_cursor_open(struct row_cursor *c, DB *db, DB_TXN *txn);
/* Call it before a transaction begins or ends, and before a scan: Berkeley DB only marks a removed row until the cursor leaves it. */
int row_cursor_close(struct row_cursor *c);

int row_cursor_get(struct row_cursor *c, struct bytes key, DBT *record);
int row_cursor_put(struct row_cursor *c, struct bytes key, struct bytes record);
int row_cursor_remove(struct row_cursor *c, struct bytes key);

#endif
