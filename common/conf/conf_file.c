#define _GNU_SOURCE
#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/conf/conf_input.h"
#include "common/conf/conf_type.h"
#include "common/text/encoding.h"
#include "common/text/ini_file.h"
#include "common/text/unicode.h"

struct reading {
	struct conf *conf;
	const char *path;
	unsigned seen[CONF_OPTIONS]; /* the line where option n was last set in this file; 0: not yet */
	bool after_list; /* the last value may be the beginning of a list */
};

static size_t number_of_option(const struct conf_option *o)
{
	size_t n = 0;

	while (conf_option(n) != o)
		n++;
	return n;
}

static bool is_conf_option(const char *section, const char *name)
{
	const struct conf_type *type;

	return conf_find(section, name, &type) != NULL;
}

static const struct ini_syntax conf_syntax = { .has_sections = true, .knows = is_conf_option };

static bool looks_like_item(const struct conf_option *o, const char *list, const char *word)
{
	if (strcmp(o->type, "members") == 0)
		return strchr(word, '=') != NULL;
	if (word[0] == '\0' || strchr(word, ' ') != NULL)
		return false;
	if (strcmp(o->type, "cpus") == 0)
		return word[strspn(word, "0123456789-")] == '\0';
	/* After an address with a port, "db2" is a comment. */
	return strpbrk(word, strchr(list, ':') != NULL ? ":" : "0123456789.:*") != NULL;
}

/* In "a:1 ; b:2" the semicolon may be meant to separate two items, or to comment one out. */
static bool may_be_further_item(const struct conf_option *o, const struct ini_entry *e)
{
	const char *rest = e->comment + strspn(e->comment, "; \t");
	char *first = bytes_dup_text(encoding_strip(bytes_of(rest, strcspn(rest, ",;#"))));
	const bool may = e->comment[0] == ';' && e->value[0] != '\0' && conf_input_has_items(o) &&
			 looks_like_item(o, e->value, first);

	free(first);
	return may;
}

/* Would a further item in this list open the node to more clients or nodes? */
static bool admits_others(const struct conf_option *o)
{
	return strcmp(o->section, "http") == 0 || strcmp(o->section, "peer") == 0 ||
	       strcmp(o->section, "consul") == 0;
}

/*
 * Refuses a # or ; of which it is not clear whether it begins a comment. It does begin one after a list with commas, and where a
 * missing item only keeps others out.
 */
static bool check_comment_marks(
    const struct reading *r, const struct conf_option *o, const struct ini_entry *e, struct buf *why)
{
	const bool may_be_item = may_be_further_item(o, e);
	const bool is_comment = admits_others(o) || strchr(e->value, ',') != NULL;

	if (may_be_item && is_comment)
		log_warnx(
		    "%s:%u: [%s] %s: \"%s\" is a comment, not part of the list; separate items with commas",
		    r->path, e->line, o->section, o->name, e->comment);
	if ((may_be_item && !is_comment) ||
	    (!e->quoted && conf_input_has_items(o) && strchr(e->value, ';') != NULL))
		buf_printf(why,
		    "[%s] %s: a ; is ambiguous in this list; put commas between items, and # before a "
		    "comment",
		    o->section, o->name);
	else if (!e->quoted && (e->value[0] == '#' || strchr(e->value, ';') != NULL ||
				   strstr(e->value, " #") != NULL || strstr(e->value, "\t#") != NULL))
		buf_printf(why,
		    "[%s] %s: %s: put spaces around the # or ; of a comment, or quotation marks around the "
		    "value",
		    o->section, o->name, e->value);
	else
		return true;
	return false;
}

/* Does "name" or "[section] name" of an option stand before this equals sign, and after the start of the value? */
static bool follows_option_name(const struct ini_entry *e, const char *equals)
{
	char *text = bytes_dup_text(unicode_trim(bytes_of(e->value, (size_t)(equals - e->value))));
	const char *bracket = strrchr(text, '['), *blank = strrchr(text, ' '), *tab = strrchr(text, '\t');
	char section[32], name[32];
	bool follows;

	if (bracket != NULL && sscanf(bracket, "[%31[^]]] %31s", section, name) == 2)
		follows = is_conf_option(section, name);
	else
		follows = (blank != NULL && is_conf_option(e->section, blank + 1)) ||
			  (tab != NULL && is_conf_option(e->section, tab + 1));
	free(text);
	return follows;
}

static void warn_of_second_option(
    const struct reading *r, const struct conf_option *o, const struct ini_entry *e)
{
	const char *equals = e->quoted || strcmp(o->type, "members") == 0 ? NULL : strchr(e->value, '=');

	if (equals != NULL && follows_option_name(e, equals))
		log_warnx("%s:%u: [%s] %s: all of \"%s\" is its value; give each option a line of its own",
		    r->path, e->line, o->section, o->name, e->value);
}

