#include "ctl/import/document.h"

#include <inttypes.h>
#include <sys/param.h>

#include "common/text/encoding.h"
#include "common/text/json_scan.h"
#include "common/text/text.h"
#include "common/text/unicode.h"

/* Of a key with its escapes. It is far above any key that a node takes. */
#define PATH_BYTES_MOST (32u << 10)
#define SHOWN_BYTES_MOST 200
#define OR_AS_SETTINGS "; --format plain imports its members as keys anyway"

struct document_reader {
	struct document *document;
	enum entry_form named;
	const uint8_t *copied; /* the array has the line ends before this place in the text */
	uint64_t line; /* of that place */
	struct buf path; /* of the member that is being read, still escaped */
	json_t *paths; /* the set of those that were read */
	struct buf *why;
};

static int shown_size(struct bytes text)
{
	return (int)MIN(text.size, SHOWN_BYTES_MOST);
}

static bool has_json_member(struct bytes object, const char *name)
{
	return json_find_member(object, name).size > 0;
}

bool document_is_entry(struct bytes object, enum entry_form named)
{
	if (named == ENTRY_PLAIN && !has_json_member(object, "value") && !has_json_member(object, "value64"))
		return false;
	return has_json_member(object, "key") || has_json_member(object, "key64");
}

bool document_may_be_settings(struct bytes object)
{
	return !document_is_entry(object, ENTRY_PLAIN) || entry_has_foreign_member(object);
}

static void copy_line_ends(struct document_reader *r, const uint8_t *up_to)
{
	for (; r->copied < up_to; r->copied++)
		if (*r->copied == '\n' ||
		    (*r->copied == '\r' && (r->copied + 1 == up_to || r->copied[1] != '\n'))) {
			buf_append_text(&r->document->array, "\n");
			r->line++;
		}
}

static void copy_entry(struct document_reader *r, struct bytes entry)
{
	copy_line_ends(r, entry.data);
	json_put_compact(&r->document->array, entry);
	buf_append_text(&r->document->array, ",");
}

/* --- etcd --- */

static bool is_answer_of_etcd(struct bytes object)
{
	return has_json_member(json_find_member(object, "header"), "cluster_id") ||
	       has_json_member(json_find_member(object, "header"), "raft_term") ||
	       (has_json_member(object, "header") && json_begins_with(json_find_member(object, "kvs"), '['));
}

/* Another answer of etcd would import nothing, and that of --keys-only would empty all values. */
static bool read_answer_of_etcd(struct document_reader *r, struct bytes object)
{
	struct bytes kvs = json_find_member(object, "kvs"), rest = object, entry;
	bool has_entries = false, has_values = false;

	while (json_next_element(&kvs, &entry)) {
		has_entries = true;
		has_values |= has_json_member(entry, "value");
		copy_entry(r, entry);
	}
	for (struct json_member m; !has_entries && json_next_member(&rest, &m);)
		if (!text_is(m.name, "header") && !text_is(m.name, "kvs") &&
		    !text_is(json_unquoted(m.value), "0")) {
			buf_append_text(r->why,
			    "it is an etcd response without keys; run etcdctl get --prefix PREFIX -w json");
			return false;
		}
	if (has_entries && !has_values && r->named != ENTRY_ETCD) {
		buf_append_text(r->why, "no key has a value; run etcdctl get without --keys-only, or import "
					"empty values with --format etcd");
		return false;
	}
	r->document->form = ENTRY_ETCD;
	r->document->partial |= text_is(json_find_member(object, "more"), "true");
	return true;
}

/* --- settings --- */

/* What a failed or wrong command leaves in place of an export. */
static bool check_is_no_answer(struct document_reader *r, struct bytes object)
{
	static const char *const answers[][3] = {
		{ "error", "error", "an error message" },
		{ "errorCode", "message", "an error message" },
		{ "code", "message", "an error message" },
		{ "level", "msg", "a line of a log" },
		{ "action", "node", "an etcd v2 response, but import reads only v3" },
	};

	for (size_t i = 0; r->named == ENTRY_BARE && i < sizeof(answers) / sizeof(answers[0]); i++)
		if (has_json_member(object, answers[i][0]) && has_json_member(object, answers[i][1])) {
			buf_printf(r->why, "it seems to be %s: %.*s" OR_AS_SETTINGS, answers[i][2],
			    shown_size(object), (const char *)object.data);
			return false;
		}
	return true;
}

