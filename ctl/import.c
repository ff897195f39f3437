/* The command import. */
#include <string.h>

#include "common/crc.h"
#include "common/random.h"
#include "ctl/bookmark.h"
#include "ctl/command.h"
#include "ctl/failover.h"
#include "ctl/input.h"
#include "ctl/progress.h"

#define BATCH_KEYS_MOST 500
#define BATCH_BYTES_MOST (512u << 10)

struct importing {
	long long run; /* random; the same after a resume */
	long long lines, lines_done, keys, skipped;
	uint64_t bytes;
	uint32_t crc; /* of the lines */
	json_t *steps;
	size_t steps_bytes;
};

static void count_line(struct importing *im, const struct buf *line)
{
	im->lines++;
	im->bytes += line->size;
	im->crc = crc32c(im->crc, buf_bytes(line));
}

static void resume_import(struct importing *im, FILE *from, struct buf *line)
{
	json_t *mark = bookmark_load("import");

	if (mark == NULL)
		return;
	while (im->lines < doc_number(mark, "lines") && input_line(from, line))
		count_line(im, line);
	if (im->lines != doc_number(mark, "lines") || im->crc != doc_number(mark, "crc"))
		quit(EXIT_USAGE, "%s belongs to the import of other lines", option_text(OPT_RESUME));
	im->run = doc_number(mark, "import");
	im->keys = doc_number(mark, "keys");
	im->skipped = doc_number(mark, "skipped");
	json_decref(mark);
}

static void mark_import(struct importing *im)
{
	im->lines_done = im->lines;
	bookmark_save(json_pack("{sIsIsIsIsI}", "import", im->run, "lines", im->lines, "crc",
	    (json_int_t)im->crc, "keys", im->keys, "skipped", im->skipped));
}

static void import_batch(struct importing *im)
{
	struct query q;
	struct verdict v;

	if (json_array_size(im->steps) == 0)
		return;
	q = query_new("POST", "/v1/txn");
	/* A resumed import forms the same batch with the same key, so a batch that was under way takes effect once. */
	query_set_key(&q, (uint64_t)im->run, (uint64_t)im->lines << 32 | im->crc);
	query_fence(&q);
	query_json(&q, json_pack("{sO}", "then", im->steps));
	v = failover_try(&q);
	if (v.status != EXIT_OK)
		remark("the import stops at lines %lld to %lld; those before are imported",
		    im->lines_done + 1, im->lines);
	verdict_require(&v);
	verdict_free(&v);
	im->keys += (long long)json_array_size(im->steps);
	json_array_clear(im->steps);
	im->steps_bytes = 0;
	mark_import(im);
}

/* With JSON's escapes, a large value could exceed the limit of a body. */
static bool recode_as_base64(json_t *record, const char *name)
{
	struct buf b = { 0 };
	bool valid = doc_bytes(record, name, &b);

	json_object_del(record, name);
	doc_set_base64(record, name, buf_bytes(&b));
	buf_free(&b);
	return valid;
}

/* A PUT stores types that a transaction refuses. One such key must not stop the import of all others. */
static void drop_unprintable_type(json_t *record, long long line)
{
	const char *rest = doc_text(record, "content_type");

	while (*rest >= ' ' && *rest <= '~')
		rest++;
	if (json_object_del(record, *rest != '\0' ? "content_type" : "content_type64") == 0)
		remark("line %lld: the content type is left out, because it is not printable ASCII", line);
}

/* The server refuses members that it does not know. */
static void import_line(struct importing *im, struct buf *line)
{
	json_t *record = doc_parse(buf_bytes(line));

	if (strspn(buf_text(line), " \t\r\n") == line->size)
		return;
	if (!recode_as_base64(record, "key") || !recode_as_base64(record, "value"))
		quit(EXIT_FAILED,
		    "line %lld is not a JSON object with key and value; %lld lines are imported", im->lines,
		    im->lines_done);
	drop_unprintable_type(record, im->lines);
	json_object_del(record, "create");
	json_object_del(record, "modify");
	json_object_del(record, "version");
	if (doc_has(record, "lease")) {
		im->skipped++;
	} else {
		json_array_append_new(im->steps, json_pack("{sO}", "put", record));
		im->steps_bytes += line->size;
	}
	json_decref(record);
}

int command_import(const struct call *call)
{
	struct importing im = { .run = (long long)(random_secret() >> 1), .steps = json_array() };
	FILE *from = input_open(call->words[0]);
	struct progress_bar bar = { .total = input_size(from) };
	struct buf line = { 0 };

	resume_import(&im, from, &line);
	mark_import(&im);
	while (input_line(from, &line)) {
		if (json_array_size(im.steps) == BATCH_KEYS_MOST ||
		    im.steps_bytes + line.size > BATCH_BYTES_MOST)
			import_batch(&im);
		count_line(&im, &line);
		import_line(&im, &line);
		progress_bar_show(&bar, im.bytes, im.bytes);
	}
	import_batch(&im);
	bookmark_remove();
	output_live("");
	fclose(from);
	buf_free(&line);
	json_decref(im.steps);
	if (im.skipped > 0)
		remark("skipped %lld keys that have a lease", im.skipped);
	return doc_report(
	    json_pack("{sIsI}", "keys", im.keys, "skipped", im.skipped), "imported %lld keys", im.keys);
}
