#include "ctl/cli/options.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/text/encoding.h"
#include "common/os/home.h"
#include "common/text/quantity.h"
#include "ctl/io/output.h"
#include "common/text/text.h"

#define TIME_MS_MOST (UINT64_C(366) * 24 * 3600 * 1000)
#define HEX_DIGITS 16

static char *values[OPTIONS], *origins[OPTIONS];

uint64_t argument_number(const char *text, const char *origin)
{
	uint64_t n;

	if (!text_number(bytes_text(text), &n) || n > INT64_MAX)
		quit(EXIT_USAGE, "%s: \"%s\" is not a whole number below 2^63; write only digits, like 10000",
		    origin, text);
	return n;
}

/* The first 16 digits of a session's UUID are its lease. Returns 0 if the text is no such UUID. */
static uint64_t lease_of_session(const char *text)
{
	static const char form[] = "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx";
	char digits[HEX_DIGITS + 1];
	uint64_t lease;

	for (size_t i = 0; i < sizeof(form); i++)
		if (form[i] == 'x' ? !isxdigit((unsigned char)text[i]) : text[i] != form[i])
			return 0;
	snprintf(digits, sizeof(digits), "%.8s%.4s%.4s", text, text + 9, text + 14);
	lease = strtoull(digits, NULL, 16);
	return lease <= INT64_MAX ? lease : 0;
}

uint64_t argument_lease(const char *text, const char *origin)
{
	const char *digits = text + (strncasecmp(text, "0x", 2) == 0 ? 2 : 0);
	const size_t size = strspn(digits, "0123456789abcdefABCDEF");
	const uint64_t hexadecimal =
	    digits[size] == '\0' && size <= HEX_DIGITS ? strtoull(digits, NULL, 16) : 0;
	uint64_t decimal;

	if (lease_of_session(text) != 0)
		quit(EXIT_USAGE, "%s: ids are decimal here; if %s is a session of Consul's API, try %" PRIu64,
		    origin, text, lease_of_session(text));
	if (text[0] == '-' && text_signed_number(bytes_text(text), &decimal))
		return decimal;
	if (hexadecimal == 0 || hexadecimal > INT64_MAX)
		return argument_number(text, origin);
	if (!text_number(bytes_text(text), &decimal))
		quit(EXIT_USAGE,
		    "%s: ids are decimal here; if %s is hexadecimal, as in etcdctl, try %" PRIu64, origin,
		    text, hexadecimal);
	return decimal;
}

struct span argument_time(const char *text, const char *origin)
{
	uint64_t ms = 0;

	if (quantity_parse_ms(bytes_text(text), &ms) && ms <= TIME_MS_MOST)
		return span_ms((int64_t)ms);
	if (isdigit((unsigned char)*text) && text[strspn(text, "0123456789.")] == '\0')
		quit(EXIT_USAGE, "%s: \"%s\" is not a time, because it has no unit; did you mean %ss?",
		    origin, text, text);
	quit(EXIT_USAGE, "%s: \"%s\" is not a time like 500ms, 10s or 1h30m, up to 366d", origin, text);
}

static bool is_choice(const char *words, const char *value)
{
	for (size_t size; (size = strcspn(words, " ")) > 0; words += size + (words[size] == ' '))
		if (bytes_equal(bytes_of(words, size), bytes_text(value)))
			return true;
	return false;
}

/* Nodes of all versions understand a whole number with one unit. */
static char *spell_time(const char *text, const char *origin)
{
	static const struct {
		const char *name;
		int64_t ms;
	} units[] = { { "d", 86400000 }, { "h", 3600000 }, { "m", 60000 }, { "s", 1000 }, { "ms", 1 } };
	const int64_t ms = span_to_ms(argument_time(text, origin));
	const char *unit = text + strspn(text, "0123456789");
	size_t i = 0;

	if (ms == 0)
		return xstrdup("0s");
	for (size_t n = 0; n < countof(units); n++)
		if (text[0] != '0' && strcmp(unit, units[n].name) == 0)
			return xstrdup(text);
	while (ms % units[i].ms != 0)
		i++;
	return xasprintf("%" PRId64 "%s", ms / units[i].ms, units[i].name);
}

