/*
 * The command suggest, which the completion scripts call. Whoever may write a key chooses what it prints, so a name reaches
 * a shell only as quoted text.
 */
#include <string.h>
#include <unistd.h>

#include "common/text/escape.h"
#include "ctl/command.h"
#include "ctl/client/failover.h"
#include "ctl/io/input.h"
#include "ctl/cli/settings.h"
#include "ctl/cli/typed_line.h"

#define LINE_BYTES_MOST 65536
#define TIMEOUT_DEFAULT "1s"
#define PREFIX_OPTION "--prefix="

/* A list of the API that has names. The first row that fits the command and its first argument counts. */
static const struct name_list {
	const char *command; /* the beginning of its name */
	const char *argument;
	const char *path, *array, *member;
	bool takes_prefix;
} name_lists[] = {
	{ "lock", "", "/v1/locks", "locks", "lock", true },
	{ "lease ", "ID", "/v1/leases", "leases", "lease", false },
	{ "access ", "NAME", "/v1/access", "principals", "name", false },
	{ "issuer ", "NAME", "/v1/issuers", "issuers", "name", false },
	{ "", "ID", "/v1/members", "members", "id", false },
	{ "quota remove", "PREFIX", "/v1/quotas", "quotas", "prefix", false },
	{ "", "KEY", "/v1/kv?keys=1&level=stale", "keys", "key", true },
	{ "", "PREFIX", "/v1/kv?keys=1&level=stale", "keys", "key", true },
	{ 0 },
};

struct suggesting {
	struct typed_line line;
	/* Bash gets what follows the typed word, quoted; the other shells quote whole names themselves. */
	bool quotes;
	bool folders;
	const char *lead; /* what the last word has before the name */
	struct buf last; /* the name that was offered last */
};

static const struct name_list *find_name_list(const struct command *c)
{
	const char *argument = c->arguments + (*c->arguments == '[');

	for (const struct name_list *l = name_lists; l->path != NULL; l++)
		if (bytes_begins(bytes_text(c->name), bytes_text(l->command)) &&
		    bytes_begins(bytes_text(argument), bytes_text(l->argument)))
			return l;
	return NULL;
}

/* Sets the options that say how to reach the cluster. Returns the list for the last word; NULL if it is no name. */
static const struct name_list *study_typed_line(const struct typed_line *line)
{
	char *plain[4] = { 0 }, **rest = plain;
	const struct command *c;
	size_t count = 0;

	for (size_t i = 1; i < line->count; i++) {
		const char *word = line->words[i], *value = strchr(word, '=');
		enum option_id id;

		if (word[0] != '-' || word[1] == '\0') {
			if (count == countof(plain) - 1)
				return NULL;
			plain[count++] = line->words[i];
			continue;
		}
		if ((id = catalog_find_option(word)) == OPTIONS)
			return NULL;
		if (option_rows[id].kind == KIND_SWITCH)
			continue;
		if ((value = value != NULL ? value + 1 : line->words[++i]) == NULL)
			return NULL;
		if (id <= OPT_CONFIG || id == OPT_CACERT || id == OPT_CERT || id == OPT_KEY)
			option_set(id, value, word);
	}
	c = catalog_find_command(&rest);
	return c != NULL && *rest == NULL ? find_name_list(c) : NULL;
}

static bool is_safe_to_offer(struct bytes name)
{
	SCOPED_BUF shown = { 0 };

	escape_text(&shown, name, "\\");
	/* A key named --all would be an option. */
	return name.size > 0 && name.data[0] != '-' && bytes_equal(buf_bytes(&shown), name);
}

static void offer_name(struct suggesting *s, struct bytes name)
{
	const struct bytes typed = buf_bytes(&s->line.current);
	SCOPED_BUF quoted = { 0 };

	if (!bytes_begins(name, typed))
		return;
	if (!is_safe_to_offer(name) || bytes_equal(name, buf_bytes(&s->last)))
		return;
	buf_clear(&s->last);
	buf_append(&s->last, name);
	if (!s->quotes)
		printf("%s%s\n", s->lead, buf_text(&s->last));
	else if (typed_line_continue(&s->line, buf_text(&s->last) + typed.size, &quoted))
		puts(buf_text(&quoted));
}

static struct verdict ask_for_names(const struct suggesting *s, const struct name_list *l)
{
	struct query q = query_new("GET", l->path);

	if (l->takes_prefix)
		query_parameter(&q, "prefix", buf_bytes(&s->line.current));
	if (s->folders)
		query_parameter(&q, "separator", bytes_text("/"));
	return failover_try(&q);
}

static void offer_names(struct suggesting *s, const struct name_list *l)
{
	struct verdict v = ask_for_names(s, l);
	const json_t *page, *entry;
	SCOPED_BUF name = { 0 };

	page = v.status == EXIT_OK ? trip_json(v.trip) : NULL;
	for (size_t i = 0; (entry = doc_at(page, l->array, i)) != NULL; i++)
		if (doc_bytes(entry, l->member, &name))
			offer_name(s, buf_bytes(&name));
	for (size_t i = 0; json_is_string(entry = doc_at(page, "folders", i)); i++)
		offer_name(s, bytes_of(json_string_value(entry), json_string_length(entry)));
	/* The shell would fill in what the names of this page have in common, although others follow. */
	if (l->takes_prefix && doc_bytes(page, "next", &name) && s->last.size > 0) {
		if (s->quotes)
			putchar('\n');
		else
			offer_name(s, buf_bytes(&s->line.current));
	}
	verdict_free(&v);
}

/* Leaves only the name in the last word, and returns what stood before it. */
static const char *cut_prefix_option(struct buf *word)
{
	const size_t size = strlen(PREFIX_OPTION);

	if (!bytes_begins(buf_bytes(word), bytes_text(PREFIX_OPTION)))
		return "";
	word->size -= size;
	memmove(word->data, word->data + size, word->size);
	return PREFIX_OPTION;
}

int command_suggest(const struct call *call)
{
	struct suggesting s = { .quotes = strcmp(call->words[0], "bash") == 0 };
	const struct name_list *l;
	SCOPED_BUF text = { 0 };

	if (!s.quotes && strcmp(call->words[0], "zsh") != 0 && strcmp(call->words[0], "fish") != 0)
		quit(EXIT_USAGE, "there is no completion for \"%s\"; try bash, zsh or fish", call->words[0]);
	input_read(NULL, LINE_BYTES_MOST, &text);
	if (text.size > 0 && text.data[text.size - 1] == '\n')
		text.size--;
	s.line = typed_line_split(buf_text(&text));
	s.lead = cut_prefix_option(&s.line.current);
	if (*buf_text(&s.line.current) != '-' && (l = study_typed_line(&s.line)) != NULL) {
		if (!option_given(OPT_TIMEOUT))
			option_set(OPT_TIMEOUT, TIMEOUT_DEFAULT, "--timeout");
		/* The timeout does not cover a token file that is a pipe, nor a resolver that hangs. */
		alarm((unsigned)(span_to_ms(option_span(OPT_TIMEOUT)) / 1000 + 2));
		settings_gather();
		s.folders = strcmp(l->array, "keys") == 0;
		offer_names(&s, l);
	}
	typed_line_free(&s.line);
	buf_free(&s.last);
	return EXIT_OK;
}
