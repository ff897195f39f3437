#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/net/addr_input.h"
#include "common/conf/conf_type.h"
#include "common/text/quantity.h"
#include "common/text/unicode.h"

#define NEVER "never"
#define URLS_BYTES_MAX 32768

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

static void show_quantity(uint64_t v, const struct unit *units, struct buf *to)
{
	const struct unit *u = units;

	/* All units divide zero, so it is shown without one or in the smallest. */
	while (u->factor > 1 && (v == 0 || v % u->factor != 0))
		u++;
	buf_printf(to, "%" PRIu64 "%s", v / u->factor, u->name);
}

bool conf_means_off(const char *text)
{
	static const char *const words[] = { "off", "no", "none", NEVER, "false", "disable", "disabled",
		"unlimited" };

	for (size_t i = 0; i < countof(words); i++)
		if (strcasecmp(text, words[i]) == 0)
			return true;
	return false;
}

static enum err read_quantity(uint64_t *field, const char *text, bool (*parse)(struct bytes, uint64_t *),
    const char *form, const struct conf_option *o, struct buf *why)
{
	uint64_t v, min, max;
	bool bounds = parse(bytes_text(o->min), &min) && parse(bytes_text(o->max), &max);

	assert(bounds);
	if (!parse(bytes_text(text), &v)) {
		buf_printf(why, "\"%s\" is not %s", text, form);
		if (conf_means_off(text) && min == 0)
			buf_printf(why, "; you may mean %s, which holdfast.conf(5) explains", o->min);
		else if (conf_means_off(text) && strcmp(o->type, "silence") == 0)
			buf_append_text(why, "; you may mean " NEVER);
		return ERR_BAD_REQUEST;
	}
	if (v < min || v > max) {
		buf_printf(why, "%s is not between %s and %s", text, o->min, o->max);
		/* 1MB looks as if it reached 1MiB. */
		if (parse == quantity_parse_bytes && v < min && v > 0 && v % 1000 == 0)
			buf_printf(why, "; it is %" PRIu64 " bytes, and %s is %" PRIu64, v, o->min, min);
		return ERR_BAD_REQUEST;
	}
	*field = v;
	return ERR_OK;
}

static enum err read_number(void *field, const char *text, const struct conf_option *o, struct buf *why)
{
	return read_quantity(field, text, quantity_parse_count, "a whole number", o, why);
}

static void show_number(const void *field, struct buf *to)
{
	show_quantity(*(const conf_number *)field, no_units, to);
}

const struct conf_type conf_type_number = { read_number, show_number, NULL, false };

static enum err read_bytes(void *field, const char *text, const struct conf_option *o, struct buf *why)
{
	return read_quantity(
	    field, text, quantity_parse_bytes, "a number of bytes like 4096, 64KiB, 1.5MiB, 1GB", o, why);
}

static void show_bytes(const void *field, struct buf *to)
{
	show_quantity(*(const conf_bytes *)field, byte_units, to);
}

const struct conf_type conf_type_bytes = { read_bytes, show_bytes, NULL, false };

static enum err read_span(void *field, const char *text, const struct conf_option *o, struct buf *why)
{
	uint64_t ns;
	enum err e = read_quantity(
	    &ns, text, quantity_parse_ns, "a duration with a unit, like 500ms, 1.5s, 2m, 1h30m, 1d", o, why);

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

static enum err check_line(const char *text, struct buf *why)
{
	size_t size = strlen(text);