static char *spell_size(const char *text, const char *origin)
{
	uint64_t bytes;

	if (!quantity_parse_bytes(bytes_text(text), &bytes) || bytes > INT64_MAX)
		quit(EXIT_USAGE, "%s: \"%s\" is not a size like 256, 4KiB or 1MB", origin, text);
	return xasprintf("%" PRIu64, bytes);
}

static bool removes_limit(enum option_id id, const char *value)
{
	return (id == OPT_MAX_BYTES || id == OPT_MAX_KEYS) && strcasecmp(value, "none") == 0;
}

/* Keys and values are exact. Everything else loses the spaces and quotation marks around it. */
static char *spell_option(enum option_id id, const char *value, const char *origin)
{
	const struct option_row *o = &option_rows[id];
	char *clean, *result;

	if (o->kind == KIND_TEXT && id != OPT_ENDPOINTS)
		return xstrdup(value);
	if (o->kind == KIND_PATH && access(value, F_OK) == 0)
		return xstrdup(value);
	clean = bytes_dup_text(encoding_strip(bytes_text(value)));
	if (encoding_begins_with_curly_quote(bytes_text(clean)))
		quit(EXIT_USAGE, "%s: %s " ENCODING_CURLY, origin, clean);
	for (char *at = clean; o->kind == KIND_CHOICE && *at != '\0'; at++)
		*at = (char)tolower((unsigned char)*at);
	if (o->kind == KIND_TIME)
		result = spell_time(clean, origin);
	else if (id == OPT_SIZE || (id == OPT_MAX_BYTES && !removes_limit(id, clean)))
		result = spell_size(clean, origin);
	else if (o->kind != KIND_PATH || (result = home_expand(clean)) == NULL)
		result = xstrdup(clean);
	free(clean);
	return result;
}

void option_set(enum option_id id, const char *value, const char *origin)
{
	const struct option_row *o = &option_rows[id];
	char *plain = spell_option(id, value, origin);

	if (o->kind == KIND_NUMBER && !removes_limit(id, plain))
		(id == OPT_LEASE ? argument_lease : argument_number)(plain, origin);
	if (o->kind == KIND_TIME && argument_time(plain, origin).ns == 0 && o->preset != NULL)
		quit(EXIT_USAGE, "%s: the time must not be 0", origin);
	if (o->kind == KIND_CHOICE && !is_choice(o->value, plain))
		quit(EXIT_USAGE, "%s: \"%s\" is not one of: %s", origin, plain, o->value);
	free(values[id]);
	values[id] = plain;
	free(origins[id]);
	origins[id] = xstrdup(origin);
}

const char *option_origin(enum option_id id)
{
	return origins[id] != NULL ? origins[id] : option_rows[id].name;
}

void option_move(enum option_id from, enum option_id to)
{
	option_exclude(from, to);
	if (!option_given(from))
		return;
	values[to] = values[from];
	values[from] = NULL;
}

bool option_given(enum option_id id)
{
	return values[id] != NULL;
}

const char *option_text(enum option_id id)
{
	return option_given(id) ? values[id] : option_rows[id].preset;
}

bool option_is_none(enum option_id id)
{
	return option_given(id) && removes_limit(id, values[id]);
}

uint64_t option_number(enum option_id id)
{
	return option_text(id) != NULL ? argument_number(option_text(id), option_rows[id].name) : 0;
}

struct span option_span(enum option_id id)
{
	return option_text(id) != NULL ? argument_time(option_text(id), option_rows[id].name) : span_ms(0);
}

bool option_wants_json(void)
{
	return strcmp(option_text(OPT_OUTPUT), "json") == 0;
}

void option_exclude(enum option_id a, enum option_id b)
{
	if (option_given(a) && option_given(b))
		quit(EXIT_USAGE, "--%s cannot be combined with --%s", option_rows[a].name,
		    option_rows[b].name);
}
