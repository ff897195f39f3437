#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/addr.h"
#include "common/conf_type.h"

/* Takes a whole number from the start of *text, and moves *text behind it. */
static bool take_number(const char **text, uint64_t *out)
{
	const char *at = *text;
	uint64_t v = 0;

	if (*at < '0' || *at > '9')
		return false;
	for (; *at >= '0' && *at <= '9'; at++)
		if (__builtin_mul_overflow(v, 10, &v) || __builtin_add_overflow(v, *at - '0', &v))
			return false;
	*text = at;
	*out = v;
	return true;
}

#define NEVER "never"

struct unit {
	const char *name;
	uint64_t factor;
};

/* Largest first: a value is shown in the first unit that divides it evenly. */
static const struct unit span_units[] = {
	{ "h", 3600u * UINT64_C(1000000000) },
	{ "m", 60u * UINT64_C(1000000000) },
	{ "s", 1000000000 },
	{ "ms", 1000000 },
	{ "us", 1000 },
	{ "ns", 1 },
	{ NULL, 0 },
};

static const struct unit byte_units[] = {
	{ "TiB", UINT64_C(1) << 40 },
	{ "GiB", 1u << 30 },
	{ "MiB", 1u << 20 },
	{ "KiB", 1u << 10 },
	{ "", 1 },
	{ NULL, 0 },
};

static const struct unit no_units[] = {
	{ "", 1 },
	{ NULL, 0 },
};

static bool take_quantity(const char *text, const struct unit *units, uint64_t *out)
{
	uint64_t v;

	if (!take_number(&text, &v))
		return false;
	for (const struct unit *u = units; u->name != NULL; u++)
		if (strcmp(text, u->name) == 0)
			return !__builtin_mul_overflow(v, u->factor, out) && *out <= INT64_MAX;
	return false;
}

static void show_quantity(uint64_t v, const struct unit *units, struct buf *to)
{
	const struct unit *u = units;

	/* All units divide zero, so it is shown without one or in the smallest. */
	while (u->factor > 1 && (v == 0 || v % u->factor != 0))
		u++;
	buf_printf(to, "%" PRIu64 "%s", v / u->factor, u->name);
}

static enum err read_quantity(uint64_t *field, const char *text, const struct unit *units, const char *form,
    const struct conf_option *o, struct buf *why)
{
	uint64_t v, min, max;
	bool bounds = take_quantity(o->min, units, &min) && take_quantity(o->max, units, &max);

	assert(bounds);
	if (!take_quantity(text, units, &v)) {
		buf_printf(why, "\"%s\" is not %s", text, form);
		return ERR_BAD_REQUEST;
	}
	if (v < min || v > max) {
		buf_printf(why, "%s is not between %s and %s", text, o->min, o->max);
		return ERR_BAD_REQUEST;
	}
	*field = v;
	return ERR_OK;
}

static enum err read_number(void *field, const char *text, const struct conf_option *o, struct buf *why)
{
	return read_quantity(field, text, no_units, "a whole number", o, why);
}

static void show_number(const void *field, struct buf *to)
{
	show_quantity(*(const conf_number *)field, no_units, to);
}

const struct conf_type conf_type_number = { read_number, show_number, NULL, false };

static enum err read_bytes(void *field, const char *text, const struct conf_option *o, struct buf *why)
{
	return read_quantity(
	    field, text, byte_units, "a number of bytes like 4096, 64KiB, 2MiB, 1GiB", o, why);
}

static void show_bytes(const void *field, struct buf *to)
{
	show_quantity(*(const conf_bytes *)field, byte_units, to);
}

const struct conf_type conf_type_bytes = { read_bytes, show_bytes, NULL, false };

/* Larger values are reduced instead of refused: earlier versions accepted them, and an upgraded node must start with
 * its old file. */
static enum err read_size(void *field, const char *text, const struct conf_option *o, struct buf *why)
{
	uint64_t wanted, most;

	if (take_quantity(text, byte_units, &wanted) && take_quantity(o->max, byte_units, &most) &&
	    wanted > most) {
		buf_printf(why, "%s is too large; %s is used instead", text, o->max);
		text = o->max;
	}
	return read_bytes(field, text, o, why);
}

const struct conf_type conf_type_size = { read_size, show_bytes, NULL, false };

static enum err read_span(void *field, const char *text, const struct conf_option *o, struct buf *why)
{
	uint64_t ns;
	enum err e =
	    read_quantity(&ns, text, span_units, "a time with its unit like 500ms, 10s, 2m, 1h", o, why);

