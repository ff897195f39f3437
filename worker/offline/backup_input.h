#ifndef WORKER_OFFLINE_BACKUP_INPUT_H
#define WORKER_OFFLINE_BACKUP_INPUT_H

#include "common/clock.h"
#include "common/conf/conf.h"
#include "worker/backup/chain/age_input.h"
#include "worker/etcdfile/bolt_reader.h"
#include "worker/kv/image/image.h"

/* The file on standard input that is to be restored: a backup, or a snapshot of etcd, plain or encrypted. It must not be moved. */
struct backup_input {
	struct age_input age; /* comes first, for its callback */
	FILE *decrypted; /* NULL: the file is plain */
	const char *name;
	bool is_of_etcd; /* then `db` has it, and `work` its errors */
	struct bolt db;
	struct file_work work;

	struct snapshot_reader *reader;
	struct buf file; /* room for one read */
	struct buf buf; /* read, but not loaded yet */
	uint64_t offset; /* of what is in `buf` */
	bool ended;
	struct instant told; /* when progress was last logged */
};

/* For messages. */
const char *backup_input_name(const char *name);
/* It takes the keys of [backup] identity_file, and [node] data for a temporary file. Close it also after an error. */
enum err backup_input_open(struct backup_input *b, const char *name, const struct conf *c);
/* Loads a backup of Holdfast. Errors are logged. */
enum err backup_input_load(struct backup_input *b, struct table *t, struct image_head *head);
/* Logs the error of `work`. */
void backup_input_close(struct backup_input *b);

#endif
