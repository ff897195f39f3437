/* The command import. It reads the lines of an export, or the entries of the array that `consul kv export` writes. */
#include <stdlib.h>
#include <string.h>

#include "common/crc.h"
#include "common/random.h"
#include "common/unicode.h"
#include "ctl/bookmark.h"
#include "ctl/command.h"
#include "ctl/consul_entry.h"
#include "ctl/entry_cutter.h"
#include "ctl/failover.h"
#include "ctl/input.h"
#include "ctl/progress.h"

#define BATCH_KEYS_MOST 500
#define BATCH_BYTES_MOST (512u << 10)

/* The input consists of items: its lines, or the entries of its array. */
struct importing {
	struct text_input in;
	bool is_array, miscoded, warned;
	struct entry_cutter cutter;
	struct bytes piece; /* what the cutter has not taken yet */
	struct bytes item; /* the last one */
	uint64_t bytes; /* of the input, so far */

	long long run; /* random; the same after a resume */
	long long items, items_done, keys, skipped;
	uint32_t crc; /* of the items */
	json_t *steps;
	size_t steps_bytes;
	long long item_of_step[BATCH_KEYS_MOST];
};

static const char *name_item(const struct importing *im)
{
	return im->is_array ? "entry" : "line";
}

static const char *name_items(const struct importing *im)
{
	return im->is_array ? "entries" : "lines";
}

__attribute__((noreturn)) static void stop_import(const struct importing *im, int status, const char *why)
{
	quit(status, "%s; %lld %s are imported", why, im->items_done, name_items(im));
}

static bool next_import_line(struct importing *im)
{
	struct buf why = { 0 };
	enum line_result result = input_text_line(&im->in, &why);

	if (result == LINE_REFUSED)
		stop_import(im, EXIT_FAILED, buf_text(&why));
	im->item = im->in.raw;
	im->bytes += im->in.raw.size;
	return result == LINE_READ;
}

static bool next_import_entry(struct importing *im)
{
	struct buf why = { 0 };

	for (;;) {
		/* The look at the first character may have met the end of the file already. */
		const bool last = im->in.ended && im->bytes > 0 && !im->miscoded;
		const enum cut_result result = entry_cutter_next(&im->cutter, &im->piece, last, &why);

		im->item = buf_bytes(&im->cutter.entry);
		if (result == CUT_REFUSED)
			stop_import(im, EXIT_FAILED, buf_text(&why));
		if (result == CUT_ENTRY || last)
			return result == CUT_ENTRY;
		if (im->miscoded)
			stop_import(im, EXIT_FAILED,
			    xasprintf("line %lld is not valid UTF-%d; save it as UTF-8",
				(long long)im->cutter.line_ends + 1, im->in.decoder.unit * 8));
		im->miscoded = !input_text_piece(&im->in);
		im->piece = buf_bytes(&im->in.line);
		im->bytes += im->in.raw.size;
	}
}

static bool next_import_item(struct importing *im)
{
	return im->is_array ? next_import_entry(im) : next_import_line(im);
}

static void count_item(struct importing *im)
{
	im->items++;
	im->crc = crc32c(im->crc, im->item);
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

static void tell_where_import_stops(const struct importing *im, bool in_doubt)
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
	struct query q;
	struct verdict v;

	if (json_array_size(im->steps) == 0)
		return;
	q = query_new("POST", "/v1/txn");
	/* A resumed import forms the same batch with the same key, so a batch that was under way takes effect once. */
	query_set_key(&q, (uint64_t)im->run, (uint64_t)im->items << 32 | im->crc);
	query_fence(&q);
	query_json(&q, json_pack("{sO}", "then", im->steps));
	v = failover_try(&q);
	if (v.status == EXIT_FAILED)
		blame_item(im, &v);
	if (v.status != EXIT_OK)
		tell_where_import_stops(im, v.status == EXIT_UNKNOWN);
	verdict_require(&v);
	verdict_free(&v);
	im->keys += (long long)json_array_size(im->steps);
	json_array_clear(im->steps);
	im->steps_bytes = 0;
	mark_import(im);
}

/* Returns what is wrong with the member NAME or NAME64, to follow "line N"; or NULL. */
static char *find_member_mistake(const json_t *record, const char *name, const char *name64, bool readable)
{
	if (doc_has(record, name) && doc_has(record, name64))
		return xasprintf(" has both %s and %s", name, name64);
	if (readable)
		return NULL;
	if (json_object_get(record, name) != NULL && !doc_has(record, name64))
		return xasprintf(": %s must be a string", name);
	return doc_has(record, name64) ? xasprintf(": %s must be a string in base64, with padding", name64)
				       : xasprintf(" has neither %s nor %s", name, name64);
}

