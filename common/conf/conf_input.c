#include "common/conf/conf_input.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/format/data_dir.h"
#include "common/net/addr.h"
#include "common/conf/conf_type.h"
#include "common/crc.h"
#include "common/os/file.h"
#include "common/text/encoding.h"
#include "common/os/home.h"
#include "common/text/unicode.h"
#include "common/wire.h"

#define IDENTITY_BYTES_MOST (1u << 20)

static bool has_type(const struct conf_option *o, const char *type)
{
	return strcmp(o->type, type) == 0;
}

static bool is_node_option(const struct conf_option *o, const char *name)
{
	return strcmp(o->section, "node") == 0 && strcmp(o->name, name) == 0;
}

char *conf_input_clean(const char *literal)
{
	return bytes_dup_text(encoding_strip(bytes_text(literal)));
}

/* --- lists --- */

/* Returns what separates the items, or NULL for another option. An address may be the path of a socket, with blanks. */
static const char *find_separators(const struct conf_option *o)
{
	if (has_type(o, "origins") || has_type(o, "names") || has_type(o, "cpus"))
		return ", \t";
	if (has_type(o, "members") || has_type(o, "urls") || has_type(o, "listeners") ||
	    has_type(o, "dialects"))
		return ",";
	return NULL;
}

bool conf_input_has_items(const struct conf_option *o)
{
	return find_separators(o) != NULL;
}

static void put_clean_item(struct buf *to, struct bytes item, bool member)
{
	buf_append_text(to, to->size > 0 ? ", " : "");
	if (member && bytes_has(item, '=')) {
		buf_append(to, encoding_strip(bytes_cut(&item, '=')));
		buf_append_text(to, "=");
		item = encoding_strip(item);
	}
	buf_append(to, item);
}

static void clean_list(const struct conf_option *o, const char *text, struct buf *to)
{
	for (size_t size; *text != '\0'; text += size + (text[size] != '\0')) {
		struct bytes item = encoding_strip(bytes_of(text, size = strcspn(text, find_separators(o))));

		if (item.size > 0)
			put_clean_item(to, item, has_type(o, "members"));
	}
}

static bool is_host_list(const struct conf_option *o)
{
	return strcmp(o->name, "hosts") == 0 || strcmp(o->name, "tls_allowed_hostname") == 0;
}

static bool is_admin_list(const struct conf_option *o)
{
	return strcmp(o->name, "first_admin") == 0;
}

/* These lists are plain text, because etcd's flags may give them any item, even an empty one. */
static bool is_text_list(const struct conf_option *o)
{
	return is_host_list(o) || is_admin_list(o) || strcmp(o->name, "tls_allowed_cn") == 0 ||
	       strcmp(o->name, "tls_ciphers") == 0;
}

static void note_odd_item(const struct conf_option *o, struct bytes item, struct buf *note)
{
	char *text = bytes_dup_text(item);
	const char *colon = strchr(text, ':');
	struct buf hidden = { 0 };

	if (unicode_find_hidden(item, &hidden))
		buf_printf(note, "an item contains %s", buf_text(&hidden));
	else if (is_host_list(o) &&
		 (strpbrk(text, " ;/") != NULL || (colon != NULL && colon == strrchr(text, ':'))))
		buf_printf(note,
		    "\"%s\" matches no host; write names without a scheme or a port, and commas between them",
		    text);
	else if (is_admin_list(o) &&
		 (strpbrk(text, " \t;|[]{}()\"'") != NULL || strstr(text, "\uff0c") != NULL))
		buf_printf(note,
		    "all of \"%s\" is one name, and only a certificate with exactly that name becomes an "
		    "admin; put commas between names",
		    text);
	buf_free(&hidden);
	free(text);
}

