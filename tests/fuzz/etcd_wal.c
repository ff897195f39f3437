#include <endian.h>

#include "common/crc.h"
#include "tests/fuzz/common/etcd_file.h"
#include "tests/fuzz/common/fuzz.h"
#include "worker/etcdfile/key_census.h"
#include "worker/etcdfile/replay.h"
#include "worker/etcdfile/wal_reader.h"
#include "worker/kv/access/principals.h"
#include "worker/tls/bcrypt.h"

/* Takes the place of the real one, which is slow on purpose. */
void bcrypt_hash(const char *password, unsigned cost, char out[BCRYPT_HASH_BYTES + 1])
{
	(void)password;
	snprintf(out, BCRYPT_HASH_BYTES + 1, "$2b$%02u$%053d", cost % 32, 0);
}

static void read_log(struct importer *im, int fd)
{
	struct etcd_wal wal = { .work = im->work };
	struct wal_position snapshot = { 0, 0 };

	replay_begin(im);
	im->principals = principals_new();
	im->meta = (struct kv_meta){ .applied_term = 1, .revision = 1 };
	if (etcd_wal_add_file(&wal, fd, "the log", true) && wal.marks.size > 0)
		snapshot = *(struct wal_position *)wal.marks.data;
	snapshot.index &= INT64_MAX;
	etcd_wal_begin_after(&wal, snapshot);
	for (uint64_t index = snapshot.index + 1; index <= wal.last.index && im->work->error == ERR_OK;
	    index++) {
		Etcd__WalEntry *entry = etcd_wal_read(&wal, index);
		Etcd__RaftRequest *q =
		    entry != NULL ? etcd__raft_request__unpack(NULL, entry->data.len, entry->data.data)
				  : NULL;

		if (q != NULL)
			replay_entry(im, index, q);
		message_free(q);
		message_free(entry);
	}
	etcd_wal_fini(&wal);
}

/* The pass before the lock has no state, but must find every doubt that the import would. */
static void check_and_read_log(struct importer *im, int fd)
{
	struct file_work w = { 0 };
	struct importer check = { .work = &w, .census = key_census_new(NULL) };

	read_log(&check, fd);
	read_log(im, fd);
	assert(w.error != ERR_OK || im->doubt.size == 0 || check.doubt.size > 0);
	import_fini(&check);
	buf_free(&w.why);
}

static void put_record(struct buf *file, const Etcd__WalRecord *record)
{
	struct buf packed = { 0 };
	const uint64_t size = message_pack(&record->base, &packed).size, padding = -size % 8;

	buf_append(file, bytes_of(&(uint64_t){ htole64(size | (0x80 | padding) << 56) }, sizeof(uint64_t)));
	buf_append(file, buf_bytes(&packed));
	buf_extend(file, padding);
	buf_free(&packed);
}

/*
 * A file of etcd's log, as a list of records that begin with their type and get their checksum. Type 0 is raw bytes.
 *
 * It is read, or refused with a cause.
 */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	Etcd__WalRecord record = ETCD__WAL_RECORD__INIT;
	struct buf file = { 0 };

	for (struct bytes input = bytes_of(data, size); input.size > 0;) {
		struct bytes item = fuzz_next(&input);

		record.type = fuzz_byte(&item);
		record.data = field_of(item);
		record.crc = crc32c(record.crc, item);
		if (record.type == 0)
			buf_append(&file, item);
		else
			put_record(&file, &record);
	}
	fuzz_import(fuzz_file(buf_bytes(&file)), check_and_read_log);
	buf_free(&file);
	return 0;
}
