#include "ctl/import/source.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/stat.h>

#include "common/format/file_format.h"
#include "common/text/json_scan.h"
#include "common/text/text.h"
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
#define SAY_THE_FORMAT                                                                                       \
	"add --format plain to keep the values as they are, --format consul to decode them, or --format "    \
	"etcd to decode keys and values"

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

static void check_source_format(const struct source *s, struct bytes text, struct bytes line)
{
	const enum file_format format = file_format_of(buf_bytes(&s->in.ahead));
	struct buf miscoded = { 0 };

	if (format == FILE_FORMAT_BACKUP || format == FILE_FORMAT_AGE)
		refuse_source(file_format_explain(format));
	if (text.size == 0 && s->in.ended) {
		remark_on_empty_input(s);
		return;
	}
	if ((json_begins_with(text, '{') || json_begins_with(text, '[')) &&
	    (text.size == 1 || text.data[1] != '\0'))
		return;
	remark(WHAT_IMPORT_READS);
	if (text.size > 0 && json_usual_mistake(text, 0) != NULL)
		refuse_source(xasprintf("it does not begin like JSON: %s", json_usual_mistake(text, 0)));
	if (encoding_check(line, 1, &miscoded))
		refuse_source("it does not begin like JSON; convert it first");
	refuse_source(xasprintf(
	    "it is not JSON; unpack it if it is compressed. If it is text, %s", buf_text(&miscoded)));
}

/* What the first entries of an array say about those that have only key and value. */
struct bare_survey {
	bool has_encoded, has_plain; /* among the bare ones; an empty value is neither */
	bool has_bare, has_own, has_foreign;
};

static void survey_entry(struct bare_survey *v, struct bytes entry, enum entry_form place)
{
	const enum entry_form form = place != ENTRY_BARE ? place : entry_form_of(entry);
	const struct bytes value = json_find_member(entry, "value");

	v->has_own |= form == ENTRY_HOLDFAST;
	v->has_foreign |= form == ENTRY_CONSUL || form == ENTRY_ETCD;
	v->has_bare |= form == ENTRY_BARE;
	if (form != ENTRY_BARE || value.size == 0 || text_is(value, "null") || text_is(value, "\"\""))
		return;
	*(entry_may_be_encoded(entry) ? &v->has_encoded : &v->has_plain) = true;
}

/* Nothing is decoded that does not declare itself. But what could be base64 throughout is not stored without a word either. */
static void settle_bare_form(struct source *s)
{
	struct bytes array = s->text.size > 0 ? bytes_text("") : input_text_peek(&s->in, HEAD_BYTES_MOST);
	struct entry_cutter cutter = { 0 };
	struct bare_survey v = { 0 };
	struct buf why = { 0 };

	/* A mistake ends the survey, and the import reports it when it gets there. */
	while (entry_cutter_next(&cutter, &array, false, &why) == CUT_ENTRY)
		survey_entry(&v, buf_bytes(&cutter.entry), ENTRY_BARE);
	while (s->text.size > 0 && document_next(&s->document))
		survey_entry(&v, buf_bytes(&s->document.entry), s->document.form);
	document_rewind(&s->document);
	entry_cutter_fini(&cutter);
	buf_free(&why);
	if (v.has_foreign && v.has_bare)
		refuse_source("only some entries say that they are in base64; " SAY_THE_FORMAT);
	else if (v.has_foreign)
		s->form = ENTRY_BARE;
	else if (v.has_own)
		s->form = ENTRY_HOLDFAST;
	else if (v.has_encoded && !v.has_plain)
		refuse_source("all values could be base64, but the entries do not say so; " SAY_THE_FORMAT);
	else
		s->form = v.has_plain || (s->in.ended && v.has_bare) ? ENTRY_PLAIN : ENTRY_BARE;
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
		const struct bytes piece = input_text_piece(&s->in);

		check_document_size(s->text.size + piece.size);
		buf_append(&s->text, piece);
	} while (!s->in.ended);
	buf_free(&s->in.ahead);
	s->document.named = s->form;
	if (!document_read(&s->document, buf_bytes(&s->text), &why))
		refuse_source(buf_text(&why));
	if (s->document.partial && !option_given(OPT_PARTIAL))
		refuse_source(
		    "etcd has more keys than this file; run etcdctl get without --limit to get all, or add "
		    "--partial to import these");
	if (s->document.has_etcd_answer && !document_next(&s->document))
		remark("the etcd response has no keys; check the prefix, and that etcdctl get had --prefix");
	document_rewind(&s->document);
	s->may_be_settings =
	    s->document.may_be_settings && !s->document.is_settings && !s->document.has_etcd_answer;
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
}

