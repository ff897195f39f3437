#include "common/report/etcd_words.h"

#include <ctype.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#define FLAG_BYTES_MAX 128
#define END_OF(table) ((table) + countof(table))

static const struct option_name {
	const char *section, *name, *flags;
} all_options[] = {
#define OPT(section, name, ...) { #section, #name, NULL },
#include "common/conf/option.def"
#undef OPT
};

static const struct option_name options_of_flags[] = {
#define OPTION(section, name, flags) { #section, #name, flags },
#define PHRASE(...)
#include "common/report/etcd_words.def"
#undef PHRASE
#undef OPTION
};

static const struct phrase {
	const char *ours, *theirs;
} phrases[] = {
#define OPTION(...)
#define PHRASE(ours, theirs) { ours, theirs },
#include "common/report/etcd_words.def"
#undef PHRASE
#undef OPTION
};

bool etcd_words_apply(void)
{
	return getenv(LAUNCHER_VARIABLE) != NULL;
}

static bool is_name_part(char c)
{
	return isalnum((unsigned char)c) || c == '_' || c == '-';
}

/* Returns the size of `words` if the text begins with them and they end there, else 0. */
static size_t match_words(const char *text, const char *words)
{
	const size_t size = strlen(words);

	return strncmp(text, words, size) == 0 && !(is_name_part(text[size]) && is_name_part(text[size - 1]))
		   ? size
		   : 0;
}

static void spell_as_flag(char flag[static FLAG_BYTES_MAX], const char *prefix, const struct option_name *o)
{
	snprintf(flag, FLAG_BYTES_MAX, "--%s%s-%s", prefix, o->section, o->name);
	for (char *c = flag; (c = strchr(c, '_')) != NULL;)
		*c = '-';
}

static void name_flags_of(char flags[static FLAG_BYTES_MAX], const struct option_name *o)
{
	spell_as_flag(flags, "holdfast-", o);
	for (const struct option_name *row = options_of_flags; row < END_OF(options_of_flags); row++)
		if (strcmp(row->section, o->section) == 0 && strcmp(row->name, o->name) == 0)
			snprintf(flags, FLAG_BYTES_MAX, "%s", row->flags);
}

/* Returns the size of the option's name at the start of the text, or 0. In a list, the options after the first have no section. */
static size_t match_option(const char *text, const struct option_name *o, const char *list_section)
{
	char spelled[FLAG_BYTES_MAX];

	if (text[0] == '[')
		snprintf(spelled, sizeof(spelled), "[%s] %s", o->section, o->name);
	else if (text[0] == '-')
		spell_as_flag(spelled, "", o);
	else
		return list_section != NULL && strcmp(list_section, o->section) == 0
			   ? match_words(text, o->name)
			   : 0;
	return match_words(text, spelled);
}

static bool is_list_separator(const char *from, const char *to)
{
	static const char *const separators[] = { ", ", " or ", " and " };

	for (const char *const *s = separators; s < END_OF(separators); s++)
		if (strlen(*s) == (size_t)(to - from) && strncmp(from, *s, strlen(*s)) == 0)
			return true;
	return false;
}

struct rewording {
	char theirs[FLAG_BYTES_MAX]; /* the last replacement */
	char own[FLAG_BYTES_MAX]; /* the same as --holdfast-SECTION-NAME, if it is an option */
	const char *end, *section; /* of the option that was last replaced; NULL: none */
};

/* Returns how much of the text r->theirs replaces; 0: nothing. */
static size_t find_replacement(struct rewording *r, const char *text)
{
	const char *list_section = r->end != NULL && is_list_separator(r->end, text) ? r->section : NULL;
	size_t size;

	r->own[0] = '\0';
	for (const struct phrase *p = phrases; p < END_OF(phrases); p++)
		if ((size = match_words(text, p->ours)) > 0) {
			snprintf(r->theirs, sizeof(r->theirs), "%s", p->theirs);
			return size;
		}
	for (const struct option_name *o = all_options; o < END_OF(all_options); o++)
		if ((size = match_option(text, o, list_section)) > 0) {
			name_flags_of(r->theirs, o);
			spell_as_flag(r->own, "holdfast-", o);
			r->end = text + size;
			r->section = o->section;
			return size;
		}
	return 0;
}

