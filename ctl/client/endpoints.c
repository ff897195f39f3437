#include "ctl/client/endpoints.h"

#include <stdlib.h>
#include <string.h>

#include "common/net/addr_input.h"
#include "common/text/encoding.h"
#include "ctl/cli/options.h"
#include "ctl/io/output.h"

#define SEPARATORS ",; \t\r\n"

static char *urls[ENDPOINTS_MOST];
static size_t count;

static void take_endpoint(enum option_id id, struct bytes text)
{
	const struct bytes local = bytes_text("unix:");
	char *strict;
	struct endpoint e;

	if ((text = encoding_strip(text)).size == 0)
		return;
	if (text.size > 1 && text.data[text.size - 1] == '/' && text.data[text.size - 2] != '/')
		text.size--;
	strict = addr_input_http(text);
	if (strict == NULL && text.size > local.size && bytes_begins(text, local))
		strict = xasprintf("unix:./%.*s", (int)(text.size - local.size), text.data + local.size);
	if (strict == NULL || !endpoint_parse(bytes_text(strict), &e) ||
	    (e.kind == ENDPOINT_UNIX ? e.has_tls : e.addr.host[0] == '\0'))
		quit(EXIT_USAGE, "%s: the endpoint \"%.*s\" is not HOST:PORT, https://HOST:PORT or unix:PATH",
		    option_origin(id), (int)text.size, text.data);
	if (count == ENDPOINTS_MOST)
		quit(EXIT_USAGE, "there are more than %d endpoints", ENDPOINTS_MOST);
	/* A user who names an authority does not expect plain text. */
	if (e.kind == ENDPOINT_PLAIN && !e.has_scheme &&
	    (option_given(OPT_TLS_CA) || option_given(OPT_TLS_CERTIFICATE)))
		e.kind = ENDPOINT_TLS;
	urls[count++] = e.kind == ENDPOINT_UNIX
			    ? xstrdup(strict)
			    : xasprintf("%s://%.*s", endpoint_scheme(&e), (int)e.bare.size, e.bare.data);
	free(strict);
}

static void take_endpoint_list(enum option_id id)
{
	const char *list = option_text(id);
	const size_t before = count;

	for (size_t size; (size = strcspn(list += strspn(list, SEPARATORS), SEPARATORS)) > 0; list += size)
		take_endpoint(id, bytes_of(list, size));
	if (count == before)
		quit(EXIT_USAGE, "%s: the list of endpoints is empty", option_origin(id));
}

size_t endpoints_count(void)
{
	if (count == 0)
		take_endpoint_list(OPT_ENDPOINTS);
	return count;
}

void endpoints_take_primary(bool keeps_others)
{
	while (!keeps_others && count > 0)
		free(urls[--count]);
	take_endpoint_list(OPT_PRIMARY);
}

const char *endpoints_at(size_t n)
{
	return urls[n % endpoints_count()];
}

bool endpoints_trust(const char *url)
{
	for (size_t i = 0; i < endpoints_count(); i++)
		if (strncmp(urls[i], "http:", 5) == 0 || strcmp(urls[i], url) == 0)
			return true;
	return strncmp(url, "https:", 6) == 0;
}
