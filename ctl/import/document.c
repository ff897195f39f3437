#include "ctl/import/document.h"

#include <inttypes.h>
#include <sys/param.h>

#include "common/text/encoding.h"
#include "common/text/json_check.h"
#include "common/text/json_scan.h"
#include "common/text/json_string.h"
#include "common/text/text.h"
#include "common/text/unicode.h"

/* It is far above any key that a node takes. */
#define PATH_BYTES_MOST (32u << 10)
#define SHOWN_BYTES_MOST 200
#define OR_AS_SETTINGS "; --format plain imports its members as keys anyway"

struct document_reader {
	struct document *document;
	enum entry_form named;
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

static void move_in_document(struct document *d, const uint8_t *to)
{
	for (; d->place < to; d->place++)
		d->line += *d->place == '\n';
}

static bool check_entry_size(struct document_reader *r, struct bytes entry)
{
	if (entry.size <= ENTRY_TEXT_BYTES_MOST)
		return true;
	move_in_document(r->document, entry.data);
	buf_printf(r->why, "the entry at line %" PRIu64 " has %zu bytes, the limit is %u", r->document->line,
	    entry.size, ENTRY_TEXT_BYTES_MOST);
	return false;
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
		if (!check_entry_size(r, entry))
			return false;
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
	r->document->has_etcd_answer = true;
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

	for (size_t i = 0; r->named == ENTRY_BARE && i < countof(answers); i++)
		if (has_json_member(object, answers[i][0]) && has_json_member(object, answers[i][1])) {
			buf_printf(r->why, "it seems to be %s: %.*s" OR_AS_SETTINGS, answers[i][2],
			    shown_size(object), (const char *)object.data);
			return false;
		}
	return true;
}

static bool check_setting(struct document_reader *r, struct bytes key, struct bytes value)
{
	const char *name = key.size > 0 ? (const char *)key.data : "";
	struct bytes elements = value, first;

	if (key.size > PATH_BYTES_MOST)
		buf_append_text(r->why, "the names of its members make keys that are too long");
	else if (r->named == ENTRY_BARE && json_next_element(&elements, &first) &&
		 document_is_entry(first, ENTRY_PLAIN))
		buf_printf(r->why,
		    "its member \"%.*s\" is a list of keys and values; take that out with jq" OR_AS_SETTINGS,
		    shown_size(key), name);
	else if (value.size > ENTRY_TEXT_BYTES_MOST)
		buf_printf(r->why, "its member \"%.*s\" would be one value of %zu bytes, the limit is %u",
		    shown_size(key), name, value.size, ENTRY_TEXT_BYTES_MOST);
	else
		return true;
	return false;
}

static bool check_all_settings(struct document_reader *r, struct bytes object)
{
	struct settings_walk w = { .rest = object };
	bool good = true;

	while (good && settings_walk_next(&w))
		good = check_setting(r, buf_bytes(&w.key), w.value);
	if (good && settings_find_repeated_key(object, &w.key)) {
		buf_printf(
		    r->why, "two members stand for the key \"%.*s\"", SHOWN_BYTES_MOST, buf_text(&w.key));
		good = false;
	}
	settings_walk_fini(&w);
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
		    r->document->line);
		return false;
	}
	r->document->is_settings = true;
	return check_all_settings(r, object);
}

/* --- the text --- */

static struct bytes cut_document_object(struct bytes *text, size_t size)
{
	const struct bytes object = bytes_take(text, size);

	*text = unicode_trim(*text);
	return object;
}

/* Takes a valid object off the text. Returns it, or nothing if it is refused. */
static struct bytes next_valid_object(struct document_reader *r, struct bytes *text)
{
	struct json_checked checked = { .mistake = "something other than an object follows an object" };

	if (json_begins_with(*text, '{') || json_usual_mistake(*text, 0) != NULL)
		checked = json_check(*text);
	if (checked.mistake[0] == '\0')
		return cut_document_object(text, checked.end);
	move_in_document(r->document, text->data + checked.end);
	buf_printf(r->why, "line %" PRIu64 " is not JSON with keys and values: %s", r->document->line,
	    checked.mistake);
	return bytes_text("");
}

bool document_read(struct document *d, struct bytes text, struct buf *why)
{
	struct document_reader r = { .document = d, .named = d->named, .why = why };
	bool good = encoding_check(text, 1, why);

	d->text = text;
	document_rewind(d);
	text = d->objects;
	for (bool first = true; good && text.size > 0; first = false) {
		struct bytes object;

		move_in_document(d, text.data);
		object = next_valid_object(&r, &text);
		d->may_be_settings = first && text.size == 0 && document_may_be_settings(object);
		if (object.size == 0)
			good = false;
		else if (document_is_entry(object, r.named) &&
			 !(r.named == ENTRY_PLAIN && d->may_be_settings))
			good = check_entry_size(&r, object);
		else if (is_answer_of_etcd(object))
			good = read_answer_of_etcd(&r, object);
		else
			good = read_settings(&r, object, first && text.size == 0);
	}
	document_rewind(d);
	return good;
}

void document_rewind(struct document *d)
{
	settings_walk_fini(&d->settings);
	d->objects = unicode_trim(d->text);
	d->settings = (struct settings_walk){ .rest = d->objects };
	d->kvs = bytes_text("");
	d->place = d->text.data;
	d->line = 1;
}

static bool next_setting_entry(struct document *d)
{
	if (!settings_walk_next(&d->settings))
		return false;
	move_in_document(d, d->settings.value.data);
	buf_append_text(&d->entry, "{\"key\":");
	text_put_json(&d->entry, buf_bytes(&d->settings.key));
	buf_append_text(&d->entry, ",\"value\":");
	json_put_compact(&d->entry, d->settings.value);
	buf_append_text(&d->entry, "}");
	return true;
}

bool document_next(struct document *d)
{
	struct bytes entry;

	buf_clear(&d->entry);
	d->form = d->is_settings ? ENTRY_PLAIN : ENTRY_ETCD;
	if (d->is_settings)
		return next_setting_entry(d);
	while (!json_next_element(&d->kvs, &entry)) {
		struct json_scan scan = { 0 };

		if (!json_scan_object(&scan, d->objects))
			return false;
		entry = cut_document_object(&d->objects, scan.at);
		if (document_is_entry(entry, d->named)) {
			d->form = ENTRY_BARE;
			break;
		}
		d->kvs = json_find_member(entry, "kvs");
	}
	move_in_document(d, entry.data);
	json_put_compact(&d->entry, entry);
	return true;
}

void document_fini(struct document *d)
{
	settings_walk_fini(&d->settings);
	buf_free(&d->entry);
}
