#include "ctl/import/entry.h"

#include <assert.h>
#include <ctype.h>

#include "common/text/base64.h"
#include "common/text/encoding.h"
#include "common/text/json_check.h"
#include "common/text/json_scan.h"
#include "common/text/text.h"
#include "ctl/io/byline.h"
#include "ctl/import/consul_entry.h"

/* The largest form has a dozen members. */
#define ENTRY_VALUES_MOST 100

/* The first row that fits counts, because Holdfast's records have flags too, and etcd's a version and a lease. */
static const struct {
	const char *member;
	enum entry_form form;
} distinctive_members[] = {
	{ "create_revision", ENTRY_ETCD },
	{ "mod_revision", ENTRY_ETCD },
	{ "key64", ENTRY_HOLDFAST },
	{ "value64", ENTRY_HOLDFAST },
	{ "create", ENTRY_HOLDFAST },
	{ "modify", ENTRY_HOLDFAST },
	{ "ttl", ENTRY_HOLDFAST },
	{ "flags", ENTRY_CONSUL },
	{ "LockIndex", ENTRY_CONSUL },
	{ "CreateIndex", ENTRY_CONSUL },
	{ "ModifyIndex", ENTRY_CONSUL },
};

enum entry_form entry_form_of(struct bytes text)
{
	const size_t count = countof(distinctive_members);
	size_t first = count;

	for (struct json_member m; json_next_member(&text, &m);)
		for (size_t i = 0; i < first; i++)
			if (text_is(m.name, distinctive_members[i].member))
				first = i;
	return first < count ? distinctive_members[first].form : ENTRY_BARE;
}

static bool is_member_of_entries(struct bytes name)
{
	static const char *const others[] = { "key", "value", "content_type", "content_type64", "lease",
		"previous", "version", "Session", "namespace", "partition" };

	for (size_t i = 0; i < countof(distinctive_members); i++)
		if (text_is(name, distinctive_members[i].member))
			return true;
	for (size_t i = 0; i < countof(others); i++)
		if (text_is(name, others[i]))
			return true;
	return false;
}

bool entry_has_foreign_member(struct bytes text)
{
	for (struct json_member m; json_next_member(&text, &m);)
		if (!is_member_of_entries(m.name))
			return true;
	return false;
}

bool entry_may_be_encoded(struct bytes text)
{
	const struct bytes literal = json_find_member(text, "value");
	json_t *value = json_begins_with(literal, '"')
			    ? json_loadb((const char *)literal.data, literal.size, JSON_DECODE_ANY, NULL)
			    : NULL;
	SCOPED_BUF decoded = { 0 };
	size_t bad;
	const bool may =
	    value != NULL &&
	    text_base64_decode_leniently(bytes_of(json_string_value(value), json_string_length(value)),
		BASE64_WRAPPED, &decoded, &bad) &&
	    decoded.size > 0;

	json_decref(value);
	return may;
}

static json_t *make_plain_value(json_t *value, struct bytes text)
{
	SCOPED_BUF compact = { 0 };

	if (json_is_string(value))
		return json_incref(value);
	if (!json_is_null(value))
		json_put_compact(&compact, json_find_member(text, "value"));
	value = json_stringn(buf_text(&compact), compact.size);
	return value;
}

static bool read_plain_entry(json_t *entry, struct bytes text, json_t *put, struct buf *why)
{
	for (void *at = json_object_iter(entry); at != NULL; at = json_object_iter_next(entry, at)) {
		const struct bytes name = bytes_text(json_object_iter_key(at));

		if (text_is(name, "key") && json_object_get(put, "key") == NULL) {
			json_object_set(put, "key", json_object_iter_value(at));
		} else if (text_is(name, "value") && json_object_get(put, "value") == NULL) {
			json_object_set_new(put, "value", make_plain_value(json_object_iter_value(at), text));
		} else {
			buf_printf(why, " has the member \"%.40s\", but may have only key and value",
			    json_object_iter_key(at));
			return false;
		}
	}
	return true;
}

/* Borrows the member with this name in any case. */
static json_t *find_entry_member(json_t *entry, const char *name)
{
	void *at = json_object_iter(entry);

	while (at != NULL && !text_is(bytes_text(json_object_iter_key(at)), name))
		at = json_object_iter_next(entry, at);
	return json_object_iter_value(at);
}

/* etcd leaves out an empty value, and the lease 0. */
static void read_etcd_entry(json_t *entry, struct bytes text, json_t *put)
{
	const struct bytes lease = json_unquoted(json_find_member(text, "lease"));
	json_t *value = find_entry_member(entry, "value");

	json_object_set(put, "key64", find_entry_member(entry, "key"));
	json_object_set_new(
	    put, "value64", value == NULL || json_is_null(value) ? json_string("") : json_incref(value));
	if (lease.size > 0 && !text_is(lease, "0") && !text_is(lease, "null"))
		json_object_set_new(put, "lease", json_true());
}

/* The server refuses members that it does not know. Revisions belong to the cluster that the key comes from. */
static bool read_holdfast_entry(json_t *entry, json_t *put, struct buf *why)
{
	for (void *at = json_object_iter(entry); at != NULL; at = json_object_iter_next(entry, at)) {
		SCOPED_TEXT name = xstrdup(json_object_iter_key(at));

		for (char *c = name; *c != '\0'; c++)
			*c = (char)tolower((unsigned char)*c);
		json_object_set(put, name, json_object_iter_value(at));
	}
	if (json_object_size(put) != json_object_size(entry)) {
		buf_append_text(why, " has two members whose names differ only in case");
		return false;
	}
	json_object_del(put, "create");
	json_object_del(put, "modify");
	json_object_del(put, "version");
	byline_remove(put);
	return true;
}

