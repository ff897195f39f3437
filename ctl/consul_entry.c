#include "ctl/consul_entry.h"

#include <inttypes.h>
#include <string.h>

#include "common/encoding.h"
#include "common/text.h"

#define JSON_SPACES " \t\r\n"

struct entry_members {
	json_t *key, *flags, *value;
};

/* Like Consul, this ignores the case of names. Unlike it, this refuses an unknown member, which may be a mistyped one. */
static bool take_entry_member(struct entry_members *m, const char *name, json_t *value, struct buf *why)
{
	static const char *const left_out[] = { "LockIndex", "CreateIndex", "ModifyIndex", "Session" };
	const struct bytes word = bytes_text(name),
			   text = bytes_of(json_string_value(value), json_string_length(value));
	json_t **place = text_is(word, "key")     ? &m->key
			 : text_is(word, "flags") ? &m->flags
			 : text_is(word, "value") ? &m->value
						  : NULL;

	if (place != NULL && *place == NULL) {
		*place = value;
		return true;
	}
	for (size_t i = 0; i < sizeof(left_out) / sizeof(left_out[0]); i++)
		if (text_is(word, left_out[i]))
			return true;
	if (!text_is(word, "namespace") && !text_is(word, "partition")) {
		buf_printf(why,
		    "consul kv export writes no %smember \"%.40s\"; for an export of Holdfast, write one "
		    "object on each line",
		    place != NULL ? "second " : "", name);
		return false;
	}
	if (text.size > 0 && !text_is(text, "default")) {
		buf_printf(why, "it has a %s, but Holdfast has one keyspace; move that into the key", name);
		return false;
	}
	return true;
}

static bool find_entry_members(json_t *entry, struct entry_members *m, struct buf *why)
{
	for (void *at = json_object_iter(entry); at != NULL; at = json_object_iter_next(entry, at))
		if (!take_entry_member(m, json_object_iter_key(at), json_object_iter_value(at), why))
			return false;
	return true;
}

static bool is_base64_string(const json_t *value)
{
	struct buf decoded = { 0 };
	bool good =
	    json_is_string(value) &&
	    text_base64_decode(bytes_of(json_string_value(value), json_string_length(value)), &decoded);

	buf_free(&decoded);
	return good;
}

/* jansson has no integers above 2^63, so the digits come from the text. In valid JSON, only a name stands before a colon. */
static struct bytes find_digits_of_flags(const char *entry)
{
	static const char name[] = "\"flags\"";

	for (const char *at = entry; (at = strchr(at, '"')) != NULL; at++) {
		const char *after;

		if (strncasecmp(at, name, strlen(name)) != 0)
			continue;
		after = at + strlen(name) + strspn(at + strlen(name), JSON_SPACES);
		if (*after == ':') {
			after += 1 + strspn(after + 1, JSON_SPACES "\"");
			return bytes_of(after, strcspn(after, JSON_SPACES "\",}"));
		}
	}
	return bytes_text("");
}

/*
 * jq before 1.7 and JavaScript round large numbers. Consul's clients refuse to use the key of a lock or a semaphore
 * that lacks its exact flags, so those two are restored.
 */
static uint64_t undo_rounding(uint64_t flags)
{
	static const struct {
		uint64_t rounded, exact;
	} known[] = {
		{ 3304740253564472300U, 3304740253564472344U },
		{ 16210313421097357000U, 16210313421097356768U },
	};

	for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++)
		if (flags == known[i].rounded)
			return known[i].exact;
	return flags;
}

static bool read_entry_flags(struct bytes text, uint64_t *flags, struct buf *why)
{
	struct buf copy = { 0 };
	struct bytes digits;
	bool good;

	buf_append(&copy, text);
	digits = find_digits_of_flags(buf_text(&copy));
	good = text_number(digits, flags);
	if (!good)
		buf_printf(why, "flags must be an integer from 0 to %" PRIu64 ", not %.*s", UINT64_MAX,
		    digits.size < 40 ? (int)digits.size : 40, (const char *)digits.data);
	buf_free(&copy);
	return good;
}

static json_t *make_entry_put(const struct entry_members *m, struct bytes text, struct buf *why)
{
	uint64_t flags = 0;

	if (json_string_length(m->key) == 0) {
		buf_append_text(why, "it needs a key, which is a string that is not empty");
		return NULL;
	}
	if (!json_is_null(m->value) && !is_base64_string(m->value)) {
		buf_append_text(
		    why, "it needs a value in base64, with padding, as consul kv export writes it");
		return NULL;
	}
	if (m->flags != NULL && !json_is_null(m->flags) && !read_entry_flags(text, &flags, why))
		return NULL;
	/* A cluster below the feature level of flags takes the entries that have none. */
	return json_pack("{sOssso*}", "key", m->key, "value64",
	    json_is_null(m->value) ? "" : json_string_value(m->value), "flags",
	    flags != 0 ? json_sprintf("%" PRIu64, undo_rounding(flags)) : NULL);
}

json_t *consul_entry_read(struct bytes text, uint64_t line, bool *flagless, struct buf *why)
{
	json_error_t error = { 0 };
	json_t *entry = json_loadb((const char *)text.data, text.size,
	    JSON_ALLOW_NUL | JSON_REJECT_DUPLICATES | JSON_DECODE_INT_AS_REAL, &error);
	struct entry_members m = { 0 };
	json_t *put = NULL;

	if (entry == NULL) {
		if (encoding_check(text, line, why))
			buf_printf(why, "it is not JSON: %s", error.text);
		return NULL;
	}
	if (find_entry_members(entry, &m, why))
		put = make_entry_put(&m, text, why);
	if (put == NULL && json_string_length(m.key) > 0)
		buf_printf(why, " (key \"%.200s\")", json_string_value(m.key));
	*flagless = m.flags == NULL;
	json_decref(entry);
	return put;
}

bool consul_entry_resembles(json_t *record)
{
	struct entry_members m = { 0 };
	struct buf why = { 0 };
	bool alike = find_entry_members(record, &m, &why) && json_is_number(m.flags) &&
		     json_string_length(m.value) > 0 && is_base64_string(m.value);

	buf_free(&why);
	return alike;
}
