#include <string.h>
#include <strings.h>

#include "common/conf/conf_type.h"

/* The types of options whose values are words from a list. */

struct word {
	const char *text;
	unsigned value;
};

static const struct word bool_words[] = {
	{ "yes", true }, /* the first word of each value is the one that is shown */
	{ "no", false },
	{ "true", true },
	{ "false", false },
	{ "on", true },
	{ "off", false },
	{ "1", true },
	{ "0", false },
	{ NULL, 0 },
};

static const struct word level_words[] = {
	{ "error", LOG_LEVEL_ERROR },
	{ "warn", LOG_LEVEL_WARN },
	{ "info", LOG_LEVEL_INFO },
	{ "debug", LOG_LEVEL_DEBUG },
	{ NULL, 0 },
};

static const struct word repair_words[] = {
	{ "auto", REPAIR_AUTO },
	{ "yes", REPAIR_YES },
	{ "no", REPAIR_NO },
	{ NULL, 0 },
};

static const struct word follower_words[] = {
	{ "as-documented", FOLLOWER_AS_DOCUMENTED },
	{ "forward", FOLLOWER_FORWARD },
	{ "redirect", FOLLOWER_REDIRECT },
	{ NULL, 0 },
};

static const struct word probes_words[] = {
	{ "open", PROBES_OPEN },
	{ "protected", PROBES_PROTECTED },
	{ NULL, 0 },
};

static const struct word protect_words[] = {
	{ "auto", PROTECT_AUTO },
	{ "offer", PROTECT_OFFER },
	{ "require", PROTECT_REQUIRE },
	{ NULL, 0 },
};

static const struct word clients_words[] = {
	{ "no", CLIENTS_NO },
	{ "ask", CLIENTS_ASK },
	{ "require", CLIENTS_REQUIRE },
	{ NULL, 0 },
};

static const struct word protocol_words[] = {
	{ "1.2", PROTOCOL_1_2 },
	{ "1.3", PROTOCOL_1_3 },
	{ NULL, 0 },
};

static const struct word *find_word(const struct word *words, const char *text)
{
	while (words->text != NULL && strcasecmp(words->text, text) != 0)
		words++;
	return words->text == NULL ? NULL : words;
}

static void show_word(const struct word *words, unsigned value, struct buf *to)
{
	while (words->value != value)
		words++;
	buf_append_text(to, words->text);
}

static enum err read_bool(void *field, const char *text, const struct conf_option *o, struct buf *why)
{
	const struct word *w = find_word(bool_words, text);

	(void)o;
	if (w == NULL) {
		buf_printf(why, "\"%s\" is neither yes nor no", text);
		return ERR_BAD_REQUEST;
	}
	*(conf_bool *)field = w->value;
	return ERR_OK;
}

static void show_bool(const void *field, struct buf *to)
{
	show_word(bool_words, *(const conf_bool *)field, to);
}

const struct conf_type conf_type_bool = { read_bool, show_bool, NULL, false };

/* The field is an enum without negative values, which is compatible with unsigned. */
static enum err read_choice(unsigned *field, const char *text, const struct word *words, struct buf *why)
{
	const struct word *w = find_word(words, text);

	if (w != NULL) {
		*field = w->value;
		return ERR_OK;
	}
	buf_printf(why, "\"%s\" is not one of", text);
	for (w = words; w->text != NULL; w++)
		buf_printf(why, "%s %s", w == words ? "" : ",", w->text);
	return ERR_BAD_REQUEST;
}

static enum err read_level(void *field, const char *text, const struct conf_option *o, struct buf *why)
{
	(void)o;
	return read_choice(field, text, level_words, why);
}

static void show_level(const void *field, struct buf *to)
{
	show_word(level_words, *(const conf_level *)field, to);
}

const struct conf_type conf_type_level = { read_level, show_level, NULL, false };

static enum err read_repair(void *field, const char *text, const struct conf_option *o, struct buf *why)
{
	(void)o;
	return read_choice(field, text, repair_words, why);
}

static void show_repair(const void *field, struct buf *to)
{
	show_word(repair_words, *(const conf_repair *)field, to);
}

