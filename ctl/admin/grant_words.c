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
	bool is_key = false, is_range = false;

	if (colon == NULL)
		quit(EXIT_USAGE, "the grant \"%s\" is not RIGHTS:PREFIX, such as read,write:app/", text);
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
		else
			json_array_append_new(json_object_get(grant, "allow"), json_stringn(text, word.size));
	}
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
	struct buf bound = { 0 };

	doc_bytes(grant, name, &bound);
	buf_printf(to, "%s%s", before, buf_text(&bound));
	if (strlen(buf_text(&bound)) < bound.size)
		buf_append_text(to, "(binary)");
	buf_free(&bound);
}

static void put_grant_argument(const json_t *grant, struct buf *to)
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

void grant_words_add_cell(struct grid *g, const json_t *holder)
{
	struct buf words = { 0 };
	json_t *grant;

	for (size_t i = 0; (grant = doc_at(holder, "grants", i)) != NULL; i++)
		put_grant_argument(grant, &words);
	grid_add_text(g, buf_text(&words));
	buf_free(&words);
}