/* A refusal names where an option was set, and then the option. Both may be one flag now. */
static bool ends_with_label(const char *text, size_t size, const char *label, const char *end)
{
	const size_t wanted = strlen(label) + 2;

	return size >= wanted && strncmp(text + size - wanted, label, wanted - 2) == 0 &&
	       strncmp(text + size - 2, end, 2) == 0;
}

/* `is_foreign` has a verdict for each byte of the text; NULL: all are ours. */
static void translate_own_words(char *text, size_t room, const bool *is_foreign)
{
	char out[ETCD_WORDS_BYTES + FLAG_BYTES_MAX];
	struct rewording r = { .end = NULL };
	size_t size = 0;

	for (const char *at = text; *at != '\0' && size + 1 < ETCD_WORDS_BYTES;) {
		const bool begins_word = at == text || strchr(" (", at[-1]) != NULL;
		const bool is_own = is_foreign == NULL || !is_foreign[at - text];
		const size_t used = begins_word && is_own ? find_replacement(&r, at) : 0;

		if (used == 0)
			out[size++] = *at;
		else if (at[used] == ':' &&
			 (ends_with_label(out, size, r.theirs, ": ") ||
			     (r.own[0] != '\0' && ends_with_label(out, size, r.own, ": "))))
			size -= 2;
		else if (strncmp(at + used, " = ", 3) == 0 && ends_with_label(out, size, r.theirs, " ("))
			at += 3;
		else
			size += (size_t)snprintf(out + size, FLAG_BYTES_MAX, "%s", r.theirs);
		at += used > 0 ? used : 1;
	}
	snprintf(text, room, "%.*s", (int)size, out);
}

/* How many bytes the first `size` of the format give. */
static size_t measure_format(const char *format, size_t size, va_list args)
{
	char part[ETCD_WORDS_BYTES];
	va_list again;
	int printed;

	if (size >= sizeof(part))
		return ETCD_WORDS_BYTES;
	snprintf(part, sizeof(part), "%.*s", (int)size, format);
	va_copy(again, args);
	printed = vsnprintf(NULL, 0, part, again);
	va_end(again);
	return MIN((size_t)printed, ETCD_WORDS_BYTES);
}

void etcd_words_vformat(char *text, size_t room, const char *format, va_list args)
{
	bool is_foreign[ETCD_WORDS_BYTES] = { false };

	for (const char *at = format; (at = strchr(at, '%')) != NULL;) {
		const size_t from = measure_format(format, (size_t)(at - format), args);

		at += 1 + strspn(at + 1, "#-+ '.*0123456789hljztL");
		at += *at != '\0';
		for (size_t i = measure_format(format, (size_t)(at - format), args); i > from; i--)
			is_foreign[i - 1] = true;
	}
	vsnprintf(text, MIN(room, ETCD_WORDS_BYTES), format, args);
	translate_own_words(text, room, is_foreign);
}

struct etcd_words etcd_words_translate(const char *own)
{
	struct etcd_words w;

	snprintf(w.text, sizeof(w.text), "%s", own);
	translate_own_words(w.text, sizeof(w.text), NULL);
	return w;
}

struct etcd_words etcd_words_vprintf(const char *format, va_list args)
{
	struct etcd_words w;

	if (etcd_words_apply())
		etcd_words_vformat(w.text, sizeof(w.text), format, args);
	else
		vsnprintf(w.text, sizeof(w.text), format, args);
	return w;
}

struct etcd_words etcd_words_printf(const char *format, ...)
{
	struct etcd_words w;
	va_list args;

	va_start(args, format);
	w = etcd_words_vprintf(format, args);
	va_end(args);
	return w;
}

struct etcd_words etcd_words_of(const char *own)
{
	return etcd_words_apply() ? etcd_words_translate(own) : etcd_words_printf("%s", own);
}