	for (size_t i = 0; i < size; i++)
		if ((unsigned char)text[i] < 0x20 || text[i] == 0x7f) {
			buf_append_text(why, "it must not contain control characters");
			return ERR_BAD_REQUEST;
		}
	if (size > 0 && (text[0] == ' ' || text[size - 1] == ' ')) {
		buf_append_text(why, "it must not begin or end with a space");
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
const struct conf_type conf_type_path = { read_text, show_text, release_text, false };

static enum err read_names(void *field, const char *text, const struct conf_option *o, struct buf *why)
{
	/* [backup] recipients has a stricter check of its own, whose message never shows a secret key. */
	if (strcmp(o->section, "backup") == 0 || strpbrk(text, "\"'[]()=/") == NULL)
		return read_text(field, text, o, why);
	buf_printf(why, "%s is not a list like n4, 10.0.0.4, *.db.example.com", text);
	return ERR_BAD_REQUEST;
}

const struct conf_type conf_type_names = { read_names, show_text, release_text, false };

static void release_file(void *field)
{
	struct conf_file *f = field;

	release_text(&f->path);
	buf_free(&f->content);
	buf_free(&f->problem);
}

_Static_assert(offsetof(struct conf_file, path) == 0, "the path is read and shown like a text");
const struct conf_type conf_type_file = { read_text, show_text, release_file, false };
const struct conf_type conf_type_key = { read_text, show_text, release_file, false };

/* An advertised host stays without a port, until conf_complete() gives it that of the listener. */
static void drop_default_port(char *address, const char *typed)
{
	struct endpoint e;

	if (!endpoint_parse(unicode_trim(bytes_text(typed)), &e) && strchr(typed, '/') == NULL &&
	    strrchr(address, ':') != NULL)
		*strrchr(address, ':') = '\0';
}

static enum err read_addr(void *field, const char *text, const struct conf_option *o, struct buf *why)
{
	bool advertised = strcmp(o->min, "0") == 0;
	char *strict = text[0] == '\0' && advertised ? xstrdup("") : addr_input_peer(bytes_text(text));

	if (strict == NULL) {
		buf_printf(why, "\"%s\" is not an address like 10.0.0.1:9000, [::1]:9000 or :9000", text);
		return ERR_BAD_REQUEST;
	}
	if (advertised)
		drop_default_port(strict, text);
	replace_text(field, strict);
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
		char *strict = addr_input_http(one);

		if ((good = strict != NULL && endpoint_parse(bytes_text(strict), &e) && fits(&e)))
			buf_printf(&canonical, "%s%s", count++ > 0 ? ", " : "", strict);
		free(strict);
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
	enum err e = read_endpoints(
	    field, text, 0, 1, has_port, "an address like host:8080 or https://host:8443", why);

	(void)o;
	if (e == ERR_OK && strchr(text, ',') == NULL)
		drop_default_port(*(char **)field, text);
	return e;
}

const struct conf_type conf_type_url = { read_url, show_text, release_text, false };

static bool has_host(const struct endpoint *e)
{
	return e->addr.host[0] != '\0';
}

static enum err read_urls(void *field, const char *text, const struct conf_option *o, struct buf *why)
{
	(void)o;
	if (strlen(text) > URLS_BYTES_MAX) {
		buf_printf(why, "the list is longer than %d bytes", URLS_BYTES_MAX);
		return ERR_BAD_REQUEST;
	}
	return read_endpoints(
	    field, text, 0, SIZE_MAX, has_host, "a list like host1:8080, https://host2:8443", why);
}

const struct conf_type conf_type_urls = { read_urls, show_text, release_text, true };

/* Appends an origin as browsers spell it: without a slash or a default port. One with a path or a wildcard would never
 * match. */
static bool put_origin(struct bytes origin, struct buf *to)
{
	const char *text = (const char *)origin.data; /* a part of a string */
	size_t scheme = strncasecmp(text, "http://", 7) == 0    ? 7
			: strncasecmp(text, "https://", 8) == 0 ? 8
								: 0;
	const struct bytes port = bytes_text(scheme == 7 ? ":80" : ":443");
	struct bytes host = bytes_of(text + scheme, origin.size - scheme);

	if (scheme == 0)
		return false;
	if (host.size > 0 && host.data[host.size - 1] == '/')
		host.size--;
	if (host.size > port.size && bytes_ends(host, port))
		host.size -= port.size;
	buf_printf(to, "%s%s://%.*s", to->size > 0 ? ", " : "", scheme == 7 ? "http" : "https",
	    (int)host.size, host.data);
	for (size_t i = 0; i < host.size; i++)
		if (host.data[i] >= 0x80 || strchr("/*?#@ \"'", host.data[i]) != NULL)
			return false;
	return host.size > 0;
}

static enum err read_origins(void *field, const char *text, const struct conf_option *o, struct buf *why)
{
	struct buf canonical = { 0 };
	bool good = true;
	enum err e;

	for (struct bytes list = bytes_text(text), one; good && addr_next(&list, &one);)
		good = one.size > 0 && put_origin(one, &canonical);
	if (!good)
		buf_append_text(
		    why, "it must be a list like https://app.example, http://localhost:3000, in ASCII");
	e = good ? read_text(field, buf_text(&canonical), o, why) : ERR_BAD_REQUEST;
	buf_free(&canonical);
	return e;
}

const struct conf_type conf_type_origins = { read_origins, show_text, release_text, true };

static bool can_listen(const struct endpoint *e)
{
	return has_port(e) || e->bare.size <= CONF_SOCKET_PATH_MAX;
}

#define OR_LIST ", or a list of up to 8"
#define OR_SOCKET_OR_LIST " or unix:/PATH (up to 100 bytes)" OR_LIST

/* The examples of [http] would clash with its own port, and peers cannot use a Unix socket. */
static const char *describe_listener_form(const struct conf_option *o)
{
	if (strcmp(o->section, "consul") == 0)
		return "an address like 10.0.0.1:8500, [::1]:8500, tls://:8501" OR_SOCKET_OR_LIST;
	if (strcmp(o->section, "metrics") == 0)
		return "an address like 10.0.0.1:2381, [::1]:2381, tls://:2381" OR_SOCKET_OR_LIST;
	if (strcmp(o->section, "etcd") == 0)
		return "an address like 10.0.0.1:2380, [::1]:2380 or tls://:2380" OR_LIST;
	return "an address like 10.0.0.1:8080, [::1]:8080, tls://:8443" OR_SOCKET_OR_LIST;
}

static enum err read_listeners(void *field, const char *text, const struct conf_option *o, struct buf *why)
{
	if (check_line(text, why) != ERR_OK)
		return ERR_BAD_REQUEST;
	return read_endpoints(field, text, strcmp(o->min, "0") == 0 ? 0 : 1, CONF_LISTENERS_MAX, can_listen,
	    describe_listener_form(o), why);
}

const struct conf_type conf_type_listeners = { read_listeners, show_text, release_text, false };

static bool is_id(struct bytes id)
{
	for (size_t i = 0; i < id.size; i++)
		if (id.data[i] <= ' ' || id.data[i] == 0x7f || memchr("=,;/", id.data[i], 4) != NULL)
			return false;
	return id.size > 0 && id.size <= CONF_ID_BYTES_MAX;
}

static enum err read_members(void *field, const char *text, const struct conf_option *o, struct buf *why)
{
	struct bytes list = bytes_text(text), id, address;
	struct buf canonical = { 0 };
	enum err e = ERR_OK;

	(void)o;
	for (size_t count = 0; e == ERR_OK && addr_next_member(&list, &id, &address); count++) {
		char *strict = addr_input_peer(address);

		e = ERR_BAD_REQUEST;
		if (!is_id(id) || strict == NULL || strict[0] == ':') {
			buf_printf(why, "\"%s\" is not a list like n1=host1:9000, n2=host2:9000", text);
		} else if (count == CONF_MEMBERS_MAX) {
			buf_printf(why, "a cluster has at most %d members", CONF_MEMBERS_MAX);
		} else {
			buf_printf(
			    &canonical, "%s%.*s=%s", count > 0 ? ", " : "", (int)id.size, id.data, strict);
			e = ERR_OK;
		}
		free(strict);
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
