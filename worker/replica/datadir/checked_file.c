#include <assert.h>

#include "common/crc.h"
#include "common/report/log.h"
#include "common/wire.h"
#include "worker/replica/datadir/checked_file.h"

#define PAIR_BYTES_MAX 4096

enum err checked_file_save(struct disk *d, const char *name, struct buf *record)
{
	enum err e;

	assert(data_row_of(name) != DATA_UNKNOWN);
	wire_put_u32(record, crc32c(0, buf_bytes(record)));
	e = disk_replace(d, "", name, buf_bytes(record));
	buf_free(record);
	return e;
}

static bool is_sealed(struct bytes file)
{
	return file.size >= 4 &&
	       crc32c(0, bytes_of(file.data, file.size - 4)) == wire_load_u32(file.data + file.size - 4);
}

enum err checked_file_read(struct disk *d, const char *name, size_t most, struct buf *out)
{
	enum err e = disk_read_whole(d, name, most, out);

	if (e != ERR_OK)
		return e;
	if (!is_sealed(buf_bytes(out))) {
		log_errorx("the file %s is damaged: its checksum does not match size=%zu", name, out->size);
		return ERR_DAMAGED;
	}
	out->size -= 4;
	return ERR_OK;
}

enum err checked_file_save_pair(struct disk *d, enum data_row row, uint64_t first, uint64_t second)
{
	struct buf record = { 0 };

	wire_put_u64(&record, first);
	wire_put_u64(&record, second);
	return checked_file_save(d, data_name(row), &record);
}

enum err checked_file_read_pair(struct disk *d, enum data_row row, uint64_t *first, uint64_t *second)
{
	struct buf record = { 0 };
	const enum err e = checked_file_read(d, data_name(row), PAIR_BYTES_MAX, &record);
	struct reader reader = reader_of(e == ERR_OK ? buf_bytes(&record) : bytes_text(""));

	*first = wire_get_u64(&reader);
	*second = wire_get_u64(&reader);
	buf_free(&record);
	return e;
}
