#include "ctl/options.h"

#include <stdlib.h>
#include <string.h>

#include "ctl/output.h"
#include "worker/http/text.h"

#define TIME_MS_MOST (UINT64_C(366) * 24 * 3600 * 1000)

static char *values[OPTIONS];

uint64_t argument_number(const char *text, const char *origin)
{
	uint64_t n;

	if (!text_number(bytes_text(text), &n) || n > INT64_MAX)
		quit(EXIT_USAGE, "%s: \"%s\" is not a whole number below 2^63", origin, text);
	return n;
}

static struct span parse_time(const char *text, const char *origin)
{
	uint64_t ms = 0;

	if (strcmp(text, "0s") != 0 && (!text_span_ms(bytes_text(text), &ms) || ms > TIME_MS_MOST))
		quit(EXIT_USAGE, "%s: \"%s\" is not a time like 500ms, 10s or 2h, up to 366d", origin, text);
	return span_ms((int64_t)ms);
}

static bool is_choice(const char *words, const char *value)
{
	for (size_t size; (size = strcspn(words, " ")) > 0; words += size + (words[size] == ' '))
		if (bytes_equal(bytes_of(words, size), bytes_text(value)))
			return true;
	return false;
}

void option_set(enum option_id id, const char *value, const char *origin)
{
	const struct option_row *o = &option_rows[id];

	if (o->kind == KIND_NUMBER)
		argument_number(value, origin);
	if (o->kind == KIND_TIME && parse_time(value, origin).ns == 0 && o->preset != NULL)
		quit(EXIT_USAGE, "%s: the time must not be 0", origin);
	if (o->kind == KIND_CHOICE && !is_choice(o->value, value))
		quit(EXIT_USAGE, "%s: \"%s\" is not one of: %s", origin, value, o->value);
	free(values[id]);
	values[id] = xstrdup(value);
}

bool option_given(enum option_id id)
{
	return values[id] != NULL;
}

const char *option_text(enum option_id id)
{
	return option_given(id) ? values[id] : option_rows[id].preset;
}

uint64_t option_number(enum option_id id)
{
	return option_text(id) != NULL ? argument_number(option_text(id), option_rows[id].name) : 0;
}

struct span option_span(enum option_id id)
{
	return option_text(id) != NULL ? parse_time(option_text(id), option_rows[id].name) : span_ms(0);
}

bool option_wants_json(void)
{
	return strcmp(option_text(OPT_OUTPUT), "json") == 0;
}

void option_exclude(enum option_id a, enum option_id b)
{
	if (option_given(a) && option_given(b))
		quit(EXIT_USAGE, "--%s does not go with --%s", option_rows[a].name, option_rows[b].name);
}
