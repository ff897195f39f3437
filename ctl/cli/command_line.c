#include "ctl/cli/command_line.h"

#include <stdlib.h>
#include <string.h>

#include "common/conf/conf.h"
#include "common/text/quantity.h"
#include "config.h"
#include "ctl/cli/help.h"
#include "ctl/cli/options.h"
#include "ctl/io/output.h"

#define SLIP_LETTERS_MOST 2

/* In "--max-bytes 10 GiB", the unit would become the prefix. */
static void refuse_loose_unit(const char *number, const char *next)
{
	SCOPED_TEXT joined = xasprintf("%s %s", number, next);
	uint64_t bytes;

	if (*next != '\0' && quantity_parse_bytes(bytes_text(joined), &bytes))
		quit(EXIT_USAGE, "--max-bytes: write %s%s as one word; if \"%s\" is the prefix, put it first",
		    number, next, next);
}

/* An abbreviation is as near as a slip of one letter. */
static unsigned distance_to_option(const char *name, const struct option_row *o)
{
	const unsigned distance = conf_distance(name, o->name);

	return distance > 1 && bytes_begins(bytes_text(o->name), bytes_text(name)) ? 1 : distance;
}

struct wrong_guess {
	const char *word, *advice;
};

static const struct wrong_guess foreign_options[] = {
	{ "recurse", "to read a prefix, try: holdfastctl list PREFIX; to delete one, give --prefix" },
	{ "recursive", "to read a prefix, try: holdfastctl list PREFIX; to delete one, give --prefix" },
	{ "cas", "try --if-revision or --if-absent" },
	{ "keys-only", "for the names of keys, try: holdfastctl list PREFIX" },
	{ "count-only", "try: holdfastctl list --count PREFIX" },
	{ "print-value-only", "get prints only the value anyway" },
	{ "write-out", "for JSON, give -o json" },
	{ "from-key", "try: holdfastctl list --after KEY" },
	{ "order", "try: holdfastctl list --reverse" },
	{ "consistency", "try --level" },
	{ "command-timeout", "try --timeout" },
	{ "dial-timeout", "try --timeout" },
	{ 0 },
};

#define READ_PREFIX_ADVICE "try: holdfastctl list --values PREFIX, or holdfastctl export PREFIX"

/* Here -w is --wait, and no format of etcdctl's is a time. `command` may be NULL. */
static void refuse_write_out(const char *value, const char *command)
{
	static const char *const formats[] = { "json", "table", "simple", "fields", "protobuf", NULL };

	for (const char *const *f = formats; *f != NULL; f++)
		if (strcmp(value, *f) == 0)
			quit(EXIT_USAGE, "-w is --wait here; for etcdctl's -w %s, give -o %s%s", value,
			    f == formats ? "json" : "table or -o json",
			    command != NULL && strcmp(command, "get") == 0
				? ". For the keys of a prefix, " READ_PREFIX_ADVICE
				: "");
}

__attribute__((noreturn)) static void refuse_unknown_option(const char *word)
{
	const char *after_dashes = word + strspn(word, "-");
	char *name = bytes_dup_text(bytes_of(after_dashes, strcspn(after_dashes, "=")));
	const struct option_row *nearest = option_rows;
	unsigned distance;

	for (const struct wrong_guess *g = foreign_options; g->word != NULL; g++)
		if (strcmp(name, g->word) == 0)
			quit(EXIT_USAGE, "there is no option %s; %s", word, g->advice);
	for (const struct option_row *o = option_rows; o < option_rows + OPTIONS; o++)
		if (distance_to_option(name, o) < distance_to_option(name, nearest))
			nearest = o;
	distance = distance_to_option(name, nearest);
	/* A short word is near to anything, and may be an argument such as -5. */
	if (distance <= SLIP_LETTERS_MOST && (size_t)2 * distance < strlen(name))
		quit(EXIT_USAGE, "there is no option %s; did you mean --%s?", word, nearest->name);
	quit(EXIT_USAGE, "there is no option %s; try --help, or put -- before an argument with a dash", word);
}

/* Takes the option at *at, and returns the last word that it has used. Sets *prefix for --prefix=P. Abbreviations are
 * refused: a new option would break the scripts that use them. */
static char **take_client_option(char **at, const char *command, char **prefix)
{
	char *word = *at, *value = strchr(word, '=');
	const enum option_id id = catalog_find_option(word);
	const struct option_row *o;

	if (id == OPTIONS)
		refuse_unknown_option(word);
	o = &option_rows[id];
	if (id == OPT_PREFIX && value != NULL)
		*prefix = value + 1;
	else if (o->kind == KIND_SWITCH && value != NULL)
		quit(EXIT_USAGE, "--%s takes no value", o->name);
	if (o->kind != KIND_SWITCH && (value = value != NULL ? value + 1 : *++at) == NULL)
		quit(EXIT_USAGE, "--%s needs a value: %s", o->name, o->value);
	if (option_given(id))
		quit(EXIT_USAGE, "--%s is given twice", o->name);
	if (id == OPT_WAIT && word[1] == 'w')
		refuse_write_out(value, command);
	if (id == OPT_MAX_BYTES && at[1] != NULL)
		refuse_loose_unit(value, at[1]);
	option_set(id, o->kind == KIND_SWITCH ? "1" : value, word);
	return at;
}

