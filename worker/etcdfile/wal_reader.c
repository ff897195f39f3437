#include "worker/etcdfile/wal_reader.h"

#include <endian.h>
#include <inttypes.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "common/crc.h"
#include "common/wire.h"

/* A frame is a u64 with the size of a record in its low 56 bits, the record, and padding up to a multiple of 8. A zero ends the file. */
#define FRAME_HEAD_BYTES 8
#define RECORD_BYTES_MAX ((uint64_t)128 << 20)
#define SECTOR_BYTES 512
/* etcd gives a new file this size, so a shorter one ends within a record only after a repair. */
#define PREALLOCATED_BYTES 64000000
#define READ_AHEAD_BYTES ((uint64_t)1 << 20)

enum record_type { RECORD_METADATA = 1, RECORD_ENTRY, RECORD_STATE, RECORD_CRC, RECORD_SNAPSHOT };

struct entry_place {
	uint64_t term, offset;
	uint32_t size;
	int fd;
};

struct wal_file {
	struct etcd_wal *wal;
	const char *name;
	bool is_last;
	uint64_t bytes;
	struct entry_place record; /* the present one */
	struct buf ahead;
	uint64_t ahead_at;
};

static uint64_t count_wal_entries(const struct etcd_wal *w)
{
	return w->places.size / sizeof(struct entry_place);
}

static const struct entry_place *place_of_entry(const struct etcd_wal *w, uint64_t index)
{
	return (const struct entry_place *)w->places.data + (index - w->first);
}

/* --- records --- */

static void note_wal_state(struct etcd_wal *w, const Etcd__WalState *state)
{
	w->term = state->term;
	w->commit = state->commit;
	if (w->term > UINT32_MAX)
		work_fail(w->work, ERR_DAMAGED, "its log has the invalid term %" PRIu64, w->term);
}

/* An index that is repeated replaces the log from there on. A gap follows a snapshot that the leader has sent. */
static void note_wal_entry(struct etcd_wal *w, const Etcd__WalEntry *entry, struct entry_place place)
{
	if (entry->index == 0 || entry->index > INT64_MAX)
		work_fail(w->work, ERR_DAMAGED, "its log has an entry with the index %" PRIu64, entry->index);
	if (entry->index < w->first || entry->index > w->first + count_wal_entries(w))
		w->first = entry->index;
	w->places.size = (entry->index - w->first) * sizeof(place);
	place.term = entry->term;
	buf_append(&w->places, bytes_of(&place, sizeof(place)));
}

static void note_wal_metadata(struct wal_file *f, const Etcd__WalMetadata *m)
{
	struct etcd_wal *w = f->wal;

	if (w->member_id != 0 && (w->member_id != m->member_id || w->cluster_id != m->cluster_id))
		work_fail(
		    w->work, ERR_DAMAGED, "%s belongs to a different member than the previous file", f->name);
	w->member_id = m->member_id;
	w->cluster_id = m->cluster_id;
}

static void take_wal_record(struct wal_file *f, const Etcd__WalRecord *r)
{
	static const ProtobufCMessageDescriptor *const types[] = { [RECORD_METADATA] =
								       &etcd__wal_metadata__descriptor,
		[RECORD_ENTRY] = &etcd__wal_entry__descriptor,
		[RECORD_STATE] = &etcd__wal_state__descriptor,
		[RECORD_CRC] = &etcd__empty__descriptor,
		[RECORD_SNAPSHOT] = &etcd__wal_snapshot__descriptor };
	struct etcd_wal *w = f->wal;
	const Etcd__WalSnapshot *mark;
	void *m;

	w->crc = r->crc;
	if (r->type < RECORD_METADATA || r->type > RECORD_SNAPSHOT) {
		work_fail(
		    w->work, ERR_VERSION, "%s has a record of the unknown type %" PRId64, f->name, r->type);
		return;
	}
	if ((mark = m = message_unpack(w->work, types[r->type], field_bytes(r->data))) == NULL)
		return;
	if (r->type == RECORD_METADATA)
		note_wal_metadata(f, m);
	else if (r->type == RECORD_ENTRY)
		note_wal_entry(w, m, f->record);
	else if (r->type == RECORD_STATE)
		note_wal_state(w, m);
	else if (r->type == RECORD_SNAPSHOT)
		buf_append(&w->marks,
		    bytes_of(&(struct wal_position){ mark->term, mark->index }, sizeof(struct wal_position)));
	message_free(m);
}

