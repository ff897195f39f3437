#include "ctl/import/source.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "common/format/file_format.h"
#include "common/text/base64.h"
#include "common/text/json_scan.h"
#include "common/text/unicode.h"
#include "ctl/cli/options.h"
#include "ctl/etcd/snapshot.h"
#include "ctl/io/output.h"
#include "ctl/target/sealed.h"

/* How much of the input is read before its form is decided. */
#define HEAD_BYTES_MOST (8u << 20)
#define SHOWN_KEY_BYTES_MOST 200
#define WHAT_IMPORT_READS                                                                                    \
	"import reads JSON: a Holdfast or Consul export, the output of etcdctl get -w json, an array of "    \
	"objects with key and value, or an object of settings"

/* --- the format --- */

__attribute__((noreturn)) static void refuse_source(const char *why)
{
	quit(EXIT_FAILED, "nothing is imported: %s", why);
}

static enum entry_form read_format_option(void)
{
	const char *word = option_text(OPT_FORMAT);

	if (word == NULL)
		return ENTRY_BARE;
	return strcmp(word, "consul") == 0 ? ENTRY_CONSUL
	       : strcmp(word, "etcd") == 0 ? ENTRY_ETCD
					   : ENTRY_PLAIN;
}

/* The export of an empty prefix is empty too, and scripts import that. Consul and etcdctl always write something. */
static void remark_on_empty_input(const struct source *s)
{
	if (s->form == ENTRY_CONSUL || s->form == ENTRY_ETCD)
		refuse_source("the input is empty, so the export has failed");
	remark("the input is empty: either the export had no keys, or it has failed");
}

/* Returns the first line that is not blank, and the text after it as far as it was read. */
static struct bytes peek_first_line(struct source *s, struct bytes *line)
{
	for (size_t least = FILE_FORMAT_HEAD_BYTES;; least = MIN(2 * s->in.ahead.size, HEAD_BYTES_MOST)) {
		const struct bytes text = unicode_trim(input_text_peek(&s->in, least));

		*line = bytes_of(text.data, 0);
		while (
		    line->size < text.size && text.data[line->size] != '\n' && text.data[line->size] != '\r')
			line->size++;
		if (line->size < text.size || s->in.ended || s->in.ahead.size >= HEAD_BYTES_MOST)
			return text;
	}
}

static void check_source_format(const struct source *s, struct bytes text)
{
	const enum file_format format = file_format_of(buf_bytes(&s->in.ahead));

	if (format == FILE_FORMAT_JSON ||
	    (format == FILE_FORMAT_EMPTY && (json_begins_with(text, '{') || json_begins_with(text, '['))))
		return;
	if (format == FILE_FORMAT_EMPTY && text.size == 0 && s->in.ended) {
		remark_on_empty_input(s);
		return;
	}
	remark(WHAT_IMPORT_READS);
	refuse_source(file_format_explain(format == FILE_FORMAT_EMPTY ? FILE_FORMAT_TEXT : format));
}

static void warn_of_kept_base64(const struct guess *g)
{
	const size_t count = g->encoded + g->foreign + g->jumbles + g->short_texts + g->opaque;

	if (count > 0)
		remark("warning: %zu of %zu values may be base64, but are kept as they are written; name "
		       "such a member value64 to decode it, or confirm with --format plain",
		    count, g->entries);
}

