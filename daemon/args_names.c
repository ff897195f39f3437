#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "daemon/args_names.h"

static const struct other_name flags[] = {
#define FLAG(flag, section, option, before, alone) { flag, #section, #option, before, alone },
#define VARIABLE(variable, section, option, before)
#include "common/conf/flag.def"
#undef FLAG
#undef VARIABLE
};

static const struct other_name variables[] = {
#define FLAG(flag, section, option, before, alone)
#define VARIABLE(variable, section, option, before) { variable, #section, #option, before, NULL },
#include "common/conf/flag.def"
#undef FLAG
#undef VARIABLE
};

#define FLAG_COUNT countof(flags)
#define VARIABLE_COUNT countof(variables)

static const struct command commands[] = {
	{ "c", "config", "PATH", ARGS_RUN,
	    "the configuration: a file, or a directory with\n                      holdfast.conf and "
	    "conf.d/NAME.conf (" ARGS_CONF_PATH ", if it exists)" },
	{ "t", "test", NULL, ARGS_TEST, "check the configuration and exit" },
	{ "T", "print", NULL, ARGS_PRINT, "print the whole configuration as a file and exit" },
	{ "", "check-etcd", NULL, ARGS_CHECK_ETCD,
	    "for etcd --holdfast-check: log what would block a migration, and exit" },
	{ "", "reload", "PID", ARGS_RELOAD, "reload the running node PID; if that fails, print the reason" },
	{ "", "make-secret", "FILE", ARGS_MAKE_SECRET, "write a new secret for [peer] secret_file and exit" },
	{ "", "restore", "FILE", ARGS_RESTORE,
	    "create a single-node cluster from the backup FILE (- for standard input)\n"
	    "                      and exit; DATA must be empty, or never have been in a cluster" },
	{ "", "until", "POINT", ARGS_UNTIL,
	    "point-in-time recovery: stop at this revision or time, if FILE is a\n"
	    "                      continuous backup (a directory or s3://BUCKET/PREFIX)" },
	{ "", "follow", NULL, ARGS_FOLLOW, "with --restore: run as a standby of a continuous backup" },
	{ "", "promote", NULL, ARGS_PROMOTE, "promote the standby that runs in DATA to a cluster" },
	{ "", "force", NULL, ARGS_FORCE,
	    "promote even if the primary is still uploading, or the standby cannot catch up" },
	{ "", "recover-alone", NULL, ARGS_RECOVER,
	    "if the other members are permanently lost: create a single-node cluster\n"
	    "                      from DATA and exit; asks for confirmation" },
	{ "", "yes", NULL, ARGS_YES, "skip that confirmation" },
	{ "", "revision-floor", "N", ARGS_REVISION_FLOOR,
	    "with --restore or --recover-alone: continue above revision N, even if the\n                     "
	    " "
	    "clock is wrong" },
	{ "", "revision-base", "N", ARGS_REVISION_BASE,
	    "likewise, but continue directly after revision N; safe only if no client\n                      "
	    "has seen a higher revision or fencing token" },
	{ "", "reset-access", NULL, ARGS_RESET_ACCESS,
	    "print a new admin token and exit; it becomes valid when the stopped node\n                      "
	    "in DATA runs again" },
	{ "h", "help", NULL, ARGS_HELP, "print this help" },
	{ "", "version", NULL, ARGS_VERSION, "print the version" },
	{ "V", "", NULL, ARGS_BUILD, "print the version and build details" },
};

#define COMMAND_COUNT countof(commands)

char *names_plain(const char *text)
{
	char *copy = xstrdup(text);

	for (char *at = copy; *at != '\0'; at++)
		if (*at == '_')
			*at = '-';
	return copy;
}

static char *flag_of(const struct conf_option *o)
{
	char *name = xasprintf("%s-%s", o->section, o->name), *flag = names_plain(name);

	free(name);
	return flag;
}

const struct conf_option *names_find_option(const char *flag)
{
	const struct conf_option *o;

	for (size_t n = 0; (o = conf_option(n)) != NULL; n++) {
		char *name = flag_of(o);
		bool same = strcmp(name, flag) == 0;

		free(name);
		if (same)
			return o;
	}
	return NULL;
}

const struct other_name *names_find(const char *name)
{
	for (size_t i = 0; i < FLAG_COUNT; i++) {
		char *flag = names_plain(flags[i].name);
		bool same = strcmp(flag, name) == 0;

		free(flag);
		if (same)
			return &flags[i];
	}
	return NULL;
}

