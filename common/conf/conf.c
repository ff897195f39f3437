#define _GNU_SOURCE /* vasprintf */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/conf/conf_type.h"
#include "common/conf/etcd_mode.h"
#include "common/net/addr.h"
#include "common/report/etcd_words.h"
#include "common/text/ini_file.h"
#include "common/wire.h"

static const struct row {
	struct conf_option option;
	const struct conf_type *type;
	size_t offset;
} rows[] = {
#define OPT(section, name, type, preset, min, max, effect, rank, doc)                                        \
	{ { #section, #name, #type, preset, min, max, CONF_##effect, CONF_RANK_##rank, doc },                \
		&conf_type_##type, offsetof(struct conf, section##_##name) },
#include "common/conf/option.def"
#undef OPT
};

#define ROW_COUNT CONF_OPTIONS

const struct conf_option *conf_option(size_t n)
{
	return n < ROW_COUNT ? &rows[n].option : NULL;
}

static void *option_field_of(struct conf *c, const struct row *r)
{
	return (char *)c + r->offset;
}

/* The row that contains an option returned by conf_option(). */
static const struct row *row_of(const struct conf_option *o)
{
	return (const struct row *)(const void *)((const char *)o - offsetof(struct row, option));
}

static void show_field(const struct conf *c, const struct row *r, struct buf *to)
{
	r->type->show((const char *)c + r->offset, to);
}

static const struct row *find_row(const char *section, const char *name)
{
	for (size_t i = 0; i < ROW_COUNT; i++)
		if (strcmp(rows[i].option.section, section) == 0 && strcmp(rows[i].option.name, name) == 0)
			return &rows[i];
	return NULL;
}

const struct conf_option *conf_find(const char *section, const char *name, const struct conf_type **type)
{
	const struct row *r = find_row(section, name);

	if (r == NULL)
		return NULL;
	*type = r->type;
	return &r->option;
}

static void drop_origin(struct conf *c, const struct row *r)
{
	free(c->origins[r - rows]);
	c->origins[r - rows] = NULL;
}

static void reset(struct conf *c, const struct row *r)
{
	const struct conf_option *o = &r->option;
	struct buf why = { 0 };

	if (r->type->read(option_field_of(c, r), o->preset, o, &why) != ERR_OK)
		fatalx(70, "the default of [%s] %s: %s", o->section, o->name, buf_text(&why));
	drop_origin(c, r);
}

struct conf *conf_new(void)
{
	struct conf *c = xcalloc(1, sizeof(*c));

	for (size_t i = 0; i < ROW_COUNT; i++)
		reset(c, &rows[i]);
	return c;
}

void conf_reset(struct conf *c, const char *section, const char *name)
{
	const struct row *r = find_row(section, name);

	if (r != NULL)
		reset(c, r);
}

void conf_set_origin(struct conf *c, const struct conf_option *o, const char *origin)
{
	const struct row *r = row_of(o);

	drop_origin(c, r);
	c->origins[r - rows] = xstrdup(origin);
}

const char *conf_origin(const struct conf *c, const struct conf_option *o)
{
	return c->origins[row_of(o) - rows];
}

void conf_put_origin(const struct conf *c, const struct conf_option *o, struct buf *to)
{
	const char *origin = conf_origin(c, o);

	if (origin != NULL)
		buf_printf(to, "%s: ", origin);
}

enum err conf_refuse(
    const struct conf *c, struct buf *why, const char *section, const char *name, const char *format, ...)
{
	const struct conf_type *type;
	const char *origin = conf_origin(c, conf_find(section, name, &type));
	va_list ap;

	/* A flag is translated too, but the name of a file is not. */
	if (origin != NULL && origin[0] == '-')
		buf_append_text(why, etcd_words_printf("-%s: [%s] %s: ", origin + 1, section, name).text);
	else if (origin != NULL)
		buf_append_text(why, etcd_words_printf("%s: [%s] %s: ", origin, section, name).text);
	else
		buf_append_text(why, etcd_words_printf("[%s] %s: ", section, name).text);
	va_start(ap, format);
	buf_append_text(why, etcd_words_vprintf(format, ap).text);
	va_end(ap);
	return ERR_BAD_REQUEST;
}

struct conf_file *conf_file_of(const struct conf *c, const struct conf_option *o)
{
	const struct row *r = row_of(o);

	if (r->type != &conf_type_file && r->type != &conf_type_key)
		return NULL;
	return (struct conf_file *)((uintptr_t)c + r->offset);
}

void conf_put_value(const struct conf *c, const struct conf_option *o, struct buf *to)
{
	show_field(c, row_of(o), to);
}

void conf_free(struct conf *c)
{
	if (c == NULL)
		return;
	for (size_t i = 0; i < ROW_COUNT; i++) {
		if (rows[i].type->release != NULL)
			rows[i].type->release(option_field_of(c, &rows[i]));
		free(c->origins[i]);
	}
	free(c->literal_id);
	free(c->former_id);
	free(c->former_data);
	free(c->listener_url);
	buf_free(&c->files_read);
	free(c);
}

unsigned conf_distance(const char *a, const char *b)
{
	unsigned lines[3][128]; /* of the last three letters of a */
	size_t size = strnlen(b, countof(lines[0]) - 1), i;

	for (unsigned j = 0; j <= size; j++)
		lines[0][j] = j;
	for (i = 1; a[i - 1] != '\0'; i++) {
		const unsigned *above = lines[(i + 2) % 3], *two_above = lines[(i + 1) % 3];
		unsigned *line = lines[i % 3];

		line[0] = (unsigned)i;
		for (size_t j = 1; j <= size; j++) {
			line[j] = MIN(above[j - 1] + (a[i - 1] != b[j - 1]), MIN(above[j], line[j - 1]) + 1);
			if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1])
				line[j] = MIN(line[j], two_above[j - 2] + 1);
		}
	}
	return lines[(i - 1) % 3][size];
}