static void guess_source_form(struct source *s)
{
	struct bytes array = s->text.size > 0 ? bytes_text("") : input_text_peek(&s->in, HEAD_BYTES_MOST);
	struct entry_cutter cutter = { 0 };
	struct guess guess = { 0 };
	struct buf why = { 0 };

	/* A mistake ends the guess, and the import reports it when it gets there. */
	while (entry_cutter_next(&cutter, &array, false, &why) == CUT_ENTRY)
		guess_add(&guess, buf_bytes(&cutter.entry));
	while (s->text.size > 0 && document_next(&s->document))
		guess_add(&guess, buf_bytes(&s->document.entry));
	document_rewind(&s->document);
	entry_cutter_fini(&cutter);
	buf_free(&why);
	s->form = guess_form(&guess);
	if (s->form == ENTRY_BARE && guess_keys_are_encoded(&guess))
		refuse_source("all keys and values look like base64; add --format etcd to decode them, or "
			      "--format plain to keep them");
	if (s->form == ENTRY_BARE)
		refuse_source("it is not clear whether the values are in base64, as Consul writes them; add "
			      "--format consul to decode "
			      "them, or --format plain to keep them");
	if (s->form == ENTRY_PLAIN && guess_has_two_readings(&guess))
		remark("warning: the values are kept as they are written, although all are valid base64; "
		       "--format "
		       "consul decodes them");
	if (s->form == ENTRY_CONSUL && guess_has_two_readings(&guess))
		remark("warning: the entries have no flags, but their values are read as base64, as Consul "
		       "does; "
		       "--format plain keeps them");
	if (s->form == ENTRY_ETCD && guess_has_two_readings(&guess))
		remark("warning: the entries without revisions are read as base64 too, like the others from "
		       "etcd");
	if (s->form == ENTRY_HOLDFAST || (s->form == ENTRY_PLAIN && !guess_has_two_readings(&guess)))
		warn_of_kept_base64(&guess);
}

static void check_document_size(uint64_t size)
{
	if (size > DOCUMENT_BYTES_MOST)
		refuse_source("a JSON object is limited to 1 GiB; write one entry on each line, or import a "
			      "prefix at a time");
}

static void load_source_document(struct source *s)
{
	struct buf why = { 0 };

	check_document_size(s->size);
	buf_reserve_exactly(&s->text, s->size + 1);
	do {
		if (!input_text_piece(&s->in))
			refuse_source(
			    xasprintf("it is not valid UTF-%d; save it as UTF-8", s->in.decoder.unit * 8));
		check_document_size(s->text.size + s->in.line.size);
		buf_append(&s->text, buf_bytes(&s->in.line));
	} while (!s->in.ended);
	buf_free(&s->in.ahead);
	buf_free(&s->in.line);
	s->document.form = s->form;
	if (!document_read(&s->document, buf_bytes(&s->text), &why))
		refuse_source(buf_text(&why));
	if (s->document.partial)
		remark("etcd has more keys than this file; run etcdctl get without --limit to get all");
	if (s->document.form == ENTRY_ETCD && !document_next(&s->document))
		remark("the etcd response has no keys; check the prefix, and that etcdctl get had --prefix");
	document_rewind(&s->document);
	s->may_be_settings = s->document.may_be_settings && s->document.form == s->form;
	s->form = s->document.form;
	s->size = s->text.size;
}

/* A line that is too long for the head is cut short. */
static bool is_line_of_entry(const struct source *s, struct bytes line, struct bytes text)
{
	const bool is_cut = line.size == text.size && !s->in.ended;

	return (is_cut || json_scan_object(&(struct json_scan){ 0 }, line)) &&
	       document_is_entry(line, s->form);
}

static void convert_etcd_snapshot(struct source *s)
{
	struct text_input snapshot;

	input_text_peek(&s->in, FILE_FORMAT_HEAD_BYTES);
	if (file_format_of(buf_bytes(&s->in.ahead)) != FILE_FORMAT_ETCD_SNAPSHOT)
		return;
	snapshot = s->in;
	*s = (struct source){ .in.file = etcd_snapshot_export(snapshot.file, buf_bytes(&snapshot.ahead)),
		.form = ENTRY_BARE };
	buf_free(&snapshot.ahead);
	buf_free(&snapshot.line);
}

