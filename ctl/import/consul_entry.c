#include "ctl/import/consul_entry.h"

#include <inttypes.h>

#include "common/text/json_scan.h"
#include "common/text/text.h"

struct entry_members {
	json_t *key, *flags, *value;
};

/* Like Consul, this ignores the case of names. Unlike it, this refuses an unknown member, which may be a mistyped one. */
static bool note_entry_member(struct entry_members *m, const char *name, json_t *value, struct buf *why)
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
	for (size_t i = 0; i < countof(left_out); i++)
		if (text_is(word, left_out[i]))
			return true;
	if (!text_is(word, "namespace") && !text_is(word, "partition")) {
		buf_printf(why, ": consul kv export writes no %smember \"%.40s\"",
		    place != NULL ? "second " : "", name);
		return false;
	}
	if (text.size > 0 && !text_is(text, "default")) {
		buf_printf(why, ": it has a %s, but Holdfast has one keyspace; move that into the key", name);
		return false;
	}
	return true;
}

static bool find_entry_members(json_t *entry, struct entry_members *m, struct buf *why)
{
	for (void *at = json_object_iter(entry); at != NULL; at = json_object_iter_next(entry, at))
		if (!note_entry_member(m, json_object_iter_key(at), json_object_iter_value(at), why))
			return false;
	return true;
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

	for (size_t i = 0; i < countof(known); i++)
		if (flags == known[i].rounded)
			return known[i].exact;
	return flags;
}

/* jansson has no integers above 2^63, so the digits come from the text. */
static bool add_entry_flags(json_t *put, struct bytes text, struct buf *why)
{
	const struct bytes digits = json_unquoted(json_find_member(text, "flags"));
	uint64_t flags;

	if (!text_number(digits, &flags)) {
		buf_printf(why, ": flags must be an integer from 0 to %" PRIu64 ", not %.*s", UINT64_MAX,
		    digits.size < 40 ? (int)digits.size : 40, (const char *)digits.data);
		return false;
	}
	/* A cluster below the feature level of flags takes the entries that have none. */
	if (flags != 0)
		json_object_set_new(put, "flags", json_sprintf("%" PRIu64, undo_rounding(flags)));
	return true;
}

bool consul_entry_read(json_t *entry, struct bytes text, json_t *put, struct buf *why)
{
	struct entry_members m = { 0 };

	if (!find_entry_members(entry, &m, why))
		return false;
	json_object_set(put, "key", m.key);
	json_object_set_new(put, "value64", json_is_null(m.value) ? json_string("") : json_incref(m.value));
	return m.flags == NULL || json_is_null(m.flags) || add_entry_flags(put, text, why);
}
