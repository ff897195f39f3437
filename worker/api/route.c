#define _GNU_SOURCE /* strchrnul */
#include <stdio.h>
#include <string.h>

#include "worker/api/dialect.h"

/* A stream's call holds all of such a body. It is as much as the window of HTTP/2 lets in. */
#define STREAM_BODY_BYTES_MAX ((size_t)256 * 1024)

/* Returns true if the path matches the pattern, and sets *rest to the text that matched '*'. */
static bool fits(const char *pattern, struct bytes path, struct bytes *rest)
{
	const char *star = strchrnul(pattern, '*'), *behind = *star == '*' ? star + 1 : star;
	const size_t before = (size_t)(star - pattern), after = *behind != '\0' ? strlen(behind) : 0;

	if (*star == '*' ? path.size < before + after : path.size != before)
		return false;
	if (!bytes_begins(path, bytes_of(pattern, before)) || !bytes_ends(path, bytes_of(behind, after)))
		return false;
	*rest = bytes_between(path, before, path.size - after);
	return true;
}

static bool is_spoken(const struct route *r, unsigned spoken)
{
	return r->dialects == 0 || (r->dialects & spoken) != 0;
}

struct match route_find(
    const struct dialect *const *dialects, unsigned spoken, enum method method, struct bytes path)
{
	struct match m = { .dialect = dialects[0] };

	for (; *dialects != NULL; dialects++) {
		enum method wanted = method == METHOD_HEAD && !(*dialects)->lacks_head ? METHOD_GET : method;

		for (const struct route *r = (*dialects)->routes; r->pattern != NULL; r++) {
			bool meant = r->method == wanted || r->method == METHOD_ANY;

			if (!fits(r->pattern, path, &m.rest))
				continue;
			if (!is_spoken(r, spoken)) {
				m.silent |= meant ? r->dialects : 0;
				m.writes = m.writes || (meant && (r->flags & ROUTE_WRITE) != 0);
				continue;
			}
			m.dialect = *dialects;
			m.methods |= 1u << r->method;
			if (meant) {
				m.route = r;
				return m;
			}
		}
	}
	return m;
}

const char *route_name(const struct dialect *d, const struct route *r)
{
	static char text[128];

	if (d->label == NULL)
		return r->pattern;
	snprintf(text, sizeof(text), "%s%s", d->label, r->pattern);
	return text;
}

const char *route_allow(unsigned methods)
{
	static char text[64];

	text[0] = '\0';
	if ((methods & 1u << METHOD_GET) != 0)
		methods |= 1u << METHOD_HEAD;
	for (unsigned m = METHOD_GET; m < METHOD_OTHER; m++) {
		if ((methods & 1u << m) == 0)
			continue;
		if (text[0] != '\0')
			strcat(text, ", ");
		strcat(text, method_name((enum method)m));
	}
	return text;
}

size_t route_body_max(const struct match *m, const struct limits *limits, const char **option)
{
	bool value = m->route != NULL && (m->route->flags & ROUTE_VALUE) != 0;

	if (m->dialect->body_bytes_max != NULL) {
		*option = m->dialect->name;
		return (m->route->flags & ROUTE_STREAM) != 0 ? STREAM_BODY_BYTES_MAX
							     : m->dialect->body_bytes_max(limits);
	}
	value = value && limits->value_bytes < limits->body_bytes;
	*option = value ? "[limits] value" : "[http] body_max";
	return value ? limits->value_bytes : limits->body_bytes;
}

bool match_is_write(const struct match *m, enum method method)
{
	if (m->route != NULL)
		return (m->route->flags & ROUTE_WRITE) != 0;
	return m->writes || (method != METHOD_GET && method != METHOD_HEAD);
}