void source_open(struct source *s, const char *path)
{
	struct bytes text, line;
	struct stat file;

	*s = (struct source){ .in.file = sealed_open(path), .form = read_format_option() };
	if (fstat(fileno(s->in.file), &file) == 0 && S_ISDIR(file.st_mode))
		refuse_source(
		    "it is a directory; import one file at a time, or make a key of each file: "
		    "cd DIRECTORY && find * -type f -exec sh -c 'holdfastctl put \"$0\" <\"$0\"' {} ';'");
	convert_etcd_snapshot(s);
	s->size = input_size(s->in.file);
	text = peek_first_line(s, &line);
	check_source_format(s, text);
	s->has_lines = text.size == 0 || (json_begins_with(text, '{') && is_line_of_entry(s, line, text));
	s->may_be_settings = s->has_lines && s->in.ended && line.size == text.size && line.size > 0 &&
			     document_may_be_settings(line);
	if (s->may_be_settings && s->form == ENTRY_PLAIN)
		s->has_lines = false;
	if (s->has_lines)
		return;
	if (json_begins_with(text, '{'))
		load_source_document(s);
	if (s->form == ENTRY_BARE)
		guess_source_form(s);
}

void source_close(struct source *s)
{
	if (guess_keys_are_encoded(&s->lines))
		remark("warning: all keys and values look like base64, but were imported as they are; if "
		       "they come "
		       "from etcd, delete these keys "
		       "and add --format etcd, or name the members key64 and value64");
	else if (guess_values_are_encoded(&s->lines))
		remark(
		    "warning: all values look like base64, but were imported as they are; if they come from "
		    "Consul, repeat it with --format "
		    "consul, or name the member value64");
	else
		warn_of_kept_base64(&s->lines);
	if (s->has_etcd_entries && !s->has_etcd_values && !option_given(OPT_FORMAT))
		remark("warning: all values were imported as empty; if etcdctl ran with --keys-only, undo "
		       "this with holdfastctl revert");
	if (s->overrules_format)
		remark("warning: --format %s was not applied to entries with fields of another format; keep "
		       "only key and value",
		    option_text(OPT_FORMAT));
	input_text_close(&s->in);
	entry_cutter_fini(&s->cutter);
	document_fini(&s->document);
	buf_free(&s->text);
}

void source_suggest_format(const struct source *s)
{
	if (s->may_be_settings && !option_given(OPT_FORMAT))
		remark("the object is read as one entry, because it has the member key; to make a key of "
		       "each member, add --format plain");
}

/* --- items --- */

static bool next_source_line(struct source *s, struct buf *why)
{
	const enum line_result result = input_text_line(&s->in, why);

	s->item = s->in.raw;
	s->bytes += s->in.raw.size;
	return result == LINE_READ;
}

static bool next_source_entry(struct source *s, struct buf *why)
{
	for (;;) {
		const size_t before = s->piece.size;
		const enum cut_result result =
		    entry_cutter_next(&s->cutter, &s->piece, s->is_last_piece, why);

		s->item = buf_bytes(&s->cutter.entry);
		s->bytes += (before - s->piece.size) * s->in.decoder.unit;
		s->entry_line = s->cutter.entry_line;
		if (result != CUT_INCOMPLETE || s->is_last_piece)
			return result == CUT_ENTRY;
		if (s->miscoded) {
			buf_printf(why, "line %" PRIu64 " is not valid UTF-%d; save it as UTF-8",
			    s->cutter.line_ends + 1, s->in.decoder.unit * 8);
			return false;
		}
		s->miscoded = !input_text_piece(&s->in);
		s->piece = buf_bytes(&s->in.line);
		s->is_last_piece = s->in.ended && !s->miscoded;
	}
}

static bool next_document_entry(struct source *s)
{
	const bool found = document_next(&s->document);

	s->item = buf_bytes(&s->document.entry);
	s->bytes = (uint64_t)(s->document.place - s->text.data);
	s->entry_line = s->document.line;
	return found;
}

bool source_next(struct source *s, struct buf *why)
{
	if (s->text.size > 0)
		return next_document_entry(s);
	return s->has_lines ? next_source_line(s, why) : next_source_entry(s, why);
}

/* --- puts --- */

