#include <db.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/mem.h"
#include "worker/store/handles.h"
#include "worker/store/store.h"

/* uncount DATA: replaces the state of a node that is not running by an equal one without record numbers, as earlier
 * versions made it. */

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

static void copy_records(DB *from, DB *to)
{
	DBT key = { 0 }, record = { 0 };
	DBC *cursor;
	int error;

	must(from->cursor(from, NULL, &cursor, 0) == 0, "begin a scan");
	while ((error = cursor->get(cursor, &key, &record, DB_NEXT)) == 0)
		must(to->put(to, NULL, &key, &record, 0) == 0, "write");
	must(error == DB_NOTFOUND && cursor->close(cursor) == 0, "read");
}

int main(int argc, char **argv)
{
	struct store_options o = { .cache_bytes = 1024 * 1024, .log_file_bytes = STORE_LOG_FILE_LEAST };
	struct tables *states;
	struct table *old, *t;
	DB *from;

	if (argc != 2) {
		fprintf(stderr, "usage: uncount DATA\n");
		return 2;
	}
	o.data_dir = argv[1];
	states = store_new(&o);
	must(tables_open(states, &old) == ERR_OK && tables_make(states, &t) == ERR_OK, "open the states");
	from = handles_enter(old)->db;
	copy_records(from, replace_file(handles_enter(t)));
	must(tables_adopt(states, t) == ERR_OK, "adopt the state");
	tables_drop(states, old);
	tables_close(states, t);
	store_free(states);
	return 0;
}