/* Likely guesses for which the command with the nearest spelling is bad advice. */
static const struct wrong_guess wrong_guesses[] = {
	{ "restore", "holdfastd --restore does that; see \"Restore a backup\" in: man holdfast-cluster. "
		     "To undo a write, try \"revert\"" },
	{ "kv", "leave it out, as in: holdfastctl get KEY" },
	{ "elect", "try \"lock\"" },
	{ "operator", "try \"members\" or \"status\"" },
	{ "undo", "try \"revert\"" },
	{ "rollback", "try \"revert\"" },
	{ "replace",
	    "start the new node on an empty data directory, then: holdfastctl add --replace ID PEER" },
	{ "release", "try \"locks release\"" },
	{ "revoke", "try \"lease revoke\", or \"access token\"" },
	{ "delete", "try \"del\" for keys" },
	{ "ls", "try \"list --folders\", or \"tree\"" },
	{ "log", "try \"history\" for a key, or \"support\" for the logs of the nodes" },
	{ "usage", "try \"du\" for what fills the store, or --help" },
	{ "version", "try --version" },
	{ "set", "try \"put\"" },
	{ "rm", "try \"del\"" },
	{ "snapshot", "try \"backup\", or \"backup --verify\"; holdfastd --restore restores one" },
	{ "endpoint", "try \"status\", or \"wait-ready\" for the health" },
	{ "member", "try \"members\", \"add\" or \"remove\"" },
	{ "move-leader", "try \"transfer\"" },
	{ "alarm", "try \"doctor\", or \"quota disarm\"" },
	{ "quota delete", "try \"quota remove\"" },
	{ "quota del", "try \"quota remove\"" },
	{ "quota rm", "try \"quota remove\"" },
	{ "quota get", "try \"quota list\"" },
	{ "quota show", "try \"quota list\"" },
	{ "defrag", "space is reclaimed automatically; \"purge\" removes compacted values from the files" },
	{ "user", "try \"access\"" },
	{ "auth", "try \"access\"" },
	{ 0 },
};

static void refuse_known_guess(const char *word)
{
	for (const struct wrong_guess *g = wrong_guesses; g->word != NULL; g++)
		if (strcmp(word, g->word) == 0)
			quit(EXIT_USAGE, "there is no command \"%s\"; %s", word, g->advice);
}

static void remark_on_subcommand(const char *group, const char *word)
{
	SCOPED_TEXT name = xasprintf("%s %s", group, word);

	refuse_known_guess(name);
	remark("there is no command \"%s\"", name);
}

/* Only the first word of a name counts, so that a slip can find a group of commands. */
static unsigned distance_to_command(const char *word, const struct command *c)
{
	SCOPED_TEXT first = bytes_dup_text(bytes_of(c->name, strcspn(c->name, " ")));

	return conf_distance(word, first);
}

static void refuse_guess(const char *word)
{
	const struct command *nearest = commands;
	unsigned distance;

	refuse_known_guess(word);
	for (const struct command *c = commands; c->name != NULL; c++)
		if (distance_to_command(word, c) < distance_to_command(word, nearest))
			nearest = c;
	distance = distance_to_command(word, nearest);
	/* A short word is near to anything. A command that destroys is good advice only for a slip of the finger. */
	if (distance >= strlen(word) || (catalog_takes(nearest, OPT_YES) && distance > SLIP_LETTERS_MOST))
		quit(EXIT_USAGE, "there is no command \"%s\"; try --help", word);
	quit(EXIT_USAGE, "there is no command \"%s\"; try \"%.*s\", or --help", word,
	    (int)strcspn(nearest->name, " "), nearest->name);
}

/* Moves *words behind the name of the command. */
static const struct command *pick_command(char ***words)
{
	const char *first = (*words)[0];
	const bool wants_list = option_given(OPT_HELP) && (first == NULL || (*words)[1] == NULL);
	const struct command *found = catalog_find_command(words);
	bool group = false;

	for (const struct command *c = commands; first != NULL && c->name != NULL; c++)
		group |= catalog_subcommand(c, first) != NULL;
	if (found != NULL && !(group && wants_list))
		return found;
	if (first != NULL && !group)
		refuse_guess(first);
	if (first != NULL && (*words)[1] != NULL)
		remark_on_subcommand(first, (*words)[1]);
	help_list(option_given(OPT_HELP) ? stdout : stderr, first);
	output_flush(stdout);
	exit(option_given(OPT_HELP) ? EXIT_OK : EXIT_USAGE);
}

