#include "worker/etcdfile/bolt_live.h"

#include <sys/param.h>

#include "common/wire.h"

#define RUN_BYTES_MOST ((size_t)1 << 20)
#define RUN_ATTEMPTS 10000

struct live_run {
	struct file_work work;
	struct buf rows; /* key and value of each */
	size_t bytes_most;
	uint64_t file_bytes; /* of the pages in use at the first run that counts */
	bool is_full, has_bucket;
};

static void keep_live_row(void *arg, struct bytes key, struct bytes value)
{
	struct live_run *run = arg;

	wire_put_bytes(&run->rows, key);
	wire_put_bytes(&run->rows, value);
	if ((run->is_full = run->rows.size >= run->bytes_most))
		work_fail(&run->work, ERR_TOO_LARGE, "the run is full");
}

/* Returns false if a commit has come in between. Then not even a failure counts. */
static bool try_live_run(
    const struct bolt *b, const char *bucket, struct bytes after, bool wants_rows, struct live_run *run)
{
	const uint64_t commit = bolt_newest_commit(b);
	struct bolt now = { .fd = -1 };

	buf_clear(&run->rows);
	buf_clear(&run->work.why);
	run->work.error = ERR_OK;
	run->is_full = false;
	run->has_bucket = bolt_open(&now, &run->work, b->fd) &&
			  bolt_search(&now, bucket, after, wants_rows ? keep_live_row : NULL, run);
	if (bolt_newest_commit(b) != commit)
		return false;
	if (run->file_bytes == 0)
		run->file_bytes = now.pages * now.page_bytes;
	return true;
}

static bool read_live_run(
    const struct bolt *b, const char *bucket, struct bytes after, bool wants_rows, struct live_run *run)
{
	for (int attempts = 1; !try_live_run(b, bucket, after, wants_rows, run); attempts++) {
		if (attempts == RUN_ATTEMPTS)
			return work_fail(
			    b->work, ERR_IN_USE, "etcd is changing its database faster than it can be read");
		run->bytes_most /= 2;
	}
	run->bytes_most = MIN(2 * run->bytes_most + 1, RUN_BYTES_MOST);
	return run->is_full || run->work.error == ERR_OK ||
	       work_fail(b->work, run->work.error, "%s", buf_text(&run->work.why));
}

bool bolt_live_search(const struct bolt *b, const char *bucket, bolt_visitor visit, void *arg)
{
	struct live_run run = { .bytes_most = RUN_BYTES_MOST, .is_full = true };
	struct buf last = { 0 };
	uint64_t visited = 0;

	/* etcd may append rows faster than they are read. Those that were there at the start have no more bytes than the file had. */
	while (run.is_full && visited <= run.file_bytes && b->work->error == ERR_OK &&
	       read_live_run(b, bucket, buf_bytes(&last), visit != NULL, &run))
		for (struct reader r = reader_of(buf_bytes(&run.rows));
		    visit != NULL && r.left > 0 && b->work->error == ERR_OK;) {
			const struct bytes key = wire_get_bytes(&r), value = wire_get_bytes(&r);

			buf_clear(&last);
			buf_append(&last, key);
			visited += key.size + value.size;
			visit(arg, key, value);
		}
	buf_free(&last);
	buf_free(&run.rows);
	buf_free(&run.work.why);
	return run.has_bucket;
}