/* Drops what stands around the items. Empty items stay: without them a list could become empty, and so allow everybody. */
static void clean_text_list(const struct conf_option *o, const char *text, struct buf *to, struct buf *note)
{
	for (const char *at = text;; at++) {
		const struct bytes typed = bytes_of(at, strcspn(at, ","));
		const struct bytes item = strchr(text, ',') != NULL ? encoding_strip(typed) : typed;

		if (at != text)
			buf_append_text(to, item.size > 0 && item.data != typed.data ? ", " : ",");
		buf_append(to, item);
		if (note->size == 0)
			note_odd_item(o, item, note);
		if (*(at += typed.size) == '\0')
			return;
	}
}

/* A common name may have blanks, but a URI or a DNS name has none. So between those they are separators. */
static bool split_qualified_names(const char *text, struct buf *to)
{
	for (size_t size; *(text += strspn(text, ",; \t")) != '\0'; text += size) {
		const struct bytes name = encoding_strip(bytes_of(text, size = strcspn(text, ", \t")));
		const size_t last = size - 1;

		if (name.size > 0 && strcspn(text, ":.") >= last)
			return false;
		if (name.size > 0)
			put_clean_item(
			    to, encoding_strip(bytes_of(text, text[last] == ';' ? last : size)), false);
	}
	return true;
}

/* As in JSON, YAML, Helm or Python. The brackets of an IPv6 address and those in a common name are something else. */
static bool is_bracketed_list(const struct conf_option *o, const char *text)
{
	const size_t size = strlen(text);
	struct bytes inside;

	if (size <= 2 || strchr("[{(", text[0]) == NULL || strchr("]})", text[size - 1]) == NULL)
		return false;
	inside = unicode_trim(bytes_of(text + 1, size - 2));
	return is_admin_list(o) || encoding_begins_with_quote(inside) ||
	       encoding_begins_with_curly_quote(inside) || (is_host_list(o) && strchr(text, ':') == NULL);
}

static bool has_curly_item(const char *list)
{
	for (struct bytes rest = bytes_text(list), item; addr_next(&rest, &item);)
		if (encoding_begins_with_curly_quote(item))
			return true;
	return false;
}

/* *note gets the cause of a refusal, or a warning. */
static bool clean_any_list(
    const struct conf_option *o, const struct conf_input *in, struct buf *to, struct buf *note)
{
	struct buf split = { 0 };
	const bool splits = is_admin_list(o) && !in->quoted && strpbrk(in->value, " \t") != NULL &&
			    split_qualified_names(in->value, &split) && split.size > 0;
	const char *mistake = NULL;

	if (is_text_list(o))
		clean_text_list(o, splits ? buf_text(&split) : in->value, to, note);
	else
		clean_list(o, in->value, to);
	buf_free(&split);
	if (!in->quoted && is_bracketed_list(o, in->value))
		mistake = "write the list without brackets, and with commas between its items";
	else if (conf_input_has_items(o) && strchr(in->value, ';') != NULL)
		mistake = "put commas between the items, and no semicolons";
	else if (has_curly_item(buf_text(to)))
		mistake = "an item " ENCODING_CURLY;
	if (mistake != NULL) {
		buf_clear(note);
		buf_append_text(note, mistake);
	}
	return mistake == NULL;
}

/* --- paths --- */

/* Has a node used this path? A directory that this user may not enter is taken for a node's. */
static bool is_path_in_use(const struct conf_option *o, const char *path)
{
	return access(path, F_OK) == 0 &&
	       (!is_node_option(o, "data") || conf_input_has_identity(path) || errno == EACCES);
}

static bool check_typed_text(const char *text, bool quoted, struct buf *why)
{
	struct buf name = { 0 };

	if (!quoted && encoding_begins_with_curly_quote(bytes_text(text))) {
		buf_printf(why, "%s " ENCODING_CURLY, text);
		return false;
	}
	if (!quoted && encoding_begins_with_quote(bytes_text(text))) {
		buf_printf(why, "%s begins with a quotation mark, which must be closed at its end", text);
		return false;
	}
	if (!unicode_find_hidden(bytes_text(text), &name))
		return true;
	buf_printf(why, "it contains %s", buf_text(&name));
	buf_free(&name);
	return false;
}

