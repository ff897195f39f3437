#include "ctl/command_line.h"

#include <stdlib.h>
#include <string.h>

#include "common/conf.h"
#include "config.h"
#include "ctl/help.h"
#include "ctl/options.h"
#include "ctl/output.h"

/* Takes the option at *at, and returns the last word that it has used. Abbreviations are refused: a new option would
 * break the scripts that use them. */
static char **take_client_option(char **at)
{
	const char *word = *at, *value = strchr(word, '=');
	struct bytes name = bytes_of(word + 2, strcspn(word + 2, "="));

	for (enum option_id id = 0; id < OPTIONS; id++) {
		const struct option_row *o = &option_rows[id];

		if (word[1] == '-' ? !bytes_equal(name, bytes_text(o->name))
				   : word[1] != o->letter || name.size > 0)
			continue;
		if (o->kind == KIND_SWITCH && value != NULL)
			quit(EXIT_USAGE, "--%s takes no value", o->name);
		value = o->kind == KIND_SWITCH ? "1" : value != NULL ? value + 1 : *++at;
		if (value == NULL)
			quit(EXIT_USAGE, "--%s needs a value: %s", o->name, o->value);
		if (option_given(id))
			quit(EXIT_USAGE, "--%s is given twice", o->name);
		option_set(id, value, word);
		return at;
	}
	quit(EXIT_USAGE, "there is no option %s; try --help, or put -- before an argument with a dash", word);
}

/* Likely guesses for which the command with the nearest spelling is bad advice. */
static const struct wrong_guess {
	const char *word, *advice;
} wrong_guesses[] = {
	{ "restore", "holdfastd --restore does that; see \"Restore a backup\" in: man holdfast-cluster" },
	{ "version", "try --version" },
	{ "set", "try \"put\"" },
	{ "rm", "try \"del\"" },
	{ "snapshot", "try \"backup\", or \"backup --verify\"; holdfastd --restore restores one" },
	{ "endpoint", "try \"status\", or \"wait-ready\" for the health" },
	{ "member", "try \"members\", \"add\" or \"remove\"" },
	{ "move-leader", "try \"transfer\"" },
	{ "alarm", "try \"doctor\"" },
	{ "defrag", "space comes back by itself" },
	{ "user", "try \"access\"" },
	{ "role", "try \"access\"" },
	{ "auth", "try \"access\"" },
	{ 0 },
};

static void refuse_guess(const char *word, const struct command *nearest)
{
	for (const struct wrong_guess *g = wrong_guesses; g->word != NULL; g++)
		if (strcmp(word, g->word) == 0)
			quit(EXIT_USAGE, "there is no command \"%s\"; %s", word, g->advice);
	quit(EXIT_USAGE, "there is no command \"%s\"; try \"%s\", or --help", word, nearest->name);
}

/* Moves *words behind the name of the command. */
static const struct command *pick_command(char ***words)
{
	const char *first = (*words)[0], *second = (*words)[1];
	const struct command *nearest = commands;
	bool group = false;

	for (const struct command *c = commands; first != NULL && c->name != NULL; c++) {
		const char *sub = catalog_subcommand(c, first);

		if (sub != NULL ? second != NULL && strcmp(sub, second) == 0 : strcmp(c->name, first) == 0) {
			*words += sub != NULL ? 2 : 1;
			return c;
		}
		group |= sub != NULL;
		if (conf_distance(first, c->name) < conf_distance(first, nearest->name))
			nearest = c;
	}
	if (first != NULL && !group)
		refuse_guess(first, nearest);
	help_list(option_given(OPT_HELP) ? stdout : stderr, first);
	output_flush(stdout);
	exit(option_given(OPT_HELP) ? EXIT_OK : EXIT_USAGE);
}

static void check_call(const struct call *call, size_t count)
{
	const struct command *c = call->command;
	bool needs_program =
	    strstr(c->arguments, "-- CMD") != NULL && strstr(c->arguments, "[-- CMD") == NULL;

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
	char **end = argv, **at;

	for (at = argv + 1; *at != NULL && strcmp(*at, "--") != 0; at++)
		if ((*at)[0] == '-' && (*at)[1] != '\0')
			at = take_client_option(at);
		else if (end == argv && strcmp(*at, "help") == 0)
			option_set(OPT_HELP, "1", *at);
		else
			*end++ = *at;
	*end = NULL;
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
	check_call(&call, (size_t)(end - call.words));
	return call;
}