static bool read_decoded_consul_entry(json_t *entry, struct bytes text, json_t *put, struct buf *why)
{
	json_t *value = find_entry_member(entry, "value");

	if (!consul_entry_read(entry, text, put, why))
		return false;
	json_object_del(put, "value64");
	if (value != NULL)
		json_object_set_new(put, "value", make_plain_value(value, text));
	return true;
}

static void set_base64(json_t *object, const char *name, struct bytes content)
{
	SCOPED_BUF encoded = { 0 };

	text_put_base64(&encoded, content);
	json_object_set_new(object, name, json_string(buf_text(&encoded)));
}

/* With JSON's escapes, a large value could exceed the limit of a body. So all is sent in base64. */
static bool recode_as_base64(
    json_t *put, const char *name, const char *name64, enum entry_form form, struct buf *why)
{
	json_t *plain = json_object_get(put, name), *encoded = json_object_get(put, name64);
	const bool has_plain = plain != NULL && !json_is_null(plain),
		   has_encoded = encoded != NULL && !json_is_null(encoded);
	const json_t *given = has_encoded ? encoded : plain;
	const struct bytes text = bytes_of(json_string_value(given), json_string_length(given));
	const size_t before = why->size;
	SCOPED_BUF decoded = { 0 };
	size_t bad;

	if (has_plain && has_encoded)
		buf_printf(why, " has both %s and %s", name, name64);
	else if (given == NULL && form == ENTRY_HOLDFAST)
		buf_printf(why, " has neither %s nor %s", name, name64);
	else if (given == NULL)
		buf_printf(why, ": it needs a %s", name);
	else if (has_encoded && (!json_is_string(given) ||
				    !text_base64_decode_leniently(text, BASE64_WRAPPED, &decoded, &bad)))
		buf_printf(why, ": %s must be a string in base64, with padding",
		    form == ENTRY_HOLDFAST ? name64 : name);
	else if (!json_is_string(given))
		buf_printf(why, ": %s must be a string", name);
	else if ((has_encoded ? decoded.size : text.size) == 0 && strcmp(name, "key") == 0)
		buf_append_text(why, ": it needs a key");
	/* A node takes no line ends in base64. Without them, the given text is sent as it is. */
	if (why->size == before && (!has_encoded || text.size > (decoded.size + 2) / 3 * 4))
		set_base64(put, name64, has_encoded ? buf_bytes(&decoded) : text);
	json_object_del(put, name);
	return why->size == before;
}

static bool convert_entry(
    json_t *entry, struct bytes text, enum entry_form form, json_t *put, struct buf *why)
{
	bool good = true;

	assert(form != ENTRY_BARE);
	if (form == ENTRY_PLAIN)
		good = read_plain_entry(entry, text, put, why);
	else if (form == ENTRY_CONSUL)
		good = consul_entry_read(entry, text, put, why);
	else if (form == ENTRY_CONSUL_DECODED)
		good = read_decoded_consul_entry(entry, text, put, why);
	else if (form == ENTRY_ETCD)
		read_etcd_entry(entry, text, put);
	else
		good = read_holdfast_entry(entry, put, why);
	return good && recode_as_base64(put, "key", "key64", form, why) &&
	       recode_as_base64(put, "value", "value64", form, why);
}

static void explain_entry_syntax(struct bytes text, uint64_t line, const char *mistake, struct buf *why)
{
	SCOPED_BUF miscoded = { 0 };

	if (encoding_check(text, line, &miscoded))
		buf_printf(why, " is not JSON with key and value: %s", mistake);
	else
		buf_printf(why, ": %s", buf_text(&miscoded));
}

static json_t *load_small_entry(struct bytes text, uint64_t line, enum entry_form form, struct buf *why)
{
	/* Only Holdfast's entries pass their numbers on. Those of the others may be too large for jansson's integers. */
	const size_t flags =
	    JSON_ALLOW_NUL | JSON_REJECT_DUPLICATES | (form == ENTRY_HOLDFAST ? 0 : JSON_DECODE_INT_AS_REAL);
	const size_t values = json_extent_of(text).values;
	json_error_t error = { 0 };
	json_t *entry;

	if (values > ENTRY_VALUES_MOST) {
		buf_printf(why, " has %zu JSON values outside its member value, the limit is %d", values,
		    ENTRY_VALUES_MOST);
		return NULL;
	}
	if ((entry = json_loadb((const char *)text.data, text.size, flags, &error)) == NULL)
		explain_entry_syntax(text, line, error.text, why);
	return entry;
}

/* A value that is an array or an object is stored as its text. So an empty array stands in for its tree, which may be huge. */
static json_t *load_entry(struct bytes text, uint64_t line, enum entry_form form, struct buf *why)
{
	const struct bytes value = json_find_member(text, "value");
	struct json_checked checked;
	SCOPED_BUF rest = { 0 };

	if (!json_begins_with(value, '{') && !json_begins_with(value, '['))
		return load_small_entry(text, line, form, why);
	if ((checked = json_check(value)).mistake[0] != '\0') {
		explain_entry_syntax(text, line, checked.mistake, why);
		return NULL;
	}
	buf_append(&rest, bytes_of(text.data, (size_t)(value.data - text.data)));
	buf_append_text(&rest, "[]");
	buf_append(&rest, bytes_of(value.data + value.size, text.size - (rest.size - 2) - value.size));
	return load_small_entry(buf_bytes(&rest), line, form, why);
}

json_t *entry_read(struct bytes text, uint64_t line, enum entry_form form, struct buf *why)
{
	json_t *entry = load_entry(text, line, form, why), *put = json_object();

	if (entry == NULL || !convert_entry(entry, text, form, put, why)) {
		json_decref(put);
		put = NULL;
	}
	json_decref(entry);
	return put;
}
