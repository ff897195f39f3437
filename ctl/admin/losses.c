#include "ctl/admin/losses.h"

#include <stdlib.h>

#include "common/text/shell.h"
#include "ctl/admin/grant_words.h"
#include "ctl/io/output.h"

static void put_command_word(struct buf *to, const char *before, const char *text)
{
	SCOPED_TEXT word = shell_word(text);

	buf_printf(to, " %s%s", before, word);
}

static void put_grant_word(struct buf *to, const json_t *grant)
{
	SCOPED_BUF text = { 0 };

	grant_words_put(grant, &text);
	put_command_word(to, "", buf_text(&text));
}

static bool is_grant_lost(const json_t *grant, const json_t *after)
{
	const json_t *right = NULL;

	for (size_t i = 0; json_is_string(right = doc_at(grant, "allow", i)); i++)
		if (grant_words_find_cover(after, grant, json_string_value(right)) == NULL)
			return true;
	return false;
}

/* Each of these two appends what both have as arguments, and returns whether `after` lacks some of it. */
static bool put_all_grants(struct buf *to, const json_t *before, const json_t *after)
{
	const json_t *grant = NULL;
	bool has_lost = false;

	for (size_t i = 0; (grant = doc_at(before, "grants", i)) != NULL; i++)
		if (is_grant_lost(grant, after)) {
			put_grant_word(to, grant);
			has_lost = true;
		}
	for (size_t i = 0; (grant = doc_at(after, "grants", i)) != NULL; i++)
		put_grant_word(to, grant);
	return has_lost;
}

static bool put_all_roles(struct buf *to, const json_t *before, const json_t *after)
{
	json_t *all = json_object();
	const json_t *role = NULL;
	SCOPED_BUF names = { 0 };
	size_t kept = 0;
	bool has_lost = false;

	for (size_t i = 0; json_is_string(role = doc_at(after, "roles", i)); i++)
		json_object_set_new(all, json_string_value(role), json_true());
	kept = json_object_size(all);
	for (size_t i = 0; json_is_string(role = doc_at(before, "roles", i)); i++)
		json_object_set_new(all, json_string_value(role), json_true());
	for (void *at = json_object_iter(all); at != NULL; at = json_object_iter_next(all, at))
		buf_printf(&names, "%s%s", names.size > 0 ? "," : "", json_object_iter_key(at));
	if (names.size > 0)
		put_command_word(to, "--roles ", buf_text(&names));
	has_lost = json_object_size(all) > kept;
	json_decref(all);
	return has_lost;
}

static void name_losses(const char *name, const json_t *before, const json_t *after)
{
	if (*doc_text(before, "certificate") != '\0' && !doc_has(after, "certificate"))
		remark("warning: %s is no longer linked to the certificate %s; to keep that, repeat the "
		       "command with --certificate-name",
		    name, doc_text(before, "certificate"));
	if (doc_at(before, "roles", 0) != NULL && !doc_has(after, "roles"))
		remark("warning: %s has lost its roles; to keep them, repeat the command with --roles", name);
	if (doc_at(before, "grants", 0) != NULL && doc_at(after, "grants", 0) == NULL &&
	    !doc_is(after, "admin"))
		remark("warning: %s has lost all its own permissions, because the command names none", name);
}

void losses_warn(const char *name, const json_t *before, const json_t *after)
{
	const json_t *linked = doc_has(after, "certificate") ? after : before;
	SCOPED_BUF command = { 0 };
	bool has_lost = doc_is(before, "admin") && !doc_is(after, "admin");

	name_losses(name, before, after);
	put_command_word(&command, "holdfastctl access set ", name);
	has_lost |= put_all_grants(&command, before, after) && !doc_is(after, "admin");
	has_lost |= put_all_roles(&command, before, after) && !doc_is(after, "admin");
	if (doc_has(linked, "certificate"))
		put_command_word(&command, "--certificate-name ", doc_text(linked, "certificate"));
	buf_append_text(&command, doc_is(before, "admin") || doc_is(after, "admin") ? " --admin" : "");
	if (has_lost || (linked == before && doc_has(before, "certificate"))) {
		remark("access set replaces everything that %s had, whereas access grant only adds. To "
		       "restore what it lost:",
		    name);
		remark("%s", buf_text(&command) + 1);
	}
}