/* Makes the prefix the first argument. It is one of the arguments already, or there is room for it. */
static void put_prefix_first(char **words, char *prefix)
{
	size_t before = 0;

	while (words[before] != NULL && words[before] != prefix)
		before++;
	if (words[before] == NULL)
		words[before + 1] = NULL;
	memmove(words + 1, words, before * sizeof(*words));
	words[0] = prefix;
}

/* In a command that does not ask etcd, etcdctl's options for TLS are other names of the common ones. */
static void translate_foreign_options(const struct command *c)
{
	if (catalog_takes(c, OPT_ETCD) || option_given(OPT_FROM_ETCD))
		return;
	/* "put --key color blue" must not write the key blue. */
	if (option_given(OPT_KEY) && !option_given(OPT_CERT) && !option_given(OPT_TLS_CERTIFICATE))
		quit(
		    EXIT_USAGE, "--key names the private key of --cert; try: holdfastctl %s --help", c->name);
	option_move(OPT_CACERT, OPT_TLS_CA);
	option_move(OPT_CERT, OPT_TLS_CERTIFICATE);
	option_move(OPT_KEY, OPT_TLS_KEY);
}

static void check_call(const struct call *call)
{
	const struct command *c = call->command;
	bool needs_program =
	    strstr(c->arguments, "-- CMD") != NULL && strstr(c->arguments, "[-- CMD") == NULL;
	size_t count = 0;

	while (call->words[count] != NULL)
		count++;
	if (strcmp(c->name, "get") == 0 && option_given(OPT_PREFIX))
		quit(EXIT_USAGE, "get does not take --prefix; " READ_PREFIX_ADVICE);
	if (strcmp(c->name, "purge") == 0 && (count > 0 || option_given(OPT_PREFIX)))
		quit(EXIT_USAGE, "purge takes no prefix: it removes all compacted values from the files. To "
				 "delete keys, try: holdfastctl del --prefix PREFIX");
	if (strcmp(c->name, "quota set") == 0 && count > 1)
		quit(EXIT_USAGE,
		    "quota set takes one prefix, and \"%s\" is a second; a limit follows --max-bytes or "
		    "--max-keys",
		    call->words[1]);
	if (strcmp(c->name, "lock") == 0 && call->program == NULL)
		remark("to list, show or release locks, try: holdfastctl locks --help");
	for (enum option_id id = OPT_HELP + 1; id < OPTIONS; id++)
		if (option_given(id) && !catalog_takes(c, id))
			quit(EXIT_USAGE, "%s does not take --%s; try: holdfastctl %s --help", c->name,
			    option_rows[id].name, c->name);
	if (count < c->least || count > c->most || (needs_program && call->program == NULL))
		quit(EXIT_USAGE, "usage: holdfastctl %s [OPTION...] %s", c->name, c->arguments);
}

struct call command_line_parse(char **argv)
{
	struct call call = { .words = argv };
	char **end = argv, **at, *prefix = NULL, *after_prefix = NULL;

	for (at = argv + 1; *at != NULL && strcmp(*at, "--") != 0; at++)
		if ((*at)[0] == '-' && (*at)[1] != '\0') {
			if (catalog_find_option(*at) == OPT_PREFIX)
				after_prefix = at[1];
			at = take_client_option(at, end > argv ? argv[0] : NULL, &prefix);
		} else if (end == argv && strcmp(*at, "help") == 0) {
			option_set(OPT_HELP, "1", *at);
		} else {
			*end++ = *at;
		}
	*end = NULL;
	option_exclude(OPT_JSON, OPT_OUTPUT);
	if (option_given(OPT_JSON))
		option_set(OPT_OUTPUT, "json", "--json");
	if (option_given(OPT_VERSION)) {
		puts("holdfastctl " PACKAGE_VERSION);
		output_flush(stdout);
		exit(EXIT_OK);
	}
	call.command = pick_command(&call.words);
	if (option_given(OPT_HELP)) {
		help_command(call.command);
		output_flush(stdout);
		exit(EXIT_OK);
	}
	if (*at != NULL && *++at != NULL && strstr(call.command->arguments, "-- CMD") != NULL)
		call.program = at;
	else
		while ((*end = *at++) != NULL)
			end++;
	/* --prefix is a switch, but in "export FILE --prefix P" the word after it is meant. */
	for (char **word = call.words; prefix == NULL && *word != NULL; word++)
		if (*word == after_prefix)
			prefix = *word;
	if (prefix != NULL)
		put_prefix_first(call.words, prefix);
	translate_foreign_options(call.command);
	check_call(&call);
	return call;
}
