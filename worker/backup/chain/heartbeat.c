#include "worker/backup/chain/heartbeat.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "worker/backup/chain/delta.h"

#define WIRE_TABLE "worker/backup/chain/heartbeat.def"
#define WIRE_PREFIX heartbeat
#include "common/wire_declare.h"
#define WIRE_TABLE "worker/backup/chain/heartbeat.def"
#define WIRE_PREFIX heartbeat
#include "common/wire_define.h"

#define FILE_BYTES_MOST 4096
#define PERIODS_BEHIND_MOST 3

struct chain_text heartbeat_name(struct backup_history h)
{
	struct chain_text name = chain_history_name(h);
	const size_t size = strlen(name.text);

	snprintf(name.text + size, sizeof(name.text) - size, "/heartbeat");
	return name;
}

static enum err take_heartbeat_piece(void *arg, struct bytes piece)
{
	struct buf *content = arg;

	if (piece.size > FILE_BYTES_MOST - content->size)
		return ERR_DAMAGED;
	buf_append(content, piece);
	return ERR_OK;
}

static bool parse_heartbeat(struct bytes content, struct backup_history h, struct heartbeat *out)
{
	struct heartbeat_file f;
	struct bytes payload;
	struct reader r;
	uint32_t crc = 0;

	if (delta_take_frame(&content, &crc, &payload) != ERR_OK)
		return false;
	r = reader_of(payload);
	if (!heartbeat_file_get(&r, &f) || f.cluster != h.cluster || f.timeline != h.timeline)
		return false;
	*out =
	    (struct heartbeat){ { f.index, f.revision, f.time_ms, f.tag }, f.shipper, f.sequence, f.period_ms,
		    f.written_ms, .promise = { f.promised_revision, f.promised_ms, f.retention_ms } };
	sizes_get(f.sizes, &out->sizes);
	return true;
}

static bool note_listed_heartbeat(void *arg, const char *name, uint64_t size)
{
	(void)name;
	(void)size;
	*(bool *)arg = true;
	return false;
}

/* S3 may deny a file that does not exist, unless the right to list covers the whole bucket. */
static bool is_heartbeat_absent(const struct inventory *v)
{
	struct chain_text folder = heartbeat_name(v->history), after = folder;
	bool is_listed = false;

	strrchr(folder.text, '/')[1] = '\0';
	after.text[strlen(after.text) - 1] = '\0';
	return v->target->ops->list(v->target, &(struct target_listing){ folder.text, after.text,
						   note_listed_heartbeat, .arg = &is_listed }) == ERR_OK &&
	       !is_listed;
}

enum err heartbeat_read(const struct inventory *v, struct heartbeat *out)
{
	const struct chain_text name = heartbeat_name(v->history);
	struct buf content = { 0 };
	enum err e =
	    v->target->ops->read(v->target, name.text, (struct sink){ take_heartbeat_piece, &content });

	*out = (struct heartbeat){ 0 };
	if (e == ERR_DAMAGED || (e == ERR_OK && !parse_heartbeat(buf_bytes(&content), v->history, out)))
		e = target_fail(v->target, ERR_DAMAGED,
		    "%s: it is truncated, modified or from another backup", name.text);
	buf_free(&content);
	return e == ERR_NOT_FOUND || (e == ERR_PERMISSION && is_heartbeat_absent(v)) ? ERR_OK : e;
}

enum err heartbeat_write(const struct inventory *v, const struct heartbeat *h)
{
	const struct chain_text name = heartbeat_name(v->history);
	const struct backup_point p = h->complete;
	struct buf payload = { 0 }, frame = { 0 }, sizes = { 0 };
	struct target *t = v->target;
	uint32_t crc = 0;
	enum err e;

	sizes_put(&sizes, &h->sizes);
	heartbeat_file_put(&payload,
	    &(struct heartbeat_file){ v->history.cluster, v->history.timeline, h->shipper, h->sequence,
		p.index, p.revision, p.tag, p.time_ms, h->period_ms, h->written_ms, h->promise.revision,
		h->promise.time_ms, h->promise.retention_ms, buf_bytes(&sizes) });
	delta_put_frame(&frame, &crc, buf_bytes(&payload));
	if ((e = t->ops->begin(t, name.text)) != ERR_OK ||
	    (e = t->ops->append(t, buf_bytes(&frame))) != ERR_OK || (e = t->ops->finish(t)) != ERR_OK)
		t->ops->abandon(t);
	buf_free(&payload);
	buf_free(&frame);
	buf_free(&sizes);
	return e;
}

bool heartbeat_counts(const struct heartbeat *h, struct backup_point newest)
{
	const struct backup_point p = h->complete;
	const uint64_t written_ms = MAX(h->written_ms, p.time_ms);

	return p.index != 0 && (newest.index <= p.index || newest.time_ms <= written_ms ||
				   (newest.time_ms - written_ms) / PERIODS_BEHIND_MOST <= h->period_ms);
}

void heartbeat_describe(const struct heartbeat *h, uint64_t now_ms, struct buf *to)
{
	const uint64_t written_ms = MAX(h->written_ms, h->complete.time_ms);
	const uint64_t age_s = (now_ms - MIN(now_ms, written_ms)) / 1000;

	if (h->complete.index == 0) {
		buf_append_text(to, "which has no heartbeat to show when its cluster last ran");
		return;
	}
	buf_printf(to, "whose last heartbeat is of %s, ", chain_describe_time(written_ms).text);
	if (age_s >= 3600)
		buf_printf(to, "%" PRIu64 " h ", age_s / 3600);
	if (age_s >= 60)
		buf_printf(to, "%" PRIu64 " min ", age_s / 60 % 60);
	buf_printf(to, "%" PRIu64 " s ago", age_s % 60);
}
