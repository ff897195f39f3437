#ifndef WORKER_REPLICA_DATADIR_CHECKED_FILE_H
#define WORKER_REPLICA_DATADIR_CHECKED_FILE_H

#include "common/format/data_dir.h"

/* A small file in the data directory: one record, followed by its CRC-32C. */

/* Replaces the file durably; its name must be in data_file.def (asserted). Appends the checksum to *record, and frees it. */
enum err checked_file_save(struct disk *d, const char *name, struct buf *record);
/* Appends the record to *out. Errors: ERR_NOT_FOUND (not logged); ERR_DAMAGED (logged); ERR_TOO_LARGE: the file is
 * longer than `most`. */
enum err checked_file_read(struct disk *d, const char *name, size_t most, struct buf *out);

/* The same for a record of two numbers, to which later versions may append. After an error both are 0. */
enum err checked_file_save_pair(struct disk *d, enum data_row row, uint64_t first, uint64_t second);
enum err checked_file_read_pair(struct disk *d, enum data_row row, uint64_t *first, uint64_t *second);

#endif
