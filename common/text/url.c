#include "common/text/url.h"

#include <ctype.h>
#include <string.h>

#include "common/text/hex.h"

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

static void put_url_byte(struct buf *to, uint8_t c, bool is_plain)
{
	if (is_plain)
		buf_append(to, bytes_of(&c, 1));
	else
		buf_printf(to, "%%%02X", c);
}

void percent_encode_except(struct buf *to, struct bytes b, const char *kept)
{
	for (size_t i = 0; i < b.size; i++) {
		const uint8_t c = b.data[i];

		put_url_byte(to, c,
		    (c < 0x80 && isalnum(c)) || bytes_has(bytes_text("-._~"), c) ||
			bytes_has(bytes_text(kept), c));
	}
}

void percent_encode(struct buf *to, struct bytes b)
{
	percent_encode_except(to, b, "");
}

void percent_escape(struct buf *to, struct bytes b, const char *marks)
{
	for (size_t i = 0; i < b.size; i++)
		put_url_byte(
		    to, b.data[i], b.data[i] >= ' ' && b.data[i] <= '~' && strchr(marks, b.data[i]) == NULL);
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