	if (e == ERR_OK)
		*(conf_span *)field = (struct span){ (int64_t)ns };
	return e;
}

static void show_span(const void *field, struct buf *to)
{
	show_quantity((uint64_t)((const conf_span *)field)->ns, span_units, to);
}

const struct conf_type conf_type_span = { read_span, show_span, NULL, false };

static enum err read_silence(void *field, const char *text, const struct conf_option *o, struct buf *why)
{
	if (strcasecmp(text, NEVER) != 0)
		return read_span(field, text, o, why);
	*(conf_silence *)field = span_ms(0);
	return ERR_OK;
}

static void show_silence(const void *field, struct buf *to)
{
	if (((const conf_silence *)field)->ns == 0)
		buf_append_text(to, NEVER);
	else
		show_span(field, to);
}

const struct conf_type conf_type_silence = { read_silence, show_silence, NULL, false };

/* Refuses what a configuration file can't represent: blanks at the ends are trimmed there, and a semicolon after a
 * blank begins a comment. */
static enum err check_line(const char *text, struct buf *why)
{
	size_t size = strlen(text);

	for (size_t i = 0; i < size; i++)
		if ((unsigned char)text[i] < 0x20 || text[i] == 0x7f || text[i] == ';') {
			buf_append_text(why, "it must not contain semicolons or control characters");
			return ERR_BAD_REQUEST;
		}
	if (size > 0 && (text[0] == ' ' || text[size - 1] == ' ')) {
		buf_append_text(why, "it must not begin or end with a blank");
		return ERR_BAD_REQUEST;
	}
	return ERR_OK;
}

static void replace_text(void *field, char *text)
{
	free(*(char **)field);
	*(char **)field = text;
}

static enum err read_text(void *field, const char *text, const struct conf_option *o, struct buf *why)
{
	size_t size = strlen(text);
	enum err e = check_line(text, why);

	if (e == ERR_OK && (size < strtoul(o->min, NULL, 10) || size > strtoul(o->max, NULL, 10))) {
		buf_printf(why, "it must have %s to %s bytes, not %zu", o->min, o->max, size);
		e = ERR_BAD_REQUEST;
	}
	if (e == ERR_OK)
		replace_text(field, xstrdup(text));
	return e;
}

static void show_text(const void *field, struct buf *to)
{
	buf_append_text(to, *(char *const *)field);
}

static void release_text(void *field)
{
	replace_text(field, NULL);
}

const struct conf_type conf_type_text = { read_text, show_text, release_text, false };

static void release_file(void *field)
{
	struct conf_file *f = field;

	release_text(&f->path);
	buf_free(&f->content);
}

_Static_assert(offsetof(struct conf_file, path) == 0, "the path is read and shown like a text");
const struct conf_type conf_type_file = { read_text, show_text, release_file, false };
const struct conf_type conf_type_key = { read_text, show_text, release_file, false };

static enum err read_addr(void *field, const char *text, const struct conf_option *o, struct buf *why)
{
	bool may_be_empty = strcmp(o->min, "0") == 0;
	struct addr a;

	if (!(text[0] == '\0' && may_be_empty) &&
	    (check_line(text, why) != ERR_OK || !addr_parse(bytes_text(text), &a))) {
		buf_clear(why);
		buf_printf(why, "\"%s\" is not an address like 10.0.0.1:9000, [::1]:9000 or :9000", text);
		return ERR_BAD_REQUEST;
	}
	replace_text(field, xstrdup(text));
	return ERR_OK;
}

const struct conf_type conf_type_addr = { read_addr, show_text, release_text, false };

/* Reads a list of `least` to `most` endpoints that `fits` accepts. `form` describes such a list. */
static enum err read_endpoints(void *field, const char *text, size_t least, size_t most,
    bool (*fits)(const struct endpoint *e), const char *form, struct buf *why)
{
	struct bytes list = bytes_text(text), one;
	struct buf canonical = { 0 };
	struct endpoint e;
	size_t count = 0;
	bool good = true;

	while (good && addr_next(&list, &one)) {
		good = endpoint_parse(one, &e) && fits(&e);
		buf_printf(&canonical, "%s%.*s", count++ > 0 ? ", " : "", (int)one.size, one.data);
	}
	good = good && count >= least && count <= most;
	if (good)
		replace_text(field, xstrdup(buf_text(&canonical)));
	else
		buf_printf(why, "\"%s\" is not %s", text, form);
	buf_free(&canonical);
	return good ? ERR_OK : ERR_BAD_REQUEST;
}

