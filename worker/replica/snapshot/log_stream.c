#include "worker/replica/snapshot/log_stream.h"

#include <sys/param.h>

#include "worker/replica/base/answer_streams.h"
#include "worker/replica/base/read_barrier.h"
#include "worker/replica/log/compaction.h"
#include "worker/replica/log/readers.h"
#include "worker/replica/snapshot/shipping.h"

/* Appends wait on the log lane while it reads a piece. */
#define PIECE_BYTES ((size_t)256 * 1024)

struct log_stream {
	struct answer_stream stream;
	struct log_reader reader;
	struct ipc_read_log request;
	bool reads; /* the reader is open */
	uint64_t last; /* the index at which it ends */
	struct read_barrier barrier;
};

static void close_stream_reader(struct log_stream *s)
{
	if (s->reads)
		log_reader_close(&s->reader);
	s->reads = false;
}

static void end_log_stream(struct replica *r, enum err e)
{
	close_stream_reader(r->log_stream);
	answer_stream_end(r, &r->log_stream->stream, (struct ipc_answer){ .error = (uint16_t)e });
}

static void end_log_check(struct replica *r, uint64_t term, uint64_t time_ms)
{
	end_log_stream(r, entry_tag(term, time_ms) == r->log_stream->request.tag ? ERR_OK : ERR_CONFLICT);
}

static void on_streamed_entries(
    struct replica *r, struct log_reader *reader, const struct entry *entries, size_t count)
{
	struct log_stream *s = r->log_stream;
	const bool is_last = reader->next > s->last;
	struct buf piece = { 0 };

	if (s->request.only_checks) {
		end_log_check(r, entries[0].pos.term, entries[0].time_ms);
		return;
	}
	wire_put_entries(&piece,
	    (struct entries){ (struct entry *)entries, MIN(count, s->last + 1 - entries[0].pos.index), 0 });
	if (is_last)
		close_stream_reader(s);
	answer_stream_send(r, &s->stream, buf_bytes(&piece), is_last);
	buf_free(&piece);
}

static void on_stream_reader_dropped(struct replica *r, struct log_reader *reader)
{
	(void)reader;
	r->log_stream->reads = false;
	end_log_stream(r, ERR_COMPACTED);
}

static void feed_log_stream(struct replica *r, struct answer_stream *s)
{
	(void)s;
	log_reader_want(&r->log_stream->reader, PIECE_BYTES);
}

static void on_log_stream_cancelled(struct replica *r, struct answer_stream *s)
{
	(void)s;
	close_stream_reader(r->log_stream);
}

void log_stream_init(struct replica *r)
{
	r->log_stream = xcalloc(1, sizeof(*r->log_stream));
	r->log_stream->reader =
	    (struct log_reader){ .receive = on_streamed_entries, .dropped = on_stream_reader_dropped };
}

void log_stream_ask(struct replica *r, uint32_t client, const struct ipc_read_log *q)
{
	static const struct answer_stream_kind kind = { feed_log_stream, on_log_stream_cancelled };
	struct log_stream *s = r->log_stream;

	if (answer_stream_is_open(&s->stream))
		answer_streams_cancel(r, (uint32_t)s->stream.key[0], s->stream.key[1]);
	answer_stream_open(r, &s->stream, &kind, client, q->id);
	s->request = *q;
	read_barrier_clear(&s->barrier);
}

static bool is_log_stream_waiting(const struct log_stream *s)
{
	return answer_stream_is_open(&s->stream) && !s->reads;
}

bool log_stream_is_busy(const struct replica *r)
{
	const struct log_stream *s = r->log_stream;

	return is_log_stream_waiting(s) && s->request.after > r->meta.applied_index;
}

void log_stream_question(struct replica *r)
{
	struct log_stream *s = r->log_stream;

	if (log_stream_is_busy(r) && takes_part(r) &&
	    instant_passed(read_barrier_due(r, &s->barrier), r->now))
		read_barrier_repeat(r, &s->barrier);
}

void log_stream_read_done(struct replica *r, const struct raft_read_done *done)
{
	read_barrier_take(&r->log_stream->barrier, done);
}

/* Ends the stream if the log has lost the entry. While a compaction runs, that is not known. */
static bool open_stream_reader(struct replica *r, uint64_t first)
{
	r->log_stream->reads = log_reader_open(r, &r->log_stream->reader, first);
	if (!r->log_stream->reads && !compaction_is_out(r))
		end_log_stream(r, ERR_COMPACTED);
	return r->log_stream->reads;
}

static void begin_log_check(struct replica *r)
{
	struct log_stream *s = r->log_stream;

	if ((s->barrier.index != 0 && s->barrier.index < s->request.after) ||
	    shipping_rules_out(r, s->request.after))
		end_log_stream(r, ERR_CONFLICT);
	else if (s->request.after == r->meta.applied_index)
		end_log_check(r, r->meta.applied_term, r->meta.time_ms);
	else if (s->request.after < r->meta.applied_index && open_stream_reader(r, s->request.after))
		log_reader_want(&s->reader, 1);
}

static void begin_log_stream(struct replica *r)
{
	const struct kv_meta *m = &r->meta;
	const struct kv_hash hash = kv_state_hash(m);
	const struct ipc_log_end end = { m->applied_index, m->revision, m->wall_ms,
		entry_tag(m->applied_term, m->time_ms), hash.high, hash.low };

	r->log_stream->last = m->applied_index;
	answer_stream_begin(r, &r->log_stream->stream, bytes_of(&end, sizeof(end)));
}

void log_stream_turn(struct replica *r)
{
	const struct log_stream *s = r->log_stream;

	if (!is_log_stream_waiting(s))
		return;
	if (!takes_part(r) || r->quarantined != NULL)
		end_log_stream(r, ERR_QUARANTINED);
	else if (s->request.only_checks)
		begin_log_check(r);
	else if (s->request.after < r->meta.applied_index && open_stream_reader(r, s->request.after + 1))
		begin_log_stream(r);
}