void conf_put_nearest(const char *section, const char *name, struct buf *to)
{
	const struct conf_option *nearest = NULL;
	unsigned least = UINT32_MAX;

	for (size_t i = 0; i < ROW_COUNT; i++) {
		const struct conf_option *o = &rows[i].option;
		/* The name counts double: the right name in the wrong section is a better guess than the reverse. */
		unsigned d = conf_distance(o->section, section) + 2 * conf_distance(o->name, name);

		if (d < least) {
			least = d;
			nearest = o;
		}
	}
	buf_printf(to, "[%s] %s", nearest->section, nearest->name);
}

/* For types that repeat: appends the new value to the old ones, after a comma. The caller frees it. */
static char *joined_value(const struct conf *c, const struct row *r, const char *value)
{
	struct buf old = { 0 };
	char *joined;

	show_field(c, r, &old);
	joined = xasprintf("%s%s%s", buf_text(&old), r->type->repeats && old.size > 0 ? ", " : "", value);
	buf_free(&old);
	return joined;
}

enum err conf_set(struct conf *c, const char *section, const char *name, const char *value, struct buf *why)
{
	const struct row *r = find_row(section, name);
	struct buf reason = { 0 };
	char *joined = NULL;
	enum err e;

	if (r == NULL) {
		buf_printf(why, "there is no option [%s] %s; the nearest is ", section, name);
		conf_put_nearest(section, name, why);
		return ERR_BAD_REQUEST;
	}
	if (r->type->repeats)
		value = joined = joined_value(c, r, value);
	e = r->type->read(option_field_of(c, r), value, &r->option, &reason);
	if (reason.size > 0)
		buf_printf(why, "[%s] %s: %s", section, name, buf_text(&reason));
	if (e == ERR_OK)
		drop_origin(c, r);
	buf_free(&reason);
	free(joined);
	return e;
}

/* Without quotation marks, conf_input.c would drop its brackets or split it at its blanks. */
static bool reads_as_other_list(const struct conf_option *o, const char *value)
{
	const bool has_brackets = strspn(value, "[{(") > 0 && strchr("]})", value[strlen(value) - 1]) != NULL;

	if (strcmp(o->name, "first_admin") != 0)
		return has_brackets && strchr(value, ':') == NULL;
	for (const char *at = value; *at != '\0'; at++)
		if (*at != ',' && (at[1] == ' ' || at[1] == '\t') && strpbrk(value, ":.") != NULL)
			return true;
	return has_brackets;
}

void conf_print(const struct conf *c, struct buf *to)
{
	const char *section = "";
	struct buf value = { 0 };

	for (size_t i = 0; i < ROW_COUNT; i++) {
		const struct conf_option *o = &rows[i].option;

		if (strcmp(o->section, section) != 0)
			buf_printf(to, "%s[%s]\n", i == 0 ? "" : "\n", o->section);
		section = o->section;
		buf_printf(to, "# %s\n%s = ", o->doc, o->name);
		buf_clear(&value);
		show_field(c, &rows[i], &value);
		(reads_as_other_list(o, buf_text(&value)) ? ini_file_put_quoted : ini_file_put_value)(
		    to, buf_text(&value));
		buf_append_text(to, "\n");
	}
	buf_free(&value);
}

