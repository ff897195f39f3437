#ifndef COMMON_FORMAT_SNAPSHOT_FILE_H
#define COMMON_FORMAT_SNAPSHOT_FILE_H

#include "common/buf.h"
#include "common/err.h"

/*
 * The file that etcd's method Snapshot delivers: a backup in an envelope. `etcdctl snapshot save` accepts only a multiple of 512
 * bytes that is followed by their SHA-256. So the file has
 *
 *   8 bytes    "HFSNAP1\n", with which no backup begins
 *   the backup
 *   0 to 511   zeros
 *   2 bytes    the number of those zeros, as a u16 of common/wire.h
 *   32 bytes   the SHA-256 of all that came before
 */

#define SNAPSHOT_MAGIC "HFSNAP1\n"
#define SNAPSHOT_DIGEST_BYTES 32

/* --- writing --- */

struct snapshot_writer;
struct snapshot_writer *snapshot_writer_new(void);
/* Accepts NULL. */
void snapshot_writer_free(struct snapshot_writer *w);
/* Takes the next bytes of the backup, and appends those of the file. */
void snapshot_writer_put(struct snapshot_writer *w, struct bytes backup, struct buf *file);
/* Appends the rest of the file. */
void snapshot_writer_end(struct snapshot_writer *w, struct buf *file);

/* --- reading --- */

/* Takes the envelope off. A file without one passes unchanged. */
struct snapshot_reader;
struct snapshot_reader *snapshot_reader_new(void);
void snapshot_reader_free(struct snapshot_reader *r);
/* Takes the next bytes of the file, and appends some of the backup. Empty bytes are the end of the file. ERR_DAMAGED: the
 * envelope is damaged. After the end or an error the reader can only be freed. */
enum err snapshot_reader_put(struct snapshot_reader *r, struct bytes file, struct buf *backup);
#define SNAPSHOT_DAMAGE "it is truncated, or the SHA-256 at its end is wrong"

#endif
