#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "worker/kv/table/tables.h"
#include "worker/kv/values/values.h"
#include "worker/store/store.h"

/*
 * rot DATA KEY: changes the last byte of the record of a key in the state of a node that is not running, through the store,
 * so that every checksum holds: of a page, and of a value in a value file.
 *
 * rot DATA --level N: the state says that it is of this feature level, as a later version might leave it.
 */

static void must(enum err e, const char *what)
{
	if (e == ERR_OK)
		return;
	fprintf(stderr, "rot: cannot %s: %s\n", what, err_text(e));
	exit(1);
}

static void rot(struct table *t, struct bytes key)
{
	struct buf found = { 0 }, record = { 0 };
	struct values values;
	struct bytes row;

	must(values_open(&values, t), "open the value files");
	must(table_get(t, TABLE_KEYS, key, &found), "find the key");
	row = buf_bytes(&found);
	must(values_release(&values, key, row, 0), "release its value");
	must(values_load(&values, key, &row), "read its value");
	buf_append(&record, row);
	record.data[record.size - 1] ^= 1;
	row = buf_bytes(&record);
	must(values_store(&values, key, &row), "write its value");
	must(table_put(t, TABLE_KEYS, key, row), "write its row");
	must(values_commit(&values), "commit");
	must(table_flush(t), "flush");
	values_fini(&values);
	buf_free(&found);
	buf_free(&record);
}

static void set_level(struct table *t, uint8_t level)
{
	const uint8_t record[] = { 1, level };

	must(table_put(t, TABLE_SETTINGS, bytes_text("level"), bytes_of(record, sizeof(record))),
	    "write the level");
	must(table_commit(t), "commit");
	must(table_flush(t), "flush");
}

int main(int argc, char **argv)
{
	bool level = argc == 4 && strcmp(argv[2], "--level") == 0;
	struct store_options o = { .cache_bytes = 1024 * 1024,
		.log_file_bytes = STORE_LOG_FILE_LEAST,
		.value_file_bytes = 1024 * 1024 };
	struct tables *states;
	struct table *t;

	if (argc != 3 && !level) {
		fprintf(stderr, "usage: rot DATA KEY | rot DATA --level N\n");
		return 2;
	}
	o.data_dir = argv[1];
	o.disk = disk_posix_new(argv[1]);
	must(o.disk != NULL ? ERR_OK : ERR_NOT_FOUND, "open the directory");
	states = store_new(&o);
	must(tables_open(states, &t), "open the state");
	if (level)
		set_level(t, (uint8_t)atoi(argv[3]));
	else
		rot(t, bytes_text(argv[2]));
	tables_close(states, t);
	store_free(states);
	disk_posix_free(o.disk);
	return 0;
}