const struct conf_type conf_type_repair = { read_repair, show_repair, NULL, false };

static enum err read_follower(void *field, const char *text, const struct conf_option *o, struct buf *why)
{
	(void)o;
	return read_choice(field, text, follower_words, why);
}

static void show_follower(const void *field, struct buf *to)
{
	show_word(follower_words, *(const conf_follower *)field, to);
}

const struct conf_type conf_type_follower = { read_follower, show_follower, NULL, false };

static enum err read_probes(void *field, const char *text, const struct conf_option *o, struct buf *why)
{
	(void)o;
	return read_choice(field, text, probes_words, why);
}

static void show_probes(const void *field, struct buf *to)
{
	show_word(probes_words, *(const conf_probes *)field, to);
}

const struct conf_type conf_type_probes = { read_probes, show_probes, NULL, false };

static enum err read_protect(void *field, const char *text, const struct conf_option *o, struct buf *why)
{
	(void)o;
	return read_choice(field, text, protect_words, why);
}

static void show_protect(const void *field, struct buf *to)
{
	show_word(protect_words, *(const conf_protect *)field, to);
}

const struct conf_type conf_type_protect = { read_protect, show_protect, NULL, false };

static enum err read_clients(void *field, const char *text, const struct conf_option *o, struct buf *why)
{
	(void)o;
	return read_choice(field, text, clients_words, why);
}

static void show_clients(const void *field, struct buf *to)
{
	show_word(clients_words, *(const conf_clients *)field, to);
}

const struct conf_type conf_type_clients = { read_clients, show_clients, NULL, false };

static enum err read_protocol(void *field, const char *text, const struct conf_option *o, struct buf *why)
{
	(void)o;
	return read_choice(field, text, protocol_words, why);
}

static void show_protocol(const void *field, struct buf *to)
{
	show_word(protocol_words, *(const conf_protocol *)field, to);
}

const struct conf_type conf_type_protocol = { read_protocol, show_protocol, NULL, false };

static const struct word dialect_words[] = {
#define DIALECT(NAME, name) { name, DIALECT_##NAME },
#include "common/conf/dialect.def"
#undef DIALECT
	{ NULL, 0 },
};

#define LIST_BLANKS ", \t"

/* Adds one word of the list to *set. */
static bool take_dialect(const char *at, size_t size, unsigned *set)
{
	for (const struct word *w = dialect_words; w->text != NULL; w++)
		if (strlen(w->text) == size && strncasecmp(w->text, at, size) == 0) {
			*set |= w->value;
			return true;
		}
	return false;
}

static enum err read_dialects(void *field, const char *text, const struct conf_option *o, struct buf *why)
{
	const char *at = text + strspn(text, LIST_BLANKS);
	unsigned set = 0;
	size_t size;

	(void)o;
	if (strcasecmp(text, "all") == 0 || strcasecmp(text, "none") == 0) {
		*(conf_dialects *)field = strcasecmp(text, "all") == 0 ? DIALECTS_ALL : 0;
		return ERR_OK;
	}
	do {
		size = strcspn(at, LIST_BLANKS);
		if (!take_dialect(at, size, &set)) {
			buf_printf(why, "\"%.*s\" is not one of", (int)size, at);
			for (const struct word *w = dialect_words; w->text != NULL; w++)
				buf_printf(why, " %s,", w->text);
			buf_append_text(why, " or \"all\" or \"none\" on its own");
			return ERR_BAD_REQUEST;
		}
		at += size;
		at += strspn(at, LIST_BLANKS);
	} while (*at != '\0');
	*(conf_dialects *)field = set;
	return ERR_OK;
}

static void show_dialects(const void *field, struct buf *to)
{
	unsigned set = *(const conf_dialects *)field;
	const char *between = "";

	if (set == DIALECTS_ALL || set == 0) {
		buf_append_text(to, set == 0 ? "none" : "all");
		return;
	}
	for (const struct word *w = dialect_words; w->text != NULL; w++)
		if ((set & w->value) != 0) {
			buf_printf(to, "%s%s", between, w->text);
			between = ", ";
		}
}

const struct conf_type conf_type_dialects = { read_dialects, show_dialects, NULL, false };