/* Returns the end of the path that does not exist. The rest is right, however odd it looks. */
static const char *missing_part(const char *path)
{
	char *part = xstrdup(path);
	size_t size = strlen(part);

	while (size > 0 && access(part, F_OK) == -1) {
		while (size > 0 && part[--size] != '/')
			;
		part[size] = '\0';
	}
	free(part);
	return path + size;
}

static bool clean_path(
    const struct conf_option *o, const struct conf_input *in, struct buf *to, struct buf *why)
{
	char *path = home_expand(in->value);
	const bool is_curly = !in->quoted && encoding_begins_with_curly_quote(bytes_text(in->value));
	bool good = false;

	if ((path == NULL || strcmp(path, in->literal) != 0 || is_curly) && is_path_in_use(o, in->literal)) {
		buf_printf(to, "%s%s", in->literal[0] == '/' ? "" : "./", in->literal);
		buf_printf(why,
		    "%s exists under that literal name, and stays in use; move it to %s while the node is "
		    "stopped",
		    buf_text(to), path != NULL && !is_curly ? path : "another name");
		good = true;
	} else if (path == NULL) {
		buf_printf(why, "the home directory in %s is unknown; use the full path", in->value);
	} else if (missing_part(path)[0] == '$') {
		buf_printf(why, "variables are not expanded in %s; use the full path", path);
	} else if ((good = check_typed_text(is_curly ? path : missing_part(path), in->quoted, why))) {
		buf_append_text(to, path);
	}
	free(path);
	return good;
}

/* --- the id --- */

bool conf_input_has_identity(const char *data)
{
	char *path = xasprintf("%s/%s", data, data_name(DATA_IDENTITY));
	int error = access(path, F_OK) == 0 ? 0 : errno;

	free(path);
	errno = error;
	return error == 0;
}

/* The file begins with its format and the id, and ends with a checksum (worker/replica/datadir/identity.def). */
char *conf_input_stored_id(const char *data)
{
	SCOPED_TEXT path = xasprintf("%s/%s", data, data_name(DATA_IDENTITY));
	SCOPED_BUF file = { 0 };
	struct bytes record;
	struct reader r;

	if (file_read(path, IDENTITY_BYTES_MOST, FILE_REGULAR | FILE_NO_LINK, &file, NULL) != FILE_OK ||
	    file.size < 4)
		return NULL;
	record = bytes_of(file.data, file.size - 4);
	r = reader_of(record);
	if (wire_get_u32(&r) != 1 || crc32c(0, record) != wire_load_u32(file.data + record.size))
		return NULL;
	return bytes_dup_text(wire_get_bytes(&r));
}

static bool has_stored_id(const struct conf *c, const char *id)
{
	char *data = conf_data_path(c, id), *stored = conf_input_stored_id(data);
	bool has = stored != NULL && strcmp(stored, id) == 0;

	free(stored);
	free(data);
	return has;
}

static void set_conf_field(char **field, const char *text)
{
	char *copy = text != NULL ? xstrdup(text) : NULL;

	free(*field);
	*field = copy;
}

void conf_input_settle_place(struct conf *c, const char *default_id)
{
	struct conf former = { .node_data = c->former_data != NULL ? c->former_data : c->node_data };
	const char *id = c->former_id == NULL      ? c->node_id
			 : c->former_id[0] != '\0' ? c->former_id
						   : default_id;
	char *data;

	if ((c->former_id == NULL && c->former_data == NULL) || has_stored_id(c, c->node_id) ||
	    !has_stored_id(&former, id))
		return;
	data = conf_data_path(&former, id);
	log_warnx("earlier versions ignored an option on the same line as [node], so the node stored its "
		  "data under the id %s in %s, and keeps using both; write those values into the file",
	    id, data);
	set_conf_field(&c->node_id, id);
	set_conf_field(&c->node_data, data);
	free(data);
}