/* The members of an entry outrank --format, except flags: Holdfast has those too. Lines are Holdfast's own form. */
static enum entry_form choose_item_form(const struct source *s, struct bytes text)
{
	const enum entry_form form = entry_form_of(text);
	const bool is_plain = s->form == ENTRY_PLAIN || s->form == ENTRY_BARE;

	if (form == ENTRY_ETCD || form == ENTRY_HOLDFAST)
		return form;
	if (is_plain && s->has_lines)
		return ENTRY_HOLDFAST;
	if (form == ENTRY_CONSUL)
		return is_plain && option_given(OPT_FORMAT) ? ENTRY_HOLDFAST : ENTRY_CONSUL;
	return s->form;
}

static json_t *read_source_item(struct source *s, struct bytes text, uint64_t line, struct buf *why)
{
	const enum entry_form form = choose_item_form(s, text);
	/* Neither of these two decodes key or value. */
	const enum entry_form coding = form == ENTRY_HOLDFAST ? ENTRY_PLAIN : form;

	s->has_etcd_entries |= form == ENTRY_ETCD;
	if (form == ENTRY_ETCD && !s->has_etcd_values)
		s->has_etcd_values = json_find_member(text, "value").size > 0;
	s->overrules_format |= option_given(OPT_FORMAT) && form != s->form && coding != s->form;
	return entry_read(text, line, form, why);
}

/* Holdfast writes flags as a string. */
static bool may_be_entry_of_consul(struct bytes text)
{
	const struct bytes flags = json_find_member(text, "flags"),
			   value = json_unquoted(json_find_member(text, "value"));
	struct buf decoded = { 0 };
	bool alike = flags.size > 0 && isdigit(flags.data[0]) && value.size > 0 &&
		     entry_form_of(text) == ENTRY_CONSUL && json_find_member(text, "type").size == 0 &&
		     text_base64_decode(value, &decoded);

	buf_free(&decoded);
	return alike;
}

/* This function and the next append what is wrong, as entry_read() does. */
static json_t *read_source_line(struct source *s, struct bytes text, long long number, struct buf *why)
{
	struct buf hidden = { 0 };
	json_t *put = NULL;

	if (s->form == ENTRY_BARE)
		guess_add(&s->lines, text);
	if (json_begins_with(text, '['))
		buf_append_text(why, " begins an array; write one object on each line");
	else if (s->form == ENTRY_BARE && may_be_entry_of_consul(text))
		buf_append_text(why, " may be a Consul entry, with its value in base64: add --format consul "
				     "if so, and --format plain if not");
	else
		put = read_source_item(s, text, (uint64_t)number, why);
	if (put == NULL && json_begins_with(text, '{') && !json_scan_object(&(struct json_scan){ 0 }, text))
		buf_append_text(why, "; an object must end on the line where it begins");
	else if (put == NULL && unicode_find_hidden(text, &hidden))
		buf_printf(why, "; the line has %s", buf_text(&hidden));
	buf_free(&hidden);
	return put;
}

static json_t *read_source_entry(struct source *s, struct buf *why)
{
	const struct bytes key = json_find_member(s->item, "key");
	json_t *put = read_source_item(s, s->item, s->entry_line, why);

	if (put == NULL && key.size > 0)
		buf_printf(
		    why, " (key %.*s)", (int)MIN(key.size, SHOWN_KEY_BYTES_MOST), (const char *)key.data);
	return put;
}

json_t *source_read(struct source *s, long long number, struct buf *why)
{
	const struct bytes line = unicode_trim(buf_bytes(&s->in.line));
	struct buf mistake = { 0 };
	json_t *put;

	if (s->has_lines && line.size == 0)
		return NULL;
	put = s->has_lines ? read_source_line(s, line, number, &mistake) : read_source_entry(s, &mistake);
	if (put == NULL && s->has_lines)
		buf_printf(why, "line %lld%s", number, buf_text(&mistake));
	else if (put == NULL)
		buf_printf(
		    why, "entry %lld, at line %" PRIu64 "%s", number, s->entry_line, buf_text(&mistake));
	buf_free(&mistake);
	return put;
}
