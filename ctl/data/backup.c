/* The command backup. It checks with the code that restores. */
#include <errno.h>
#include <inttypes.h>
#include <limits.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/conf/target_url.h"
#include "common/format/file_format.h"
#include "common/format/snapshot_file.h"
#include "ctl/admin/dismiss.h"
#include "ctl/command.h"
#include "ctl/io/draft.h"
#include "ctl/client/endpoints.h"
#include "ctl/etcd/from_etcd.h"
#include "ctl/etcd/snapshot.h"
#include "ctl/client/failover.h"
#include "ctl/data/freshness.h"
#include "ctl/io/input.h"
#include "ctl/io/progress.h"
#include "ctl/target/check.h"
#include "ctl/target/sealed.h"
#include "ctl/target/spans.h"
#include "worker/kv/image/image.h"

#define DOWNLOADS_LEAST 3
#define CATCH_UP_MS 3000 /* a node tries that long before it sends a stale state */

struct backup_check {
	struct image_load *load;
	enum err error;
	struct buf rest; /* the beginning of a frame */
	uint64_t bytes;
	struct draft *copy; /* NULL: none */
	struct sealed_output sealed;
	struct freshness *freshness;
	struct progress_bar bar;
};

static void end_backup_check(struct backup_check *b)
{
	image_load_free(b->load);
	buf_free(&b->rest);
}

static void restart_backup_check(struct backup_check *b, struct draft *copy)
{
	end_backup_check(b);
	/* Checksums and hash are the same at any level, and backups must go on when a cluster is upgraded. */
	*b = (struct backup_check){
		.load = image_load_begin(NULL, UINT_MAX), .copy = copy, .freshness = b->freshness
	};
}

static bool on_backup_piece(void *arg, struct bytes piece)
{
	struct backup_check *b = arg;
	size_t whole;

	if (b->copy != NULL)
		sealed_write(&b->sealed, b->copy, piece);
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
	struct image_head head;

	if (b->error == ERR_OK && (b->error = image_load_frames(b->load, buf_bytes(&b->rest))) == ERR_OK)
		b->error = image_load_end(b->load);
	output_live("");
	if (b->error == ERR_OK)
		return EXIT_OK;
	if (image_load_head(b->load, &head) && head.level > FEATURE_LEVEL_MOST) {
		remark("the backup is corrupt, or has data of feature level %u that this version does not "
		       "support; upgrade: %s",
		    head.level, image_load_why(b->load));
		return EXIT_FAILED;
	}
	remark("the backup %s: %s", b->error == ERR_VERSION ? "cannot be checked" : "is corrupt",
	    image_load_why(b->load));
	return b->error == ERR_VERSION ? EXIT_FAILED : EXIT_DAMAGED;
}

static int verify_backup_file(struct backup_check *b, const char *path)
{
	FILE *f = sealed_open(path);
	uint8_t piece[65536];
	size_t size = fread(piece, 1, sizeof(piece), f);
	const enum file_format format = file_format_of(bytes_of(piece, size));
	struct snapshot_reader *reader;
	struct buf backup = { 0 };
	enum err e;

	if (ferror(f))
		quit(EXIT_FAILED, "cannot read %s: %s", path, strerror(errno));
	restart_backup_check(b, NULL);
	if (format == FILE_FORMAT_ETCD_SNAPSHOT) {
		etcd_snapshot_verify(f, bytes_of(piece, size), path);
		return EXIT_OK;
	}
	if (format == FILE_FORMAT_OTHER)
		remark("this does not begin like a Holdfast backup: %s", file_format_explain(format));
	if (file_format_is_no_backup(format))
		quit(EXIT_DAMAGED, "this is not a Holdfast backup: %s", file_format_explain(format));
	b->bar.total = input_size(f);
	reader = snapshot_reader_new();
	while ((e = snapshot_reader_put(reader, bytes_of(piece, size), &backup)) == ERR_OK &&
	       on_backup_piece(b, buf_bytes(&backup)) && size > 0) {
		buf_clear(&backup);
		size = fread(piece, 1, sizeof(piece), f);
	}
	if (ferror(f))
		quit(EXIT_FAILED, "cannot read %s: %s", path, strerror(errno));
	fclose(f);
	snapshot_reader_free(reader);
	buf_free(&backup);
	if (e == ERR_OK)
		return judge_backup(b);
	output_live("");
	remark("the backup is corrupt: " SNAPSHOT_DAMAGE);
	return EXIT_DAMAGED;
}

static const char *on_backup_head(void *arg, struct trip *t)
{
	return freshness_screen(((struct backup_check *)arg)->freshness, t);
}

static struct verdict request_backup(struct backup_check *b)
{
	struct query q = query_new("GET", "/v1/backup");

	q.wait = span_ms(CATCH_UP_MS);
	q.screen = on_backup_head;
	q.sink = on_backup_piece;
	q.arg = b;
	return failover_try(&q);
}

