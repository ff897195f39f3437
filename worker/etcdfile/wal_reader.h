#ifndef WORKER_ETCDFILE_WAL_READER_H
#define WORKER_ETCDFILE_WAL_READER_H

#include "worker/etcdfile/work.h"

/* etcd's log, from the files in member/wal. It keeps only where the entries lie. Set `work`, and zero the rest. */
struct etcd_wal {
	struct file_work *work;
	uint64_t member_id, cluster_id;
	uint64_t term, commit;
	struct wal_position {
		uint64_t term, index;
	} snapshot, last;
	uint64_t first; /* the index of the first entry; the others follow without a gap */
	struct buf marks; /* a struct wal_position for each snapshot that it notes, in order */

	struct buf places; /* of the entries */
	uint32_t crc;
	int end_fd; /* the last file, the offset at which reading has stopped, and its size */
	uint64_t end, end_bytes;
};

/* Reads the next file, and borrows its descriptor. Only the last one may end with an interrupted write. */
bool etcd_wal_add_file(struct etcd_wal *w, int fd, const char *name, bool is_last);
/* Does anything but zeros follow? That is an interrupted write, or zeros have replaced a part of the log. */
bool etcd_wal_has_bytes_beyond_end(const struct etcd_wal *w);
/* After the last file: lets the log begin behind this snapshot, and sets `snapshot` and `last`. */
bool etcd_wal_begin_after(struct etcd_wal *w, struct wal_position snapshot);
/* The position of an entry. An index before the snapshot stands for the snapshot, and one beyond the log for the last entry. */
struct wal_position etcd_wal_position(const struct etcd_wal *w, uint64_t index);
/* Appends term and index, as u64, of the snapshot and of the last entry of each term. Beyond `most` positions it omits the first. */
void etcd_wal_put_terms(const struct etcd_wal *w, size_t most, struct buf *out);
/* Returns an entry after the snapshot, for message_free(); NULL after a failure. */
Etcd__WalEntry *etcd_wal_read(const struct etcd_wal *w, uint64_t index);
void etcd_wal_fini(struct etcd_wal *w);

#endif
