#include "launcher/urls.h"

#include <stdlib.h>
#include <string.h>

#include "common/report/log.h"

/* A listener may leave its host out, and one for clients may be a Unix socket. */
static bool parse_listed_url(enum flag_id id, struct bytes text, struct endpoint *out)
{
	const struct bytes unix_scheme = bytes_text("unix://");

	if (id == FLAG_INITIAL_ADVERTISE_PEER_URLS)
		return endpoint_parse_url(text, out);
	if (id == FLAG_LISTEN_PEER_URLS || !bytes_begins(text, unix_scheme))
		return endpoint_parse(text, out) && out->has_scheme && out->kind != ENDPOINT_UNIX;
	*out = (struct endpoint){ ENDPOINT_UNIX,
		.bare = bytes_of(text.data + unix_scheme.size, text.size - unix_scheme.size) };
	return out->bare.size > 0;
}

struct url_list urls_parse(const struct settings *s, enum flag_id id)
{
	struct url_list urls = { .count = 0 };
	struct listed_url url;

	for (struct bytes rest = bytes_text(settings_text(s, id)); addr_next(&rest, &url.text);) {
		if (!parse_listed_url(id, url.text, &url.endpoint) || urls.count == CONF_LISTENERS_MAX)
			fatalx(EXIT_FAILURE,
			    "--%s takes up to %d URLs such as http://HOST:PORT or https://HOST:PORT, without "
			    "a path: %.*s",
			    etcd_flags[id].name, CONF_LISTENERS_MAX, (int)url.text.size,
			    (const char *)url.text.data);
		urls.list[urls.count++] = url;
		urls.has_tls |= url.endpoint.kind == ENDPOINT_TLS;
	}
	return urls;
}

void urls_add_option(struct arguments *out, const char *option, const struct url_list *urls, const char *name)
{
	struct buf text = { 0 };

	for (size_t i = 0; i < urls->count; i++) {
		buf_append_text(&text, i > 0 ? "," : "");
		if (name != NULL)
			buf_printf(&text, "%s=", name);
		buf_append(&text, urls->list[i].text);
	}
	arguments_add(out, "--%s=%s", option, buf_text(&text));
	buf_free(&text);
}

/* Go takes localhost for 127.0.0.1, where getaddrinfo(3) may prefer ::1. */
void urls_put_address(struct buf *out, const struct endpoint *e)
{
	if (strcmp(e->addr.host, "localhost") == 0)
		buf_printf(out, "127.0.0.1:%s", e->addr.port);
	else
		buf_append(out, e->bare);
}

void urls_add_needed_file(const struct settings *s, enum flag_id id, const char *option,
    const char *needed_by, struct arguments *out)
{
	if (s->values[id] == NULL)
		fatalx(EXIT_FAILURE, "%s needs --%s", needed_by, etcd_flags[id].name);
	arguments_add(out, "--%s=%s", option, s->values[id]);
}
