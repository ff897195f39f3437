#include "ctl/admin/grant_words.h"

#include <string.h>

#include "ctl/cli/options.h"
#include "ctl/command.h"
#include "ctl/admin/token_output.h"

static void set_granted_range(json_t *grant, const char *keys)
{
	const char *dots = strstr(keys, "..");

	if (dots == NULL || strstr(dots + 1, "..") != NULL)
		quit(EXIT_USAGE,
		    "the range \"%s\" must have .. exactly once: FROM..TO, or FROM.. without an end", keys);
	doc_set_bytes(grant, "from", bytes_of(keys, (size_t)(dots - keys)));
	doc_set_bytes(grant, "to", bytes_text(dots + 2));
}

static json_t *parse_grant_argument(const char *text)
{
	const char *colon = strchr(text, ':');
	json_t *grant = json_pack("{s[]}", "allow");
	bool is_key = false, is_range = false, is_known = true;

	if (colon == NULL)
		quit(EXIT_USAGE,
		    "the grant \"%s\" is not RIGHTS:PREFIX, such as read,write:app/; for a role, use --roles "
		    "%s",
		    text, text);
	if (text[strlen(text) - 1] == '*')
		remark(ARGUMENT_NO_WILDCARD, text);
	for (struct bytes word; text < colon; text += word.size + 1) {
		word = bytes_of(text, strcspn(text, ",:"));
		if (bytes_equal(word, bytes_text("locks")))
			json_object_set_new(grant, "on", json_string("locks"));
		else if (bytes_equal(word, bytes_text("key")))
			is_key = true;
		else if (bytes_equal(word, bytes_text("range")))
			is_range = true;
		else if (bytes_equal(word, bytes_text("readwrite"))) /* etcd's word */
			json_object_set_new(grant, "allow", json_pack("[ss]", "read", "write"));
		else if (bytes_equal(word, bytes_text("read")) || bytes_equal(word, bytes_text("write")))
			json_array_append_new(json_object_get(grant, "allow"), json_stringn(text, word.size));
		else
			is_known = false;
	}
	if (!is_known || doc_at(grant, "allow", 0) == NULL)
		quit(EXIT_FAILED, "the rights of a grant are read, write or both, as in read,write:app/ for "
				  "keys or locks,write:app/ for locks");
	if (is_range && !is_key)
		set_granted_range(grant, colon + 1);
	else
		doc_set_bytes(grant, is_key ? "key" : "prefix", bytes_text(colon + 1));
	return grant;
}

json_t *grant_words_parse(char **words)
{
	json_t *grants = json_array();

	for (; *words != NULL; words++)
		json_array_append_new(grants, parse_grant_argument(*words));
	return grants;
}

static void put_grant_bound(const json_t *grant, const char *before, const char *name, struct buf *to)
{
	SCOPED_BUF bound = { 0 };

	doc_bytes(grant, name, &bound);
	buf_printf(to, "%s%s", before, buf_text(&bound));
	if (strlen(buf_text(&bound)) < bound.size)
		buf_append_text(to, "(binary)");
}

void grant_words_put(const json_t *grant, struct buf *to)
{
	const bool is_key = doc_has(grant, "key") || doc_has(grant, "key64"),
		   is_range = doc_has(grant, "from") || doc_has(grant, "from64");
	json_t *right;

	buf_printf(to, "%s%s%s%s", to->size > 0 ? " " : "",
	    strcmp(doc_text(grant, "on"), "locks") == 0 ? "locks," : "", is_key ? "key," : "",
	    is_range ? "range," : "");
	for (size_t i = 0; json_is_string(right = doc_at(grant, "allow", i)); i++)
		buf_printf(to, "%s%s", i > 0 ? "," : "", json_string_value(right));
	put_grant_bound(grant, ":", is_key ? "key" : is_range ? "from" : "prefix", to);
	if (is_range)
		put_grant_bound(grant, "..", "to", to);
}

void grant_words_put_all(const json_t *holder, struct buf *to)
{
	const json_t *grant = NULL;

	for (size_t i = 0; (grant = doc_at(holder, "grants", i)) != NULL; i++)
		grant_words_put(grant, to);
}

void grant_words_put_roles(const json_t *principal, struct buf *to)
{
	const json_t *role = NULL;

	for (size_t i = 0; json_is_string(role = doc_at(principal, "roles", i)); i++)
		buf_printf(to, "%s%s", i > 0 ? "," : "", json_string_value(role));
}

void grant_words_add_cell(struct grid *g, const json_t *holder)
{
	SCOPED_BUF words = { 0 };

	grant_words_put_all(holder, &words);
	grid_add_text(g, buf_text(&words));
}

static bool allows_right(const json_t *grant, const char *right)
{
	const json_t *one;

	for (size_t i = 0; json_is_string(one = doc_at(grant, "allow", i)); i++)
		if (strcmp(json_string_value(one), right) == 0)
			return true;
	return false;
}

/* Both have the same bounds, or all bounds of `inner` lie within the prefix of `outer`. */
static bool encloses_names(const json_t *outer, const json_t *inner)
{
	static const char *const bounds[] = { "prefix", "key", "from", "to" };
	SCOPED_BUF prefix = { 0 }, ours = { 0 }, theirs = { 0 };
	bool is_within = doc_bytes(outer, "prefix", &prefix), is_same = true;

	for (size_t i = 0; i < countof(bounds); i++) {
		const bool has = doc_bytes(inner, bounds[i], &theirs);

		is_within &= !has || bytes_begins(buf_bytes(&theirs), buf_bytes(&prefix));
		is_same &= has == doc_bytes(outer, bounds[i], &ours) &&
			   (!has || bytes_equal(buf_bytes(&ours), buf_bytes(&theirs)));
	}
	return is_within || is_same;
}

const json_t *grant_words_find_cover(const json_t *holder, const json_t *wanted, const char *right)
{
	const bool on_locks = strcmp(doc_text(wanted, "on"), "locks") == 0;
	const json_t *grant;

	for (size_t i = 0; (grant = doc_at(holder, "grants", i)) != NULL; i++)
		if (on_locks == (strcmp(doc_text(grant, "on"), "locks") == 0) && allows_right(grant, right) &&
		    encloses_names(grant, wanted))
			return grant;
	return NULL;
}

json_t *grant_words_roles(void)
{
	const char *text = option_text(OPT_ROLES);
	json_t *roles = text != NULL ? json_array() : NULL;

	for (size_t size; text != NULL && *text != '\0'; text += size + (text[size] == ',')) {
		size = strcspn(text, ",");
		json_array_append_new(roles, json_stringn(text, size));
	}
	return roles;
}
