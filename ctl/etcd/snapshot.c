#include "ctl/etcd/snapshot.h"

#include <inttypes.h>
#include <unistd.h>

#include "common/text/base64.h"
#include "ctl/client/doc.h"
#include "ctl/etcd/scratch.h"
#include "ctl/io/draft.h"
#include "ctl/io/output.h"
#include "ctl/io/progress.h"
#include "worker/etcdfile/import.h"

struct read_snapshot {
	struct file_work work;
	struct bolt db;
	struct table *table;
	struct importer im;
	struct progress_bar bar;
};

static void on_snapshot_progress(void *arg, const char *doing, uint64_t done, uint64_t total)
{
	struct progress_bar *bar = arg;

	(void)doing;
	bar->total = total;
	progress_bar_show(bar, done, done);
}

static void remark_on_alarms(const struct etcd_alarms *alarms)
{
	SCOPED_BUF names = { 0 };

	etcd_alarms_describe(alarms, ETCD__ALARM_TYPE__ANY, NULL, &names);
	if (names.size > 0)
		remark(IMPORT_ALARMS, buf_text(&names));
	if (etcd_alarms_have(alarms, ETCD__ALARM_TYPE__CORRUPT))
		remark(IMPORT_CORRUPT);
}

static bool read_etcd_snapshot(struct read_snapshot *s, FILE *in, struct bytes head)
{
	*s = (struct read_snapshot){ .work = { .progress = on_snapshot_progress, .arg = &s->bar },
		.table = scratch_open(draft_temporary_directory()) };
	s->im = (struct importer){ .work = &s->work, .builder = builder_new(s->table) };
	if (bolt_open(&s->db, &s->work, work_open_input(&s->work, in, head, draft_temporary_directory())))
		import_database(&s->im, &s->db, true);
	close(s->db.fd);
	fclose(in);
	output_live("");
	if (s->work.error == ERR_OK && s->im.extras == EXTRAS_OUTDATED)
		remark(IMPORT_OUTDATED_EXTRAS);
	if (s->work.error == ERR_OK)
		remark_on_alarms(&s->im.alarms);
	return s->work.error == ERR_OK;
}

static void free_read_snapshot(struct read_snapshot *s)
{
	builder_free(s->im.builder);
	import_fini(&s->im);
	scratch_close(s->table);
}

void etcd_snapshot_verify(FILE *in, struct bytes head, const char *path)
{
	struct read_snapshot s;
	uint64_t keys;

	if (!read_etcd_snapshot(&s, in, head))
		quit(s.work.error == ERR_DAMAGED ? EXIT_DAMAGED : EXIT_FAILED,
		    "this is a snapshot of etcd that cannot be restored: %s", buf_text(&s.work.why));
	if (!s.db.has_digest)
		remark("the snapshot has no SHA-256, like a copy of member/snap/db, so a corrupt value would "
		       "go unnoticed");
	keys = builder_keys(s.im.builder);
	doc_report(
	    json_pack("{sosIsIsI}", "cluster", json_sprintf("%016" PRIx64, s.im.cluster), "revision",
		(json_int_t)s.im.meta.revision, "keys", (json_int_t)keys, "bytes", (json_int_t)s.db.bytes),
	    "%s is complete: a snapshot of etcd, revision %" PRIu64 ", %" PRIu64 " keys, %s", path,
	    s.im.meta.revision, keys, quantity_bytes((double)s.db.bytes).text);
	free_read_snapshot(&s);
}

static void put_base64_member(struct buf *line, const char *name, struct bytes content)
{
	buf_printf(line, "%c\"%s\":\"", line->size == 0 ? '{' : ',', name);
	text_put_base64(line, content);
	buf_append_text(line, "\"");
}

static bool export_snapshot_key(struct importer *im, const void *fd, struct bytes key)
{
	SCOPED_BUF line = { 0 };
	struct kv_record r;

	if (!work_ok(im->work, builder_get(im->builder, key, &r)))
		return false;
	put_base64_member(&line, "key64", key);
	put_base64_member(&line, "value64", r.value);
	if (r.content_type.size > 0)
		put_base64_member(&line, "content_type64", r.content_type);
	if (r.flags != 0)
		buf_printf(&line, ",\"flags\":\"%" PRIu64 "\"", r.flags);
	buf_append_text(&line, r.lease != 0 ? ",\"lease\":true}\n" : "}\n");
	work_write(im->work, *(const int *)fd, buf_bytes(&line));
	return im->work->error == ERR_OK;
}

FILE *etcd_snapshot_export(FILE *in, struct bytes head)
{
	struct read_snapshot s;
	const int fd =
	    read_etcd_snapshot(&s, in, head) ? work_open_temporary(&s.work, draft_temporary_directory()) : -1;

	if (fd == -1 || !import_each_key(&s.im, 0, (struct range){ 0 }, export_snapshot_key, &fd))
		quit(EXIT_FAILED, "nothing was imported: it is a snapshot of etcd, but %s",
		    buf_text(&s.work.why));
	free_read_snapshot(&s);
	lseek(fd, 0, SEEK_SET);
	return fdopen(fd, "r");
}