void conf_encode(const struct conf *c, const char *files_of, struct buf *to)
{
	struct buf text = { 0 };

	for (size_t i = 0; i < ROW_COUNT; i++) {
		const struct conf_file *file = conf_file_of(c, &rows[i].option);
		bool wanted = files_of == NULL ||
			      (files_of[0] == '!' ? strcmp(files_of + 1, rows[i].option.section) != 0
						  : strcmp(files_of, rows[i].option.section) == 0);

		buf_clear(&text);
		show_field(c, &rows[i], &text);
		wire_put_bytes(to, buf_bytes(&text));
		if (file == NULL)
			continue;
		wire_put_bytes(to, wanted ? buf_bytes(&file->content) : (struct bytes){ 0 });
		wire_put_u32(to, file->writer);
		wire_put_bytes(to, buf_bytes(&file->problem));
	}
	wire_put_u64(to, c->volume.bytes);
	wire_put_u64(to, c->volume.largest_bytes);
	wire_put_bytes(to, bytes_text(c->listener_url != NULL ? c->listener_url : ""));
	buf_free(&text);
}

enum err conf_decode(struct bytes from, struct conf **out)
{
	struct reader r = reader_of(from);
	struct conf *c = conf_new();
	struct buf why = { 0 };
	struct bytes listener_url;
	enum err e = ERR_OK;

	*out = NULL;
	for (size_t i = 0; i < ROW_COUNT && e == ERR_OK; i++) {
		struct conf_file *file = conf_file_of(c, &rows[i].option);
		char *text = bytes_dup_text(wire_get_bytes(&r));

		e = rows[i].type->read(option_field_of(c, &rows[i]), text, &rows[i].option, &why);
		free(text);
		if (file == NULL)
			continue;
		buf_append(&file->content, wire_get_bytes(&r));
		file->writer = wire_get_u32(&r);
		buf_append(&file->problem, wire_get_bytes(&r));
	}
	c->volume.bytes = wire_get_u64(&r);
	c->volume.largest_bytes = wire_get_u64(&r);
	if ((listener_url = wire_get_bytes(&r)).size > 0)
		c->listener_url = bytes_dup_text(listener_url);
	buf_free(&why);
	if (e != ERR_OK || !reader_done(&r)) {
		conf_free(c);
		return ERR_MALFORMED;
	}
	*out = c;
	return ERR_OK;
}

static bool fields_equal(const struct conf *a, const struct conf *b, const struct row *r)
{
	struct buf left = { 0 }, right = { 0 };
	const struct conf_file *x = conf_file_of(a, &r->option), *y = conf_file_of(b, &r->option);
	bool equal;

	if (x != NULL && !bytes_equal(buf_bytes(&x->content), buf_bytes(&y->content)))
		return false;
	show_field(a, r, &left);
	show_field(b, r, &right);
	equal = bytes_equal(buf_bytes(&left), buf_bytes(&right));
	buf_free(&left);
	buf_free(&right);
	return equal;
}

const struct conf_option *conf_difference(const struct conf *a, const struct conf *b, size_t *n)
{
	while (*n < ROW_COUNT) {
		const struct row *r = &rows[(*n)++];

		if (!fields_equal(a, b, r))
			return &r->option;
	}
	return NULL;
}

bool conf_equal(const struct conf *a, const struct conf *b)
{
	size_t n = 0;

	return conf_difference(a, b, &n) == NULL;
}

char *conf_data_path(const struct conf *c, const char *id)
{
	const char *given = getenv("STATE_DIRECTORY");

	if (c->node_data[0] != '\0')
		return xstrdup(c->node_data);
	/* systemd may pass several directories, separated by colons. */
	if (given != NULL && given[0] != '\0')
		return bytes_dup_text(bytes_of(given, strcspn(given, ":")));
	return xasprintf("./holdfast-%s", id);
}

char *conf_socket_path(const struct conf *c, unsigned number)
{
	return xasprintf("%s/http-%u.sock", c->node_run, number);
}

char *conf_backup_socket_path(const struct conf *c)
{
	return xasprintf("%s/backup.sock", c->node_run);
}

struct conf *conf_copy(const struct conf *c)
{
	struct buf message = { 0 };
	struct conf *copy;
	enum err e;

	conf_encode(c, NULL, &message);
	e = conf_decode(buf_bytes(&message), &copy);
	assert(e == ERR_OK);
	buf_wipe(&message);
	buf_free(&message);
	return copy;
}

bool conf_has_peer_tls(const struct conf *c)
{
	return c->peer_secret_file.path[0] != '\0' || c->peer_tls_certificate.path[0] != '\0';
}

bool conf_follows_peer_schemes(const struct conf *c)
{
	const bool has_plain_listener =
	    c->etcd_plain_peer_listen ||
	    endpoint_count(c->etcd_more_peer_listen, false) > endpoint_count(c->etcd_more_peer_listen, true);

	return c->peer_tls_by_address && c->peer_protect == PROTECT_AUTO &&
	       (etcd_mode_has(c, ETCD_MODE_PLAIN_PEER_URLS) || has_plain_listener);
}

bool conf_is_peer_listen_plain(const struct conf *c)
{
	return c->etcd_plain_peer_listen && c->peer_protect != PROTECT_REQUIRE;
}
