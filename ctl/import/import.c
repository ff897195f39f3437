/* The command import. It writes the items of a source in batches, and keeps its position. */
#include <stdlib.h>
#include <string.h>

#include "common/crc.h"
#include "common/random.h"
#include "ctl/io/bookmark.h"
#include "ctl/command.h"
#include "ctl/client/failover.h"
#include "ctl/import/source.h"
#include "ctl/io/progress.h"

#define BATCH_KEYS_MOST 500
#define BATCH_BYTES_MOST (512u << 10)

struct importing {
	struct source source;
	long long run; /* random; the same after a resume */
	long long items, items_done, keys, skipped;
	uint32_t crc; /* of the items */
	json_t *steps;
	size_t steps_bytes;
	long long item_of_step[BATCH_KEYS_MOST];
};

static const char *name_item(const struct importing *im)
{
	return im->source.has_lines ? "line" : "entry";
}

static const char *name_items(const struct importing *im)
{
	return im->source.has_lines ? "lines" : "entries";
}

__attribute__((noreturn)) static void stop_import(const struct importing *im, int status, const char *why)
{
	source_suggest_format(&im->source);
	quit(status, "%s; %lld %s are imported", why, im->items_done, name_items(im));
}

static bool next_import_item(struct importing *im)
{
	struct buf why = { 0 };
	const bool found = source_next(&im->source, &why);

	if (why.size > 0)
		stop_import(im, EXIT_FAILED, buf_text(&why));
	return found;
}

static void count_item(struct importing *im)
{
	im->items++;
	im->crc = crc32c(im->crc, im->source.item);
}

static void resume_import(struct importing *im)
{
	json_t *mark = bookmark_load("import");

	if (mark == NULL)
		return;
	while (im->items < doc_number(mark, "lines") && next_import_item(im))
		count_item(im);
	if (im->items != doc_number(mark, "lines") || im->crc != doc_number(mark, "crc"))
		quit(EXIT_USAGE, "%s belongs to the import of other %s", option_text(OPT_RESUME),
		    name_items(im));
	im->run = doc_number(mark, "import");
	im->keys = doc_number(mark, "keys");
	im->skipped = doc_number(mark, "skipped");
	json_decref(mark);
}

static void mark_import(struct importing *im)
{
	im->items_done = im->items;
	bookmark_save(json_pack("{sIsIsIsIsI}", "import", im->run, "lines", im->items, "crc",
	    (json_int_t)im->crc, "keys", im->keys, "skipped", im->skipped));
}

/* The server names a step of the transaction: "then[1].put: ttl must be ...". */
static void blame_item(const struct importing *im, const struct verdict *v)
{
	const char *error = v->trip != NULL ? doc_text(trip_json(v->trip), "error") : "",
		   *text = strstr(error, ": ");
	size_t step;

	if (text == NULL || strncmp(error, "then[", 5) != 0)
		return;
	if ((step = strtoul(error + 5, NULL, 10)) < json_array_size(im->steps))
		stop_import(
		    im, (int)v->status, xasprintf("%s %lld%s", name_item(im), im->item_of_step[step], text));
}

static void report_where_import_stops(const struct importing *im, bool in_doubt)
{
	const char *rest = im->items_done > 0 ? "; those before are imported"
			   : in_doubt         ? ""
					      : "; nothing is imported";

	if (im->items == im->items_done + 1)
		remark("the import stops at %s %lld%s", name_item(im), im->items, rest);
	else
		remark("the import stops at %s %lld to %lld%s", name_items(im), im->items_done + 1, im->items,
		    rest);
}

static void import_batch(struct importing *im)
{
	const char *fence = option_given(OPT_FENCE) ? option_text(OPT_FENCE) : "";
	struct query q;
	struct verdict v;

	if (json_array_size(im->steps) == 0)
		return;
	q = query_new("POST", "/v1/txn");
	/* A resumed import forms the same batch with the same key, so a batch that was under way takes effect once. Under a
	 * new lock it is another request, which the server would refuse with the old key. */
	query_set_key(&q, (uint64_t)im->run, (uint64_t)im->items << 32 | crc32c(im->crc, bytes_text(fence)));
	query_fence(&q);
	query_json(&q, json_pack("{sO}", "then", im->steps));
	v = failover_try(&q);
	if (v.status == EXIT_FAILED)
		blame_item(im, &v);
	if (v.status != EXIT_OK)
		report_where_import_stops(im, v.status == EXIT_UNKNOWN);
	verdict_require(&v);
	verdict_free(&v);
	im->keys += (long long)json_array_size(im->steps);
	json_array_clear(im->steps);
	im->steps_bytes = 0;
	mark_import(im);
}

static void queue_item(struct importing *im)
{
	struct buf why = { 0 };
	json_t *put = source_read(&im->source, im->items, &why);

	if (why.size > 0)
		stop_import(im, EXIT_FAILED, buf_text(&why));
	/* One such key must not stop the import of all others. */
	if (doc_drop_unprintable_type(put))
		remark("%s %lld: the content type is left out, because it is not printable ASCII",
		    name_item(im), im->items);
	if (doc_has(put, "lease")) {
		im->skipped++;
	} else if (put != NULL) {
		im->item_of_step[json_array_size(im->steps)] = im->items;
		json_array_append_new(im->steps, json_pack("{sO}", "put", put));
		im->steps_bytes += im->source.item.size;
	}
	json_decref(put);
}

int command_import(const struct call *call)
{
	struct importing im = { .run = (long long)(random_secret() >> 1), .steps = json_array() };
	struct progress_bar bar = { 0 };

	source_open(&im.source, call->words[0]);
	bar.total = im.source.size;
	resume_import(&im);
	mark_import(&im);
	while (next_import_item(&im)) {
		if (json_array_size(im.steps) == BATCH_KEYS_MOST ||
		    im.steps_bytes + im.source.item.size > BATCH_BYTES_MOST)
			import_batch(&im);
		count_item(&im);
		queue_item(&im);
		progress_bar_show(&bar, im.source.bytes, im.source.bytes);
	}
	import_batch(&im);
	bookmark_remove();
	output_live("");
	source_close(&im.source);
	json_decref(im.steps);
	if (im.skipped > 0)
		remark("skipped %lld keys that have a lease", im.skipped);
	return doc_report(
	    json_pack("{sIsI}", "keys", im.keys, "skipped", im.skipped), "imported %lld keys", im.keys);
}
