#include "worker/replica/log/readers.h"

#include <assert.h>
#include <sys/param.h>

#include "common/soft_assert.h"
#include "worker/replica/base/work.h"
#include "worker/replica/log/compaction.h"

LIST_HEAD(log_readers, log_reader);

struct log_read {
	struct work work;
	struct log_reader *reader; /* for the loop only; NULL: it was closed */
	uint64_t first, last; /* `last` was committed and durable when the read was submitted */
	size_t bytes;
	struct entries entries; /* the result, which may go beyond `last` */
};

/* ---- on the log lane ---- */

static enum err run_log_read(struct replica *r, struct work *work)
{
	struct log_read *w = (struct log_read *)work;

	/* A compaction that was ahead on the lane has passed the reader. */
	if (w->first <= wal_base(r->wal).index)
		return ERR_OK;
	return wal_read(r->wal, w->first, w->bytes, &w->entries);
}

/* ---- on the loop ---- */

static uint64_t first_needed_by_readers(const struct replica *r)
{
	const struct log_reader *reader;
	uint64_t first = UINT64_MAX;

	LIST_FOREACH (reader, r->readers, link)
		first = MIN(first, reader->next);
	return first;
}

void readers_init(struct replica *r)
{
	static const struct log_holder holder = { first_needed_by_readers, .yields = true };

	r->readers = xmalloc(sizeof(*r->readers));
	LIST_INIT(r->readers);
	compaction_add_holder(r, &holder);
}

bool log_reader_open(struct replica *r, struct log_reader *reader, uint64_t next)
{
	if (next < compaction_first_kept(r))
		return false;
	reader->next = next;
	reader->wanted_bytes = 0;
	reader->read = NULL;
	LIST_INSERT_HEAD(r->readers, reader, link);
	wake_parts(r, WAKE_ALL);
	return true;
}

bool readers_exist(const struct replica *r)
{
	return !LIST_EMPTY(r->readers);
}

void log_reader_want(struct log_reader *reader, size_t bytes)
{
	assert(bytes > 0);
	reader->wanted_bytes = bytes;
}

void log_reader_close(struct log_reader *reader)
{
	if (reader->read != NULL)
		reader->read->reader = NULL;
	LIST_REMOVE(reader, link);
}

static void finish_log_read(struct replica *r, struct work *work)
{
	struct log_read *w = (struct log_read *)work;
	struct log_reader *reader = w->reader;
	/* A new leader may still replace the entries after `last`. */
	size_t count = MIN(w->entries.count, w->last + 1 - w->first);

	if (reader == NULL)
		return;
	assert(reader->read == w && reader->next == w->first && reader->wanted_bytes > 0);
	reader->read = NULL;
	if (count == 0)
		return;
	soft_assert(w->entries.data[0].pos.index == reader->next);
	reader->next += count;
	reader->wanted_bytes = 0;
	reader->receive(r, reader, w->entries.data, count);
}

static void free_log_read(struct replica *r, struct work *work)
{
	entries_free(&((struct log_read *)work)->entries);
	work_free(r, work);
}

static void submit_log_read(struct replica *r, struct log_reader *reader, uint64_t last)
{
	static const struct work_kind kind = { run_log_read, finish_log_read, free_log_read, PART_LOG,
		"the log" };
	struct log_read *w = xcalloc(1, sizeof(*w));

	*w = (struct log_read){
		.reader = reader, .first = reader->next, .last = last, .bytes = reader->wanted_bytes
	};
	reader->read = w;
	work_submit(r->log_lane, &kind, &w->work);
}

/* A read that is on the lane may still bring the entries that the log has lost since. */
static struct log_reader *find_passed_reader(const struct replica *r)
{
	struct log_reader *reader;

	LIST_FOREACH (reader, r->readers, link)
		if (reader->read == NULL && reader->next < raft_view(r->raft).first)
			return reader;
	return NULL;
}

void readers_turn(struct replica *r)
{
	struct log_reader *reader;

	/* The search begins again each time, because dropped() may open and close readers. */
	while ((reader = find_passed_reader(r)) != NULL) {
		log_reader_close(reader);
		reader->dropped(r, reader);
	}
	LIST_FOREACH (reader, r->readers, link) {
		struct raft_view v = raft_view(r->raft);
		/* A follower may learn of a commit before its own disk has the entry. */
		uint64_t last = MIN(v.commit, v.durable);

		if (reader->wanted_bytes > 0 && reader->read == NULL && reader->next <= last)
			submit_log_read(r, reader, last);
	}
}
