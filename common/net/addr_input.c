#include "common/net/addr_input.h"

#include <arpa/inet.h>
#include <stdlib.h>
#include <strings.h>

#include "common/text/unicode.h"

/* "8080" and "10.0.0.1.8080" are mistakes, not names: the last label of a name is not a number. */
static bool can_stand_alone(const char *host)
{
	const char *dot = strrchr(host, '.'), *label = dot != NULL && dot[1] != '\0' ? dot + 1 : host;
	struct in_addr in;

	return label[strspn(label, "0123456789")] != '\0' || inet_pton(AF_INET, host, &in) == 1;
}

static char *complete_address(const char *scheme, struct bytes text, const char *port)
{
	char *given = bytes_dup_text(text), *full, *result = NULL;
	struct addr a;

	if (addr_parse(text, &a)) {
		result = xasprintf("%s%s", scheme, given);
	} else if (strlen(given) == text.size) {
		/* Other IPv6 addresses need their brackets, because the last group could be a port. */
		bool ipv6 = strcmp(given, "::") == 0 || strcmp(given, "::1") == 0;

		full = xasprintf(ipv6 ? "[%s]:%s" : "%s:%s", given, port);
		if (addr_parse(bytes_text(full), &a) && (full[0] == '[' || can_stand_alone(a.host)))
			result = xasprintf("%s%s", scheme, full);
		free(full);
	}
	free(given);
	return result;
}

char *addr_input_peer(struct bytes text)
{
	return complete_address("", unicode_trim(text), ADDR_PEER_PORT);
}

char *addr_input_http(struct bytes text)
{
	static const struct {
		const char *scheme, *port;
	} forms[] = { { "http://", "80" }, { "https://", "443" }, { "tls://", "443" },
		{ "", ADDR_HTTP_PORT } };
	struct endpoint e;
	size_t i = 0, size;

	text = unicode_trim(text);
	if (text.size == 0 || bytes_has(text, '\0'))
		return NULL;
	if (endpoint_parse(text, &e))
		return bytes_dup_text(text);
	if (text.data[text.size - 1] == '/')
		text.size--;
	while ((size = strlen(forms[i].scheme)) > text.size ||
	       strncasecmp((const char *)text.data, forms[i].scheme, size) != 0)
		i++;
	return complete_address(forms[i].scheme, bytes_from(text, size), forms[i].port);
}