/* --- frames --- */

/* Lends bytes that the file has. NULL after a failure. */
static const uint8_t *peek_wal_file(struct wal_file *f, uint64_t offset, uint64_t size)
{
	if (offset + size > f->ahead_at + f->ahead.size) {
		buf_clear(&f->ahead);
		f->ahead_at = offset;
		work_tell(f->wal->work, "reading etcd's log", offset, f->bytes);
		work_read(f->wal->work, f->record.fd, offset,
		    MIN(MAX(size, READ_AHEAD_BYTES), f->bytes - offset), &f->ahead);
	}
	return f->wal->work->error == ERR_OK ? f->ahead.data + (offset - f->ahead_at) : NULL;
}

/* As etcd decides it: a write was interrupted if its part of some sector is still all zeros. */
static bool is_torn_record(struct bytes record, uint64_t offset)
{
	static const uint8_t zeros[SECTOR_BYTES];

	for (size_t at = 0, size; at < record.size; at += size) {
		size = MIN(SECTOR_BYTES - (offset + at) % SECTOR_BYTES, record.size - at);
		if (memcmp(record.data + at, zeros, size) == 0)
			return true;
	}
	return false;
}

static bool refuse_wal_record(const struct wal_file *f, const char *problem)
{
	return work_fail(
	    f->wal->work, ERR_DAMAGED, "%s %s at byte %" PRIu64, f->name, problem, f->record.offset);
}

/* The CRC runs on through all files, and the first that is left begins with its value. */
static bool has_right_crc(const struct etcd_wal *w, const Etcd__WalRecord *r)
{
	return (r->type == RECORD_CRC && w->member_id == 0) || r->crc == crc32c(w->crc, field_bytes(r->data));
}

/* False at the end of the file. */
static bool read_wal_frame(struct wal_file *f, uint64_t *at)
{
	const uint8_t *data =
	    *at + FRAME_HEAD_BYTES <= f->bytes ? peek_wal_file(f, *at, FRAME_HEAD_BYTES) : NULL;
	uint64_t head = 0, size, padding;
	struct file_work trial = { 0 };
	Etcd__WalRecord *r;
	bool whole;

	if (data != NULL)
		memcpy(&head, data, sizeof(head));
	if ((head = le64toh(head)) == 0)
		return false;
	size = head & UINT64_MAX >> 8;
	padding = head >> 63 ? head >> 56 & 7 : 0;
	f->record.offset = *at + FRAME_HEAD_BYTES;
	f->record.size = (uint32_t)size;
	*at = f->record.offset + size + padding;
	if (size > RECORD_BYTES_MAX || (size + padding) % FRAME_HEAD_BYTES != 0)
		return refuse_wal_record(f, "has a corrupt length");
	if (*at > f->bytes && (!f->is_last || f->bytes < PREALLOCATED_BYTES))
		return refuse_wal_record(f, "must be repaired by starting etcd: it is truncated");
	if (*at > f->bytes)
		return false;
	if ((data = peek_wal_file(f, f->record.offset, size + padding)) == NULL)
		return false;
	r = message_unpack(&trial, &etcd__wal_record__descriptor, bytes_of(data, size));
	whole = r != NULL && has_right_crc(f->wal, r);
	if (whole)
		take_wal_record(f, r);
	else if (!f->is_last || !is_torn_record(bytes_of(data, size), f->record.offset))
		refuse_wal_record(f, "has a wrong checksum");
	message_free(r);
	buf_free(&trial.why);
	return whole;
}