/* Sets *again if the download broke off, and a new one can take its place. */
static int download_once(struct backup_check *b, struct draft *d, bool *again)
{
	struct verdict v;
	int status;

	restart_backup_check(b, d);
	v = request_backup(b);
	if (v.status == EXIT_UNAVAILABLE && !v.trip->streamed && freshness_relent(b->freshness)) {
		verdict_free(&v);
		v = request_backup(b);
	}
	status = v.status == EXIT_OK || b->error != ERR_OK ? judge_backup(b) : (int)v.status;
	if (v.status != EXIT_OK && b->error == ERR_OK)
		verdict_explain(&v);
	*again = status == EXIT_UNAVAILABLE && v.trip->streamed && d->partial != NULL;
	verdict_free(&v);
	return status;
}

static int download_backup(struct backup_check *b, const char *path, bool *is_stdout)
{
	for (size_t attempts = 1;; attempts++) {
		struct draft d = draft_open(path, 0);
		bool again;
		int status;

		if (isatty(fileno(d.file)))
			quit(EXIT_USAGE, "a backup is binary; name a file, or redirect the output");
		if (attempts == 1)
			*b->freshness = freshness_begin();
		status = download_once(b, &d, &again);
		*is_stdout = d.is_stdout;
		sealed_end(&b->sealed, &d, status == EXIT_OK);
		if (!again || attempts >= MAX(endpoints_count(), DOWNLOADS_LEAST))
			return status;
		remark("starting over with the next endpoint");
	}
}

static void report_backup(const struct backup_check *b, const char *path, bool is_stdout)
{
	const char *state = "is complete";
	struct image_head head;
	json_t *report;

	if (!image_load_head(b->load, &head))
		return;
	report = json_pack("{sosIsI}", "cluster", json_sprintf("%016" PRIx64, head.cluster), "revision",
	    (json_int_t)head.revision, "bytes", (json_int_t)b->bytes);
	if (!option_given(OPT_VERIFY) && !freshness_report(b->freshness, report))
		state = "is stale";
	if (is_stdout)
		json_decref(report);
	else
		doc_report(report, "%s %s: cluster %016" PRIx64 ", revision %" PRIu64 ", %s", path, state,
		    head.cluster, head.revision, quantity_bytes((double)b->bytes).text);
}

static int check_continuous_backup(const char *url)
{
	option_exclude(OPT_CHECK, OPT_VERIFY);
	option_exclude(OPT_CHECK, OPT_LIST);
	option_exclude(OPT_CHECK, OPT_UNTIL);
	option_exclude(OPT_CHECK, OPT_FROM_ETCD);
	return check_target(url);
}

static int run_backup_dismissal(const char *path)
{
	static const enum option_id others[] = { OPT_CHECK, OPT_VERIFY, OPT_LIST, OPT_FROM_ETCD,
		OPT_RECIPIENTS };

	for (size_t i = 0; i < countof(others); i++)
		option_exclude(OPT_DISMISS, others[i]);
	if (path != NULL)
		quit(EXIT_USAGE, "--dismiss takes no FILE");
	return dismiss_backup();
}

int command_backup(const struct call *call)
{
	const char *path = call->words[0];
	struct freshness freshness = { 0 };
	struct backup_check b = { .freshness = &freshness };
	bool is_stdout = false;
	int status;

	from_etcd_check_options();
	if (option_given(OPT_DISMISS))
		return run_backup_dismissal(path);
	option_exclude(OPT_RECIPIENTS, OPT_CHECK);
	option_exclude(OPT_RECIPIENTS, OPT_LIST);
	option_exclude(OPT_RECIPIENTS, OPT_VERIFY);
	if (option_given(OPT_CHECK))
		return check_continuous_backup(path);
	if (path == NULL)
		quit(EXIT_USAGE, "usage: holdfastctl backup [OPTION...] FILE");
	option_exclude(OPT_LIST, OPT_FROM_ETCD);
	if (option_given(OPT_LIST) || (option_given(OPT_VERIFY) && target_url_is_meant(path)))
		return spans_report(path, option_given(OPT_VERIFY));
	if ((option_given(OPT_IDENTITY) && !option_given(OPT_VERIFY)) || option_given(OPT_CREDENTIALS))
		quit(EXIT_USAGE, "--identity and --credentials need --list or --verify, with a directory or "
				 "s3://BUCKET/PREFIX. To encrypt a file, give --recipients; to read it, "
				 "--verify and --identity");
	if (option_given(OPT_SINCE) || option_given(OPT_UNTIL))
		quit(EXIT_USAGE,
		    "--since and --until need --list or --verify, with a directory or s3://BUCKET/PREFIX");
	sealed_read_recipients();
	if (option_given(OPT_FROM_ETCD))
		return from_etcd_backup(path);
	status =
	    option_given(OPT_VERIFY) ? verify_backup_file(&b, path) : download_backup(&b, path, &is_stdout);
	if (status == EXIT_OK)
		report_backup(&b, path, is_stdout);
	end_backup_check(&b);
	return status;
}
