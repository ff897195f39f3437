#include "common/text/url.h"

#include <ctype.h>
#include <string.h>

static uint8_t lower(uint8_t c)
{
	return c >= 'A' && c <= 'Z' ? (uint8_t)(c + 'a' - 'A') : c;
}

static int hex_digit(uint8_t c)
{
	if (c >= '0' && c <= '9')
		return c - '0';
	c = lower(c);
	return c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

bool text_percent_decode(struct bytes text, bool query, struct buf *to)
{
	uint8_t *at = buf_reserve(to, text.size);

	if (!bytes_has(text, '%') && !(query && bytes_has(text, '+'))) {
		buf_append(to, text);
		return true;
	}
	for (size_t i = 0; i < text.size; i++) {
		int high, low;

		if (text.data[i] != '%') {
			*at++ = query && text.data[i] == '+' ? ' ' : text.data[i];
			continue;
		}
		if (text.size - i < 3 || (high = hex_digit(text.data[i + 1])) == -1 ||
		    (low = hex_digit(text.data[i + 2])) == -1)
			return false;
		*at++ = (uint8_t)(high * 16 + low);
		i += 2;
	}
	to->size = (size_t)(at - to->data);
	return true;
}

bool text_query_next(struct bytes *query, struct bytes *name, struct bytes *value)
{
	while (query->size > 0) {
		*value = bytes_cut(query, '&');
		if (value->size == 0)
			continue;
		*name = bytes_cut(value, '=');
		return true;
	}
	return false;
}

void percent_encode(struct buf *to, struct bytes b)
{
	for (size_t i = 0; i < b.size; i++)
		if ((b.data[i] < 0x80 && isalnum(b.data[i])) ||
		    (b.data[i] != 0 && strchr("-._~", b.data[i]) != NULL))
			buf_append(to, bytes_of(b.data + i, 1));
		else
			buf_printf(to, "%%%02X", b.data[i]);
}

struct bytes url_authority(struct bytes url)
{
	struct bytes rest = url;

	bytes_cut(&rest, ':');
	return bytes_before(bytes_skip(&rest, bytes_text("//")) ? rest : url, '/');
}

char *url_without_secrets(const char *url)
{
	const char *slashes = strstr(url, "://"), *end = url + strcspn(url, "?#");
	const char *authority = slashes != NULL && slashes < end ? slashes + strlen("://") : url,
		   *host = authority;

	for (const char *c = authority; c < end && *c != '/'; c++)
		if (*c == '@')
			host = c + 1;
	return xasprintf(
	    "%.*s%.*s%s", (int)(authority - url), url, (int)(end - host), host, *end == '?' ? "?..." : "");
}