bool etcd_wal_add_file(struct etcd_wal *w, int fd, const char *name, bool is_last)
{
	struct wal_file f = { .wal = w, .name = name, .is_last = is_last, .record.fd = fd };
	uint64_t at = 0;
	struct stat st;

	if (fstat(fd, &st) == -1)
		return work_fail_errno(w->work, "read its log");
	f.bytes = (uint64_t)st.st_size;
	while (read_wal_frame(&f, &at))
		;
	w->end_fd = fd;
	w->end = at;
	w->end_bytes = f.bytes;
	buf_free(&f.ahead);
	if (at == 0 || w->member_id == 0 || w->cluster_id == 0)
		refuse_wal_record(&f, "lacks the member and cluster ids");
	return w->work->error == ERR_OK;
}

bool etcd_wal_has_bytes_beyond_end(const struct etcd_wal *w)
{
	struct buf rest = { 0 };
	uint8_t any = 0;

	for (uint64_t at = w->end; any == 0 && at < w->end_bytes; at += READ_AHEAD_BYTES) {
		buf_clear(&rest);
		work_read(w->work, w->end_fd, at, MIN(READ_AHEAD_BYTES, w->end_bytes - at), &rest);
		for (size_t i = 0; i < rest.size; i++)
			any |= rest.data[i];
	}
	buf_free(&rest);
	return any != 0;
}

/* --- the log --- */

bool etcd_wal_begin_after(struct etcd_wal *w, struct wal_position snapshot)
{
	const uint64_t end = w->first + count_wal_entries(w);

	w->last = w->snapshot = snapshot;
	if (count_wal_entries(w) > 0 && end - 1 > snapshot.index) {
		if (w->first > snapshot.index + 1)
			return work_fail(w->work, ERR_DAMAGED,
			    "its log begins at entry %" PRIu64
			    ", and member/snap has no file for the earlier entries",
			    w->first);
		/* Otherwise the snapshot has replaced these entries. */
		if (place_of_entry(w, snapshot.index + 1)->term >= snapshot.term)
			w->last = (struct wal_position){ place_of_entry(w, end - 1)->term, end - 1 };
	}
	return w->commit <= w->last.index ||
	       work_fail(w->work, ERR_DAMAGED,
		   "its log ends at entry %" PRIu64 ", but %" PRIu64 " was committed", w->last.index,
		   w->commit);
}

struct wal_position etcd_wal_position(const struct etcd_wal *w, uint64_t index)
{
	if (index >= w->last.index)
		return w->last;
	return index <= w->snapshot.index ? w->snapshot
					  : (struct wal_position){ place_of_entry(w, index)->term, index };
}

static bool ends_a_term(const struct etcd_wal *w, uint64_t index)
{
	return index == w->snapshot.index || index == w->last.index ||
	       place_of_entry(w, index)->term != place_of_entry(w, index + 1)->term;
}

void etcd_wal_put_terms(const struct etcd_wal *w, size_t most, struct buf *out)
{
	size_t left = 0;

	for (uint64_t index = w->snapshot.index; index <= w->last.index; index++)
		left += ends_a_term(w, index);
	for (uint64_t index = w->snapshot.index; index <= w->last.index; index++)
		if (ends_a_term(w, index) && left-- <= most) {
			wire_put_u64(out, etcd_wal_position(w, index).term);
			wire_put_u64(out, index);
		}
}

Etcd__WalEntry *etcd_wal_read(const struct etcd_wal *w, uint64_t index)
{
	const struct entry_place *place = place_of_entry(w, index);
	Etcd__WalEntry *entry = NULL;
	struct buf encoded = { 0 };
	Etcd__WalRecord *r;

	work_tell(w->work, "scanning etcd's log", index - w->first, count_wal_entries(w));
	work_read(w->work, place->fd, place->offset, place->size, &encoded);
	if ((r = message_unpack(w->work, &etcd__wal_record__descriptor, buf_bytes(&encoded))) != NULL)
		entry = message_unpack(w->work, &etcd__wal_entry__descriptor, field_bytes(r->data));
	message_free(r);
	buf_free(&encoded);
	return entry;
}

void etcd_wal_fini(struct etcd_wal *w)
{
	buf_free(&w->marks);
	buf_free(&w->places);
}