/* With JSON's escapes, a large value could exceed the limit of a body. */
static void recode_as_base64(const struct importing *im, json_t *record, const char *name, const char *name64)
{
	struct buf b = { 0 };
	char *mistake = find_member_mistake(record, name, name64, doc_bytes(record, name, &b));

	if (mistake != NULL)
		stop_import(im, EXIT_FAILED, xasprintf("line %lld%s", im->items, mistake));
	json_object_del(record, name);
	doc_set_base64(record, name, buf_bytes(&b));
	buf_free(&b);
}

static json_t *parse_record(const struct importing *im, struct bytes text)
{
	json_error_t error = { 0 };
	json_t *record =
	    json_loadb((const char *)text.data, text.size, JSON_ALLOW_NUL | JSON_REJECT_DUPLICATES, &error);
	struct buf why = { 0 }, hidden = { 0 };

	if (json_is_object(record))
		return record;
	if (!encoding_check(text, (uint64_t)im->items, &why))
		stop_import(im, EXIT_FAILED, buf_text(&why));
	buf_printf(&why, "line %lld is not a JSON object with key and value: %s", im->items,
	    text.data[0] == '[' ? "it begins an array; write one object on each line" : error.text);
	if (json_error_code(&error) == json_error_premature_end_of_input && text.data[0] == '{')
		buf_append_text(&why, "; an object must end on the line where it begins");
	else if (unicode_find_hidden(text, &hidden))
		buf_printf(&why, "; the line has %s", buf_text(&hidden));
	stop_import(im, EXIT_FAILED, buf_text(&why));
}

/* Takes the record. */
static void queue_record(struct importing *im, json_t *record)
{
	recode_as_base64(im, record, "key", "key64");
	recode_as_base64(im, record, "value", "value64");
	if (doc_has(record, "lease")) {
		im->skipped++;
	} else {
		im->item_of_step[json_array_size(im->steps)] = im->items;
		json_array_append_new(im->steps, json_pack("{sO}", "put", record));
		im->steps_bytes += im->item.size;
	}
	json_decref(record);
}

/* The server refuses members that it does not know. */
static void import_line(struct importing *im)
{
	const struct bytes text = unicode_trim(buf_bytes(&im->in.line));
	json_t *record;

	if (text.size == 0)
		return;
	record = parse_record(im, text);
	if (consul_entry_resembles(record))
		stop_import(im, EXIT_FAILED,
		    xasprintf("line %lld may be an entry of Consul, with its value in base64: if so, put the "
			      "entries into an array "
			      "(jq -s .), and if not, write the flags as a string",
			im->items));
	/* One such key must not stop the import of all others. */
	if (doc_drop_unprintable_type(record))
		remark(
		    "line %lld: the content type is left out, because it is not printable ASCII", im->items);
	json_object_del(record, "create");
	json_object_del(record, "modify");
	json_object_del(record, "version");
	queue_record(im, record);
}

static void import_entry(struct importing *im)
{
	struct buf why = { 0 };
	bool flagless = false;
	json_t *record = consul_entry_read(im->item, im->cutter.entry_line, &flagless, &why);

	if (record == NULL)
		stop_import(im, EXIT_FAILED,
		    xasprintf("entry %lld, at line %lld: %s", im->items, (long long)im->cutter.entry_line,
			buf_text(&why)));
	if (flagless && !im->warned)
		remark("entry %lld has no flags; the values of an array are read as base64 all the same, as "
		       "Consul does",
		    im->items);
	im->warned |= flagless;
	queue_record(im, record);
}

int command_import(const struct call *call)
{
	struct importing im = { .in.file = input_open(call->words[0]),
		.run = (long long)(random_secret() >> 1),
		.steps = json_array() };
	struct progress_bar bar = { .total = input_size(im.in.file) };

	im.is_array = input_text_begins(&im.in, '[');
	resume_import(&im);
	mark_import(&im);
	while (next_import_item(&im)) {
		if (json_array_size(im.steps) == BATCH_KEYS_MOST ||
		    im.steps_bytes + im.item.size > BATCH_BYTES_MOST)
			import_batch(&im);
		count_item(&im);
		(im.is_array ? import_entry : import_line)(&im);
		progress_bar_show(&bar, im.bytes, im.bytes);
	}
	import_batch(&im);
	bookmark_remove();
	output_live("");
	input_text_close(&im.in);
	entry_cutter_fini(&im.cutter);
	json_decref(im.steps);
	if (im.skipped > 0)
		remark("skipped %lld keys that have a lease", im.skipped);
	return doc_report(
	    json_pack("{sIsI}", "keys", im.keys, "skipped", im.skipped), "imported %lld keys", im.keys);
}