/* The ids in the list were cleaned, and this node must find its own there. */
static void respell_own_entry(struct conf *c)
{
	const struct bytes own = encoding_strip(bytes_text(c->node_id));
	struct bytes list = bytes_text(c->cluster_members), id, address;
	struct buf text = { 0 };

	while (addr_next_member(&list, &id, &address)) {
		buf_append_text(&text, text.size > 0 ? ", " : "");
		buf_append(&text, bytes_equal(id, own) ? bytes_text(c->node_id) : id);
		buf_printf(&text, "=%.*s", (int)address.size, address.data);
	}
	free(c->cluster_members);
	c->cluster_members = xstrdup(buf_text(&text));
	buf_free(&text);
}

enum err conf_input_settle_id(struct conf *c, struct buf *why)
{
	struct buf reason = { 0 };
	enum err e = ERR_OK;

	if (c->literal_id != NULL && strcmp(c->literal_id, c->node_id) != 0 &&
	    has_stored_id(c, c->literal_id)) {
		log_warnx("[node] id: the data belongs to the literal name %s, so the node keeps that name",
		    c->literal_id);
		set_conf_field(&c->node_id, c->literal_id);
	} else if ((c->etcd_peer_urls[0] == '\0' ||
		       encoding_begins_with_curly_quote(bytes_text(c->node_id))) &&
		   !check_typed_text(c->node_id, false, &reason) && !has_stored_id(c, c->node_id)) {
		e = conf_refuse(c, why, "node", "id", "%s", buf_text(&reason));
	}
	respell_own_entry(c);
	buf_free(&reason);
	return e;
}

/* --- all options --- */

static void note_word_for_off(const struct conf_option *o, const char *word, struct buf *note)
{
	bool host =
	    has_type(o, "listeners") || has_type(o, "addr") || has_type(o, "url") || has_type(o, "urls");

	if (host || has_type(o, "path"))
		buf_printf(note, "\"%s\" is treated as a %s name, and does not disable anything", word,
		    host ? "host" : "file");
}

/* *note gets the cause of a refusal, or a warning. The id is judged later, when the data directory is known. */
static bool clean_value(struct conf *c, const struct conf_option *o, const struct conf_input *in,
    struct buf *to, struct buf *note)
{
	if (conf_input_has_items(o) || is_text_list(o))
		return clean_any_list(o, in, to, note);
	if (has_type(o, "path") || conf_file_of(c, o) != NULL)
		return clean_path(o, in, to, note);
	buf_append_text(to, in->value);
	if (in->quoted || is_node_option(o, "id") || !encoding_begins_with_curly_quote(bytes_text(in->value)))
		return true;
	buf_append_text(note, "the value " ENCODING_CURLY);
	return false;
}

enum err conf_input_set(
    struct conf *c, const struct conf_option *o, const struct conf_input *in, struct buf *why)
{
	struct buf value = { 0 }, note = { 0 };
	enum err e = ERR_OK;

	if (!clean_value(c, o, in, &value, &note))
		e = ERR_BAD_REQUEST;
	if (e == ERR_OK)
		e = conf_set(c, o->section, o->name, buf_text(&value), why);
	if (note.size == 0 && !in->quoted && conf_means_off(in->value))
		note_word_for_off(o, in->value, &note);
	if (note.size > 0 && why->size == 0)
		buf_printf(why, "[%s] %s: %s", o->section, o->name, buf_text(&note));
	if (e == ERR_OK && is_node_option(o, "id")) {
		set_conf_field(&c->literal_id, in->literal);
		set_conf_field(&c->former_id, in->former);
	}
	if (e == ERR_OK && is_node_option(o, "data"))
		set_conf_field(&c->former_data, in->former);
	buf_free(&value);
	buf_free(&note);
	return e;
}