static bool put_setting_entry(struct document_reader *r, struct bytes value)
{
	const struct bytes path = buf_bytes(&r->path);
	struct buf *to = &r->document->array;
	struct bytes elements = value, first;

	if (r->named == ENTRY_BARE && json_next_element(&elements, &first) &&
	    document_is_entry(first, ENTRY_PLAIN)) {
		buf_printf(r->why,
		    "its member \"%.*s\" is a list of keys and values; take that out with jq" OR_AS_SETTINGS,
		    shown_size(path), buf_text(&r->path));
		return false;
	}
	if (json_object_get(r->paths, buf_text(&r->path)) != NULL) {
		buf_printf(
		    r->why, "two members stand for the key \"%.*s\"", shown_size(path), buf_text(&r->path));
		return false;
	}
	json_object_set_new(r->paths, buf_text(&r->path), json_null());
	copy_line_ends(r, value.data);
	buf_printf(to, "{\"key\":\"%s\",\"value\":", buf_text(&r->path));
	json_put_compact(to, value);
	buf_append_text(to, "},");
	return true;
}

/* jansson has bounded the depth. */
static bool put_settings(struct document_reader *r, struct bytes object) /* NOLINT(misc-no-recursion) */
{
	const size_t parent = r->path.size;
	bool good = true;

	for (struct json_member m, inner; good && json_next_member(&object, &m); r->path.size = parent) {
		struct bytes members = m.value;

		buf_append_text(&r->path, parent > 0 && r->path.data[parent - 1] != '/' ? "/" : "");
		buf_append(&r->path, m.name);
		if (r->path.size > PATH_BYTES_MOST || r->document->array.size > DOCUMENT_BYTES_MOST) {
			buf_append_text(r->why, "the names of its members make keys that are too long");
			return false;
		}
		good = json_next_member(&members, &inner) ? put_settings(r, m.value)
							  : put_setting_entry(r, m.value);
	}
	return good;
}

/* Lines of another shape, such as {"name": ..., "data": ...}, must not pass for settings. */
static bool read_settings(struct document_reader *r, struct bytes object, bool is_alone)
{
	if (!check_is_no_answer(r, object))
		return false;
	if (!is_alone) {
		buf_printf(r->why,
		    "it has several objects, and the one at line %" PRIu64
		    " has neither key nor key64; give each the members key and value, or merge them with jq "
		    "-s add",
		    r->line);
		return false;
	}
	if (r->named == ENTRY_BARE)
		r->document->form = ENTRY_PLAIN;
	return put_settings(r, object);
}

/* --- the text --- */

/* Takes a valid object off the text. Returns it, or nothing if it is refused. */
static struct bytes next_valid_object(struct document_reader *r, struct bytes *text)
{
	json_error_t error = { 0 };
	json_t *parsed = json_loadb((const char *)text->data, text->size,
	    JSON_ALLOW_NUL | JSON_REJECT_DUPLICATES | JSON_DECODE_INT_AS_REAL | JSON_DISABLE_EOF_CHECK,
	    &error);
	const struct bytes object = bytes_of(text->data, MIN((size_t)error.position, text->size));
	const bool valid = json_is_object(parsed);

	json_decref(parsed);
	if (valid) {
		*text = unicode_trim(bytes_of(text->data + object.size, text->size - object.size));
		return object;
	}
	copy_line_ends(r, parsed == NULL ? object.data + object.size : object.data);
	buf_printf(r->why, "line %" PRIu64 " is not JSON with keys and values: %s", r->line,
	    parsed == NULL ? error.text : "an array follows an object");
	return bytes_text("");
}

bool document_read(struct document *d, struct bytes text, struct buf *why)
{
	struct document_reader r = { .document = d,
		.named = d->form,
		.copied = text.data,
		.line = 1,
		.paths = json_object(),
		.why = why };
	bool good = encoding_check(text, 1, why);

	buf_append_text(&d->array, "[");
	text = unicode_trim(text);
	for (bool first = true; good && text.size > 0; first = false) {
		struct bytes object;

		copy_line_ends(&r, text.data);
		object = next_valid_object(&r, &text);
		d->may_be_settings = first && text.size == 0 && document_may_be_settings(object);
		if (object.size == 0)
			good = false;
		else if (document_is_entry(object, r.named) &&
			 !(r.named == ENTRY_PLAIN && d->may_be_settings))
			copy_entry(&r, object);
		else if (is_answer_of_etcd(object))
			good = read_answer_of_etcd(&r, object);
		else
			good = read_settings(&r, object, first && text.size == 0);
	}
	buf_append_text(&d->array, "]");
	buf_free(&r.path);
	json_decref(r.paths);
	return good;
}