void source_open(struct source *s, const char *path)
{
	struct bytes text, line;
	struct stat file;

	*s = (struct source){ .in.file = sealed_open(path), .form = read_format_option() };
	if (fstat(fileno(s->in.file), &file) == 0 && S_ISDIR(file.st_mode))
		refuse_source("it is a directory; import one file at a time, or make a key of each file: "
			      "cd DIRECTORY && find . -type f -exec sh -c 'holdfastctl put -- \"${0#./}\" "
			      "<\"$0\"' {} ';'");
	convert_etcd_snapshot(s);
	s->size = input_size(s->in.file);
	text = peek_first_line(s, &line);
	check_source_format(s, text, line);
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
		settle_bare_form(s);
}

void source_close(struct source *s)
{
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
	const bool found = input_text_line(&s->in, why);

	s->item = s->in.raw;
	s->bytes += s->in.raw.size;
	return found;
}

static bool next_source_entry(struct source *s, struct buf *why)
{
	for (;;) {
		const size_t before = s->piece.size;
		const enum cut_result result =
		    entry_cutter_next(&s->cutter, &s->piece, s->is_last_piece, why);

		s->item = buf_bytes(&s->cutter.entry);
		s->bytes += before - s->piece.size;
		s->entry_line = s->cutter.entry_line;
		if (result != CUT_INCOMPLETE || s->is_last_piece)
			return result == CUT_ENTRY;
		s->piece = input_text_piece(&s->in);
		s->is_last_piece = s->in.ended;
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

static bool has_own_members(struct bytes text)
{
	for (struct json_member m; json_next_member(&text, &m);)
		if (text_is(m.name, "content_type") || text_is(m.name, "content_type64") ||
		    text_is(m.name, "lease") || text_is(m.name, "version") || text_is(m.name, "previous"))
			return true;
	return false;
}

/* The members of an entry outrank --format, except flags: Holdfast has those too. Lines are Holdfast's own form. */
static enum entry_form choose_item_form(const struct source *s, struct bytes text)
{
	const enum entry_form form = entry_form_of(text);
	const bool keeps_values = s->has_lines ? s->form == ENTRY_PLAIN || s->form == ENTRY_BARE
					       : s->form == ENTRY_PLAIN && option_given(OPT_FORMAT);

	if (form == ENTRY_ETCD || form == ENTRY_HOLDFAST)
		return form;
	if (form == ENTRY_CONSUL && keeps_values)
		return has_own_members(text) ? ENTRY_HOLDFAST : ENTRY_CONSUL_DECODED;
	if (form == ENTRY_CONSUL)
		return form;
	if (s->document.form == ENTRY_ETCD || s->form == ENTRY_BARE)
		return s->has_lines ? ENTRY_HOLDFAST : s->document.form;
	return s->has_lines && keeps_values ? ENTRY_HOLDFAST : s->form;
}

static json_t *read_source_item(struct source *s, struct bytes text, uint64_t line, struct buf *why)
{
	const enum entry_form form = choose_item_form(s, text);
	/* None of these decodes key or value. */
	const enum entry_form coding =
	    form == ENTRY_HOLDFAST || form == ENTRY_CONSUL_DECODED ? ENTRY_PLAIN : form;

	if (form == ENTRY_BARE) {
		buf_append_text(why, " does not say whether it is in base64; " SAY_THE_FORMAT);
		return NULL;
	}
	s->has_etcd_entries |= form == ENTRY_ETCD;
	if (form == ENTRY_ETCD && !s->has_etcd_values)
		s->has_etcd_values = json_find_member(text, "value").size > 0;
	s->overrules_format |= option_given(OPT_FORMAT) && form != s->form && coding != s->form;
	return entry_read(text, line, form, why);
}

/* Holdfast writes flags as a string. */
static bool may_be_entry_of_consul(struct bytes text)
{
	const struct bytes flags = json_find_member(text, "flags");

	return entry_form_of(text) == ENTRY_CONSUL && !json_begins_with(flags, '"') &&
	       entry_may_be_encoded(text);
}

/* This function and the next append what is wrong, as entry_read() does. */
static json_t *read_source_line(struct source *s, struct bytes text, long long number, struct buf *why)
{
	SCOPED_BUF hidden = { 0 };
	json_t *put = NULL;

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
	const struct bytes line = unicode_trim(s->in.line);
	SCOPED_BUF mistake = { 0 };
	json_t *put;

	if (s->has_lines && line.size == 0)
		return NULL;
	put = s->has_lines ? read_source_line(s, line, number, &mistake) : read_source_entry(s, &mistake);
	if (put == NULL && s->has_lines)
		buf_printf(why, "line %lld%s", number, buf_text(&mistake));
	else if (put == NULL)
		buf_printf(
		    why, "entry %lld, at line %" PRIu64 "%s", number, s->entry_line, buf_text(&mistake));
	return put;
}
