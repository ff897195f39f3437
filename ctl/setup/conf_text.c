#include "ctl/setup/conf_text.h"

#include "common/conf/conf_type.h"
#include "common/text/encoding.h"
#include "common/text/ini_file.h"
#include "ctl/io/output.h"

struct conf_text conf_text_read(const char *folder, const char *name)
{
	struct conf_text t = { .path = path_join(folder, name) };
	SCOPED_BUF raw = files_exist(folder, name) ? files_read(folder, name) : (struct buf){ 0 };
	struct buf why = { 0 };

	if (!encoding_read_lines(buf_bytes(&raw), &t.text, &why))
		quit(EXIT_FAILED, "%s: %s", t.path.text, buf_text(&why));
	return t;
}

struct conf *conf_text_parse(const struct conf_text *t)
{
	struct conf *c = conf_new();
	SCOPED_BUF why = { 0 };

	if (conf_read_text(c, t->path.text, buf_bytes(&t->text), &why) != ERR_OK)
		quit(EXIT_FAILED, "%s", buf_text(&why));
	return c;
}

static bool is_known_option(const char *section, const char *name)
{
	const struct conf_type *type;

	return conf_find(section, name, &type) != NULL;
}

bool conf_text_has(const struct conf *c, const char *section, const char *name)
{
	const struct conf_type *type;

	return conf_origin(c, conf_find(section, name, &type)) != NULL;
}

struct option_edit {
	const char *section, *name;
	const char *rest; /* of the old text */
	unsigned line; /* with which that begins */
	struct buf edited;
	size_t
	    place; /* in `edited`, after the section's last entry or where the option was; SIZE_MAX: there is none */
	bool is_found;
};

static void pass_edited_lines(struct option_edit *x, unsigned end, bool keeps)
{
	for (; x->line < end && *x->rest != '\0'; x->line++) {
		const char *next = strchr(x->rest, '\n') + 1;

		if (keeps)
			buf_append(&x->edited, bytes_of(x->rest, (size_t)(next - x->rest)));
		x->rest = next;
	}
}

static bool on_edited_entry(void *arg, const struct ini_entry *e, struct buf *why)
{
	struct option_edit *x = arg;
	const bool is_meant = strcmp(e->name, x->name) == 0;

	(void)why;
	if (strcmp(e->section, x->section) != 0)
		return true;
	pass_edited_lines(x, e->line, true);
	if (is_meant && e->beside_section)
		buf_printf(&x->edited, "[%s]\n", x->section);
	pass_edited_lines(x, e->last_line + 1, !is_meant);
	if (!x->is_found)
		x->place = x->edited.size;
	x->is_found |= is_meant;
	return true;
}

void conf_text_set(struct conf_text *t, const char *section, const char *name, const char *value)
{
	static const struct ini_syntax syntax = { .has_sections = true, .knows = is_known_option };
	struct option_edit x = { section, name, buf_text(&t->text), .line = 1, .place = SIZE_MAX };
	struct buf why = { 0 };

	if (ini_file_parse(t->path.text, buf_bytes(&t->text), &syntax, on_edited_entry, &x, &why) != ERR_OK)
		quit(EXIT_FAILED, "%s", buf_text(&why));
	buf_append_text(&x.edited, x.rest);
	if (x.place == SIZE_MAX && value != NULL)
		buf_printf(&x.edited, "\n[%s]\n", section);
	if (x.place == SIZE_MAX)
		x.place = x.edited.size;
	buf_clear(&t->text);
	buf_append(&t->text, bytes_of(x.edited.data, x.place));
	if (value != NULL) {
		buf_printf(&t->text, "%s = ", name);
		ini_file_put_value(&t->text, value);
		buf_append_text(&t->text, "\n");
	}
	buf_append_text(&t->text, buf_text(&x.edited) + x.place);
	buf_free(&x.edited);
}
