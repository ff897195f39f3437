/* The command backup. It checks with the code that restores. */
#include <errno.h>
#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#include "ctl/command.h"
#include "ctl/draft.h"
#include "ctl/endpoints.h"
#include "ctl/failover.h"
#include "ctl/input.h"
#include "ctl/progress.h"
#include "worker/kv/image.h"

struct backup_check {
	struct image_load *load;
	enum err error;
	struct buf rest; /* the beginning of a frame */
	uint64_t bytes;
	FILE *copy; /* NULL: none */
	struct progress_bar bar;
};

static void end_backup_check(struct backup_check *b)
{
	image_load_free(b->load);
	buf_free(&b->rest);
}

static void restart_backup_check(struct backup_check *b, FILE *copy)
{
	end_backup_check(b);
	*b = (struct backup_check){ .load = image_load_begin(NULL, FEATURE_LEVEL_MOST), .copy = copy };
}

static bool on_backup_piece(void *arg, struct bytes piece)
{
	struct backup_check *b = arg;
	size_t whole;

	if (b->copy != NULL) {
		output_bytes(b->copy, piece);
		output_flush(b->copy);
	}
	buf_append(&b->rest, piece);
	if ((whole = image_frames_whole(buf_bytes(&b->rest))) > 0) {
		b->error = image_load_frames(b->load, bytes_of(b->rest.data, whole));
		buf_consume(&b->rest, whole);
	}
	b->bytes += piece.size;
	progress_bar_show(&b->bar, b->bytes, b->bytes);
	return b->error == ERR_OK;
}

static int judge_backup(struct backup_check *b)
{
	if (b->error == ERR_OK && (b->error = image_load_frames(b->load, buf_bytes(&b->rest))) == ERR_OK)
		b->error = image_load_end(b->load);
	output_live("");
	if (b->error == ERR_OK)
		return EXIT_OK;
	remark("the backup %s: %s", b->error == ERR_VERSION ? "cannot be checked" : "is damaged",
	    image_load_why(b->load));
	return b->error == ERR_VERSION ? EXIT_FAILED : EXIT_DAMAGED;
}

static int verify_backup_file(struct backup_check *b, const char *path)
{
	FILE *f = input_open(path);
	uint8_t piece[65536];
	size_t size;

	restart_backup_check(b, NULL);
	b->bar.total = input_size(f);
	while ((size = fread(piece, 1, sizeof(piece), f)) > 0 && on_backup_piece(b, bytes_of(piece, size)))
		;
	if (ferror(f))
		quit(EXIT_FAILED, "cannot read %s: %s", path, strerror(errno));
	fclose(f);
	return judge_backup(b);
}

/* Sets *again if the download broke off, and a new one can take its place. */
static int download_once(struct backup_check *b, const char *path, bool *again)
{
	struct draft d = draft_open(path, 0);
	struct query q = query_new("GET", "/v1/backup");
	struct verdict v;
	int status;

	if (isatty(fileno(d.file)))
		quit(EXIT_USAGE, "a backup is binary; name a file, or redirect the output");
	restart_backup_check(b, d.file);
	q.sink = on_backup_piece;
	q.arg = b;
	v = failover_try(&q);
	status = v.status == EXIT_OK || b->error != ERR_OK ? judge_backup(b) : (int)v.status;
	if (v.status != EXIT_OK && b->error == ERR_OK)
		verdict_explain(&v);
	*again = status == EXIT_UNAVAILABLE && v.trip->streamed && d.partial != NULL;
	verdict_free(&v);
	(status == EXIT_OK ? draft_publish : draft_discard)(&d);
	return status;
}

static int download_backup(struct backup_check *b, const char *path)
{
	for (size_t attempts = 1;; attempts++) {
		bool again;
		int status = download_once(b, path, &again);

		if (!again || attempts == endpoints_count())
			return status;
		remark("beginning again at the next endpoint");
	}
}

int command_backup(const struct call *call)
{
	const char *path = call->words[0];
	struct backup_check b = { 0 };
	int status = (option_given(OPT_VERIFY) ? verify_backup_file : download_backup)(&b, path);
	struct image_head head;

	if (status == EXIT_OK && (option_given(OPT_VERIFY) || !path_is_standard(path)) &&
	    image_load_head(b.load, &head))
		doc_report(json_pack("{sosIsI}", "cluster", json_sprintf("%016" PRIx64, head.cluster),
			       "revision", (json_int_t)head.revision, "bytes", (json_int_t)b.bytes),
		    "%s is complete: cluster %016" PRIx64 ", revision %" PRIu64 ", %s", path, head.cluster,
		    head.revision, quantity_bytes((double)b.bytes).text);
	end_backup_check(&b);
	return status;
}
