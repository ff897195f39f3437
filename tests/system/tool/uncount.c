#include <db.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/mem.h"
#include "worker/kv/table/tables.h"
#include "worker/kv/values/values.h"
#include "worker/store/handles.h"
#include "worker/store/store.h"

/* uncount DATA [--keep-numbers]: replaces the state of a node that is not running by an equal one, as earlier versions made
 * it: without value files, and without record numbers. */

/* The rows of the ledger begin like this, behind the number of their table. */
#define LEDGER_KEY "values"

static void must(bool done, const char *what)
{
	if (done)
		return;
	fprintf(stderr, "uncount: cannot %s\n", what);
	exit(1);
}

/* The store makes no such file any more, so the empty one that it has made is replaced. */
static DB *replace_file(struct environment *s)
{
	must(s->db->close(s->db, 0) == 0 && s->env->dbremove(s->env, NULL, STATE_FILE, NULL, 0) == 0,
	    "remove the file");
	must(db_create(&s->db, s->env, 0) == 0 && s->db->set_flags(s->db, DB_CHKSUM) == 0 &&
		 s->db->set_pagesize(s->db, PAGE_BYTES) == 0 &&
		 s->db->open(s->db, NULL, STATE_FILE, NULL, DB_BTREE, DB_CREATE, 0600) == 0,
	    "make a file");
	return s->db;
}

static void copy_row(struct values *values, DBT *key, struct bytes row, DB *to)
{
	const uint8_t *table = key->data;
	struct bytes name = bytes_of(table + 1, key->size - 1);
	DBT record;

	if (*table == TABLE_META && name.size >= strlen(LEDGER_KEY) &&
	    memcmp(name.data, LEDGER_KEY, strlen(LEDGER_KEY)) == 0)
		return;
	must(*table != TABLE_KEYS || values_load(values, name, &row) == ERR_OK, "read a value");
	record = (DBT){ .data = (void *)(uintptr_t)row.data, .size = (uint32_t)row.size };
	must(to->put(to, NULL, key, &record, 0) == 0, "write");
}

static void copy_records(struct values *values, DB *from, DB *to)
{
	DBT key = { 0 }, record = { 0 };
	DBC *cursor;
	int error;

	must(from->cursor(from, NULL, &cursor, 0) == 0, "begin a scan");
	while ((error = cursor->get(cursor, &key, &record, DB_NEXT)) == 0)
		copy_row(values, &key, bytes_of(record.data, record.size), to);
	must(error == DB_NOTFOUND && cursor->close(cursor) == 0, "read");
}

int main(int argc, char **argv)
{
	struct store_options o = { .cache_bytes = 1024 * 1024, .log_file_bytes = STORE_LOG_FILE_LEAST };
	struct tables *states;
	struct table *old, *t;
	struct values values;
	bool counted = argc == 3 && strcmp(argv[2], "--keep-numbers") == 0;
	DB *from;

	if (argc != 2 && !counted) {
		fprintf(stderr, "usage: uncount DATA [--keep-numbers]\n");
		return 2;
	}
	o.data_dir = argv[1];
	o.disk = disk_posix_new(argv[1]);
	must(o.disk != NULL, "open the directory");
	states = store_new(&o);
	must(tables_open(states, &old) == ERR_OK && tables_make(states, &t) == ERR_OK, "open the states");
	must(values_open(&values, old) == ERR_OK, "open the value files");
	from = handles_enter(old)->db;
	copy_records(&values, from, counted ? handles_enter(t)->db : replace_file(handles_enter(t)));
	values_fini(&values);
	must(tables_adopt(states, t) == ERR_OK, "adopt the state");
	tables_drop(states, old);
	tables_close(states, t);
	store_free(states);
	disk_posix_free(o.disk);
	return 0;
}