const struct other_name *names_variable(size_t n)
{
	return n < VARIABLE_COUNT ? &variables[n] : NULL;
}

const struct command *names_find_command(const char *name)
{
	for (size_t i = 0; name[0] != '\0' && i < COMMAND_COUNT; i++)
		if (strcmp(commands[i].letter, name) == 0 || strcmp(commands[i].word, name) == 0)
			return &commands[i];
	return NULL;
}

/* Takes the name. */
static void take_nearer(char **nearest, unsigned *least, const char *wanted, char *name)
{
	/* A beginning of a name is a better match than any other name of the same length. */
	bool begins = strncmp(name, wanted, strlen(wanted)) == 0;
	unsigned distance = begins ? 0 : conf_distance(wanted, name);

	if (name[0] == '\0' || distance >= *least) {
		free(name);
		return;
	}
	free(*nearest);
	*nearest = name;
	*least = distance;
}

char *names_nearest(const char *name)
{
	const struct conf_option *o;
	char *nearest = NULL;
	unsigned least = UINT32_MAX;

	for (size_t n = 0; (o = conf_option(n)) != NULL; n++)
		take_nearer(&nearest, &least, name, flag_of(o));
	for (size_t i = 0; i < FLAG_COUNT; i++)
		take_nearer(&nearest, &least, name, xstrdup(flags[i].name));
	for (size_t i = 0; i < COMMAND_COUNT; i++)
		take_nearer(&nearest, &least, name, xstrdup(commands[i].word));
	return nearest;
}

/* Prints a text in lines of at most 74 bytes. */
static void print_wrapped(FILE *to, const char *text)
{
	while (*text != '\0') {
		size_t size = strlen(text);

		if (size > 74)
			for (size = 74; size > 1 && text[size] != ' ';)
				size--;
		fprintf(to, "      %.*s\n", (int)size, text);
		text += size + strspn(text + size, " ");
	}
}

static void print_option(FILE *to, const struct conf_option *o)
{
	SCOPED_TEXT flag = flag_of(o);

	fprintf(to, "  --%s %s", flag, o->type);
	if (o->preset[0] != '\0')
		fprintf(to, " (%s)", o->preset);
	fputc('\n', to);
	print_wrapped(to, o->doc);
}

static void print_command(FILE *to, const struct command *c)
{
	SCOPED_TEXT flag = xasprintf("%s%s%s%s%s%s%s", c->letter[0] != '\0' ? "-" : "", c->letter,
	    c->letter[0] != '\0' && c->word[0] != '\0' ? ", " : "", c->word[0] != '\0' ? "--" : "", c->word,
	    c->value != NULL ? " " : "", c->value != NULL ? c->value : "");

	fprintf(to, "  %-19s %s\n", flag, c->doc);
}

static void print_other_name(FILE *to, const char *dashes, const struct other_name *n)
{
	fprintf(to, "  %s%-*s [%s] %s", dashes, (int)(19 - strlen(dashes)), n->name, n->section, n->option);
	if (n->alone != NULL)
		fprintf(to, " = %s", n->alone);
	else if (n->before[0] != '\0')
		fprintf(to, " = %sVALUE", n->before);
	fputc('\n', to);
}

void args_print_help(FILE *to)
{
	const struct conf_option *o;

	fputs("holdfastd [FLAG...] [DATA]: a node of a replicated key-value store\n\n"
	      "Flags begin with one dash or two. The value is the next argument, or follows '='. DATA is "
	      "[node] data.\n\n",
	    to);
	for (size_t i = 0; i < COMMAND_COUNT; i++)
		print_command(to, &commands[i]);
	fputs("\nShort names, and aliases for compatibility with other servers:\n", to);
	for (size_t i = 0; i < FLAG_COUNT; i++)
		print_other_name(to, "--", &flags[i]);
	fputs("\nEnvironment variables, which override files (unless prefixed with " ARGS_DEFAULT_PREFIX
	      "):\n",
	    to);
	for (size_t i = 0; i < VARIABLE_COUNT; i++)
		print_other_name(to, "", &variables[i]);
	fputs("\nEvery option is also a flag. Flags override files and variables:\n", to);
	for (size_t n = 0; (o = conf_option(n)) != NULL; n++)
		print_option(to, o);
}