static bool refuse_unknown_option(const struct reading *r, const struct ini_entry *e, struct buf *why)
{
	(void)conf_set(r->conf, e->section, e->name, e->value, why);
	if (r->after_list)
		buf_append_text(why, "; to wrap a list, end its line with a comma and indent the next");
	return false;
}

static bool on_option(void *arg, const struct ini_entry *e, struct buf *why)
{
	struct reading *r = arg;
	const struct conf_type *type;
	const struct conf_option *o = conf_find(e->section, e->name, &type);
	struct buf former = { 0 };
	struct conf_input in = { .literal = e->literal, .quoted = e->quoted };
	char *value, *origin;
	unsigned *seen;
	bool good;

	if (o == NULL)
		return refuse_unknown_option(r, e, why);
	seen = &r->seen[number_of_option(o)];
	if (*seen != 0 && !type->repeats) {
		buf_printf(why, "[%s] %s was already set on line %u", o->section, o->name, *seen);
		return false;
	}
	if (!check_comment_marks(r, o, e, why))
		return false;
	in.value = value = strcmp(o->type, "path") == 0 || conf_file_of(r->conf, o) != NULL
			       ? ini_file_expand(r->path, e->value)
			       : xstrdup(e->value);
	warn_of_second_option(r, o, e);
	if (e->beside_section) {
		conf_put_value(r->conf, o, &former);
		in.former = buf_text(&former);
	}
	/* A list in this file replaces that of an earlier file. */
	if (*seen == 0)
		conf_reset(r->conf, o->section, o->name);
	*seen = e->line;
	r->after_list = type->repeats || strchr(value, ',') != NULL;
	origin = xasprintf("%s:%u", r->path, e->line);
	good = conf_input_set(r->conf, o, &in, why) == ERR_OK;
	if (good && why->size > 0)
		log_warnx("%s: %s", origin, buf_text(why));
	conf_set_origin(r->conf, o, origin);
	free(origin);
	free(value);
	buf_free(&former);
	return good;
}

static enum err read_file(struct conf *c, const char *path, struct buf *why)
{
	buf_printf(&c->files_read, "%s%s", c->files_read.size > 0 ? ", " : "", path);
	return ini_file_read(
	    path, &conf_syntax, on_option, &(struct reading){ .conf = c, .path = path }, why);
}

enum err conf_read_text(struct conf *c, const char *path, struct bytes text, struct buf *why)
{
	return ini_file_parse(
	    path, text, &conf_syntax, on_option, &(struct reading){ .conf = c, .path = path }, why);
}

static int is_part(const struct dirent *d)
{
	const char *end = strrchr(d->d_name, '.');

	/* Some editors save under such names without asking. */
	if (end != NULL && strcmp(end, ".conf") != 0 &&
	    (strcasecmp(end, ".conf") == 0 || strcasestr(d->d_name, ".conf.txt") != NULL))
		log_warnx("conf.d/%s is not read, because its name does not end with .conf", d->d_name);
	return d->d_name[0] != '.' && end != NULL && strcmp(end, ".conf") == 0;
}

/* Like alphasort(3), but independent of the locale. */
static int compare_names(const struct dirent **a, const struct dirent **b)
{
	return strcmp((*a)->d_name, (*b)->d_name);
}

/* Sets *found if there is at least one file. */
static enum err read_parts(struct conf *c, const char *path, bool *found, struct buf *why)
{
	struct dirent **names;
	int count = scandir(path, &names, is_part, compare_names);
	enum err e = ERR_OK;

	*found |= count > 0;
	if (count == -1 && errno == ENOENT)
		return ERR_OK;
	if (count == -1) {
		e = err_from_errno(errno);
		buf_printf(why, "%s: %s", path, strerror(errno));
		return e;
	}
	for (int i = 0; i < count; i++) {
		char *name = xasprintf("%s/%s", path, names[i]->d_name);

		if (e == ERR_OK)
			e = read_file(c, name, why);
		free(name);
		free(names[i]);
	}
	free(names);
	return e;
}

enum err conf_read(struct conf *c, const char *path, struct buf *why)
{
	char *file, *parts;
	enum err e = ERR_OK;
	struct stat st;
	bool found;

	if (stat(path, &st) == -1 || !S_ISDIR(st.st_mode))
		return read_file(c, path, why);
	file = xasprintf("%s/holdfast.conf", path);
	parts = xasprintf("%s/conf.d", path);
	found = access(file, F_OK) == 0;
	if (found)
		e = read_file(c, file, why);
	if (e == ERR_OK)
		e = read_parts(c, parts, &found, why);
	if (e == ERR_OK && !found) {
		buf_printf(why, "%s: the directory has neither holdfast.conf nor conf.d/NAME.conf", path);
		e = ERR_NOT_FOUND;
	}
	free(file);
	free(parts);
	return e;
}
