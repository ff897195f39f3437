#define _GNU_SOURCE /* vasprintf */
#include "launcher/settings.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "common/net/addr.h"
#include "common/text/encoding.h"
#include "launcher/go_values.h"

const struct etcd_flag etcd_flags[FLAG_COUNT] = {
#define FLAG(ID, name, type, fate, preset, doc) { name, FLAG_IS_##type, FATE_##fate, preset, doc },
#include "launcher/flag.def"
#undef FLAG
};

/* NULL if the name lacks the prefix. */
static const char *skip_prefix(const char *name, const char *prefix)
{
	return strncmp(name, prefix, strlen(prefix)) == 0 ? name + strlen(prefix) : NULL;
}

enum flag_id flag_find(const char *name)
{
	const char *stable = skip_prefix(name, "experimental-");
	enum flag_id id = 0;

	if (strcmp(name, "log-output") == 0) /* of etcd 3.4 */
		return FLAG_LOG_OUTPUTS;
	while (id < FLAG_COUNT && strcmp(etcd_flags[id].name, stable != NULL ? stable : name) != 0)
		id++;
	return id;
}

const char *flag_doc(enum flag_id id)
{
	while (etcd_flags[id].doc == NULL)
		id--;
	return etcd_flags[id].doc;
}

void arguments_add(struct arguments *a, const char *format, ...)
{
	va_list ap;

	a->list = xreallocarray(a->list, a->count + 2, sizeof(*a->list));
	va_start(ap, format);
	if (vasprintf(&a->list[a->count++], format, ap) == -1)
		abort();
	va_end(ap);
	a->list[a->count] = NULL;
}

void arguments_free(struct arguments *a)
{
	while (a->count > 0)
		free(a->list[--a->count]);
	free(a->list);
	a->list = NULL;
}

/* Takes the spellings of Go and of YAML 1.1. Returns "true", "false" or NULL. */
static const char *normalize_bool(const char *value)
{
	static const char *const words[] = { "false", "true", "f", "t", "0", "1", "no", "yes", "n", "y",
		"off", "on" };

	for (size_t i = 0; i < countof(words); i++)
		if (strcasecmp(value, words[i]) == 0)
			return words[i % 2];
	return NULL;
}

/* Returns the value in its plain spelling, which the caller frees; NULL if it is not of this type. */
static char *normalize_value(enum flag_type type, const char *value)
{
	uint64_t ns;
	int64_t n;

	switch (type) {
	case FLAG_IS_TEXT:
		break;
	case FLAG_IS_BOOL:
		return normalize_bool(value) != NULL ? xstrdup(normalize_bool(value)) : NULL;
	case FLAG_IS_NUMBER:
		return go_parse_integer(value, &n) ? xasprintf("%" PRId64, n) : NULL;
	case FLAG_IS_DURATION:
		return go_parse_duration(value, &ns) ? xasprintf("%" PRIu64 "ns", ns) : NULL;
	}
	return xstrdup(value);
}

const char *settings_set(struct settings *s, enum flag_id id, const char *value)
{
	static const char *const forms[] = { [FLAG_IS_BOOL] = "true or false",
		[FLAG_IS_NUMBER] = "a whole number",
		[FLAG_IS_DURATION] = "a duration such as 5s" };
	SCOPED_TEXT clean = bytes_dup_text(encoding_strip(bytes_text(value)));
	const bool is_empty = clean[0] == '\0';

	if (encoding_begins_with_curly_quote(bytes_text(clean)))
		return "a value without typographic quotation marks";
	free(s->values[id]);
	s->values[id] = is_empty ? NULL : normalize_value(etcd_flags[id].type, clean);
	return is_empty || s->values[id] != NULL ? NULL : forms[etcd_flags[id].type];
}

bool settings_add_own(struct settings *s, const char *name, const char *value)
{
	const char *own = skip_prefix(name, OWN_PREFIX);

	if (own != NULL)
		arguments_add(&s->own, "--%s%s%s", own, value != NULL ? "=" : "", value != NULL ? value : "");
	return own != NULL;
}

void settings_free(struct settings *s)
{
	for (enum flag_id id = 0; id < FLAG_COUNT; id++)
		free(s->values[id]);
	arguments_free(&s->own);
}

const char *settings_text(const struct settings *s, enum flag_id id)
{
	return s->values[id] != NULL ? s->values[id] : etcd_flags[id].preset;
}

bool settings_join(const struct settings *s)
{
	return strcmp(settings_text(s, FLAG_INITIAL_CLUSTER_STATE), "existing") == 0;
}

bool settings_is_on(const struct settings *s, enum flag_id id)
{
	return strcmp(settings_text(s, id), "true") == 0;
}

int64_t settings_number(const struct settings *s, enum flag_id id)
{
	return strtoll(settings_text(s, id), NULL, 10);
}

bool settings_is_listed(struct bytes word, const char *list)
{
	for (struct bytes rest = bytes_text(list), item; addr_next(&rest, &item);)
		if (bytes_equal(item, word))
			return true;
	return false;
}