static bool has_port(const struct endpoint *e)
{
	return e->kind != ENDPOINT_UNIX;
}

static enum err read_url(void *field, const char *text, const struct conf_option *o, struct buf *why)
{
	(void)o;
	return read_endpoints(
	    field, text, 0, 1, has_port, "an address like host:8080 or https://host:8443", why);
}

const struct conf_type conf_type_url = { read_url, show_text, release_text, false };

static bool has_host(const struct endpoint *e)
{
	return e->addr.host[0] != '\0';
}

static enum err read_urls(void *field, const char *text, const struct conf_option *o, struct buf *why)
{
	(void)o;
	return read_endpoints(
	    field, text, 0, SIZE_MAX, has_host, "a list like host1:8080, https://host2:8443", why);
}

const struct conf_type conf_type_urls = { read_urls, show_text, release_text, true };

/* An origin with a path or a wildcard would never match. */
static bool is_origin(struct bytes origin)
{
	const char *text = (const char *)origin.data; /* a part of a string */
	size_t scheme = strncmp(text, "http://", 7) == 0 ? 7 : strncmp(text, "https://", 8) == 0 ? 8 : 0;

	return scheme > 0 && origin.size > scheme && scheme + strcspn(text + scheme, "/*?#@ ") >= origin.size;
}

static enum err read_origins(void *field, const char *text, const struct conf_option *o, struct buf *why)
{
	for (struct bytes list = bytes_text(text), one; addr_next(&list, &one);)
		if (one.size == 0 || !is_origin(one)) {
			buf_append_text(
			    why, "it must be a list like https://app.example, http://localhost:3000");
			return ERR_BAD_REQUEST;
		}
	return read_text(field, text, o, why);
}

const struct conf_type conf_type_origins = { read_origins, show_text, release_text, true };

static bool can_listen(const struct endpoint *e)
{
	return has_port(e) || e->bare.size <= CONF_SOCKET_PATH_MAX;
}

static enum err read_listeners(void *field, const char *text, const struct conf_option *o, struct buf *why)
{
	(void)o;
	if (check_line(text, why) != ERR_OK)
		return ERR_BAD_REQUEST;
	return read_endpoints(field, text, 1, CONF_LISTENERS_MAX, can_listen,
	    "an address like 10.0.0.1:8080, [::1]:8080, tls://:8443 or unix:/PATH (up to 100 bytes), or a "
	    "list of up to 8",
	    why);
}

const struct conf_type conf_type_listeners = { read_listeners, show_text, release_text, false };

static bool is_id(struct bytes id)
{
	for (size_t i = 0; i < id.size; i++)
		if (id.data[i] <= ' ' || id.data[i] == 0x7f || memchr("=,;/", id.data[i], 4) != NULL)
			return false;
	return id.size > 0 && id.size <= 64;
}

static enum err read_members(void *field, const char *text, const struct conf_option *o, struct buf *why)
{
	struct bytes list = bytes_text(text), id, address;
	struct buf canonical = { 0 };
	enum err e = ERR_OK;
	struct addr a;

	(void)o;
	while (e == ERR_OK && addr_next_member(&list, &id, &address)) {
		if (!is_id(id) || !addr_parse(address, &a) || a.host[0] == '\0') {
			buf_printf(why, "\"%s\" is not a list like n1=host1:9000, n2=host2:9000", text);
			e = ERR_BAD_REQUEST;
		}
		buf_printf(&canonical, "%s%.*s=%.*s", canonical.size > 0 ? ", " : "", (int)id.size, id.data,
		    (int)address.size, address.data);
	}
	if (e == ERR_OK)
		replace_text(field, xstrdup(buf_text(&canonical)));
	buf_free(&canonical);
	return e;
}

const struct conf_type conf_type_members = { read_members, show_text, release_text, true };

static enum err read_cpus(void *field, const char *text, const struct conf_option *o, struct buf *why)
{
	for (struct bytes list = bytes_text(text), one; addr_next(&list, &one);)
		if (one.size == 0 || one.size > 3 ||
		    strspn((const char *)one.data, "0123456789") != one.size) {
			buf_append_text(why, "it must be a list of numbers from 0 to 999, like 2, 3, 4");
			return ERR_BAD_REQUEST;
		}
	return read_text(field, text, o, why);
}

const struct conf_type conf_type_cpus = { read_cpus, show_text, release_text, false };
