#include "launcher/command_line.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/os/file.h"
#include "common/report/log.h"
#include "common/text/escape.h"
#include "launcher/config_file.h"
#include "launcher/manual.h"
#include "launcher/running_etcd.h"

#define VARIABLE_PREFIX "ETCD_"
#define USAGE_STATUS 2
#define CHECK_FLAG "--check" /* as it stands among the flags for holdfastd */

/* The words are those of Go's package flag, which scripts look for. */
__attribute__((noreturn)) static void refuse_flag(const char *problem, const char *name)
{
	struct buf line = { 0 };

	escape_text(&line, bytes_text(name), "");
	fprintf(stderr, "%s: -%s\netcd --help lists the flags.\n", problem, buf_text(&line));
	exit(USAGE_STATUS);
}

__attribute__((noreturn)) static void refuse_value(const char *value, const char *expected, const char *name)
{
	struct buf shown = { 0 };

	escape_text(&shown, bytes_text(value), "");
	refuse_flag(
	    xasprintf("invalid value \"%s\", expected %s for flag", buf_text(&shown), expected), name);
}

/* Returns whether it has used the next argument as its value. */
static bool read_flag(struct settings *s, const char *name, const char *value, const char *next)
{
	const enum flag_id id = flag_find(name);
	const bool is_bool = id != FLAG_COUNT && etcd_flags[id].type == FLAG_IS_BOOL;
	const bool uses_next =
	    value == NULL && !is_bool && next != NULL && (id != FLAG_COUNT || next[0] != '-');
	const char *expected;

	if (manual_print_for_flag(name))
		exit(EXIT_SUCCESS);
	if (uses_next)
		value = next;
	if (settings_add_own(s, name, value))
		return uses_next;
	if (id == FLAG_COUNT)
		refuse_flag("flag provided but not defined", name);
	/* An empty value, as from a variable that a script has not set, must not turn a protection off. */
	if (is_bool ? value != NULL && value[0] == '\0' : value == NULL)
		refuse_flag("flag needs an argument", name);
	if (value == NULL)
		value = "true";
	if ((expected = settings_set(s, id, value)) != NULL)
		refuse_value(value, expected, name);
	return uses_next;
}

static void read_flags(struct settings *s, char **argv)
{
	for (char **word = argv + 1; *word != NULL; word++) {
		char *name, *value;

		if (strcmp(*word, "--") == 0 && word[1] == NULL)
			break;
		if (strcmp(*word, "grpc-proxy") == 0 || strcmp(*word, "gateway") == 0)
			fatalx(EXIT_FAILURE,
			    "etcd %s is not part of Holdfast; keep a copy of etcd's own binary for this "
			    "command: it works in front of Holdfast",
			    *word);
		if ((*word)[0] != '-')
			fatalx(EXIT_FAILURE,
			    "'%s' is not a valid flag; this program has no commands, and a switch takes its "
			    "value after =",
			    *word);
		value = xstrdup(*word + 1 + ((*word)[1] == '-'));
		name = strsep(&value, "=");
		word += read_flag(s, name, value, word[1]);
		free(name);
	}
}

/* Unknown variables pass in silence: Kubernetes makes many for a service named etcd. */
static void read_variable(struct settings *s, const char *variable, bool own_only)
{
	char *value = xstrdup(variable + strlen(VARIABLE_PREFIX)), *name = strsep(&value, "=");
	const int size = (int)strcspn(variable, "=");
	const char *expected;
	enum flag_id id;

	for (char *c = name; *c != '\0'; c++)
		*c = (char)(*c == '_' ? '-' : tolower((unsigned char)*c));
	if (value != NULL && value[0] != '\0' && !settings_add_own(s, name, value) && !own_only) {
		if ((id = flag_find(name)) == FLAG_COUNT)
			log_warnx("unrecognized environment variable %.*s", size, variable);
		else if (s->values[id] != NULL)
			fatalx(EXIT_FAILURE,
			    "conflicting environment variable is shadowed by corresponding command-line "
			    "flag: unset %.*s, or leave --%s out",
			    size, variable, name);
		else if ((expected = settings_set(s, id, value)) != NULL)
			fatalx(EXIT_FAILURE, "%.*s must be %s, not \"%s\"", size, variable, expected, value);
	}
	free(name);
}

static void read_config_file(struct settings *s, const char *path)
{
	SCOPED_BUF text = { 0 }, why = { 0 };
	const enum file_result result = file_read(path, CONFIG_FILE_BYTES_MAX, 0, &text, NULL);

	/* The parser refuses a text that is too large. */
	if (result != FILE_OK && result != FILE_TOO_LARGE)
		fatal(EXIT_FAILURE, "cannot %s %s", result == FILE_NOT_OPENED ? "open" : "read", path);
	if (!config_file_parse(s, buf_bytes(&text), &why))
		fatalx(EXIT_FAILURE, "%s: %s", path, buf_text(&why));
}

static const char *find_config_file(const struct settings *s, char **environment)
{
	const struct bytes prefix = bytes_text(VARIABLE_PREFIX "CONFIG_FILE=");

	if (s->values[FLAG_CONFIG_FILE] != NULL)
		return s->values[FLAG_CONFIG_FILE];
	for (char **variable = environment; *variable != NULL; variable++)
		if (bytes_begins(bytes_text(*variable), prefix))
			return *variable + prefix.size;
	return NULL;
}

static void read_flags_and_file(struct settings *s, char **argv, char **environment)
{
	struct settings file = { 0 };
	const char *path;
	bool has_file;

	read_flags(s, argv);
	path = find_config_file(s, environment);
	has_file = path != NULL && path[0] != '\0';
	for (char **variable = environment; *variable != NULL; variable++)
		if (strncmp(*variable, VARIABLE_PREFIX, strlen(VARIABLE_PREFIX)) == 0)
			read_variable(s, *variable, has_file);
	if (!has_file)
		return;
	read_config_file(&file, path);
	for (enum flag_id id = 0; id < FLAG_COUNT; id++)
		if (id != FLAG_CONFIG_FILE && s->values[id] != NULL)
			log_warnx("--%s is ignored when a configuration file is given", etcd_flags[id].name);
	for (size_t i = 0; i < s->own.count; i++)
		arguments_add(&file.own, "%s", s->own.list[i]);
	settings_free(s);
	*s = file;
}

/* Takes --holdfast-check out of the flags for holdfastd. Returns its value, which the caller frees; NULL if it was not given. */
static char *take_check_flag(struct arguments *own)
{
	const size_t size = strlen(CHECK_FLAG);
	char *value = NULL;
	size_t kept = 0;

	for (size_t i = 0; i < own->count; i++) {
		char *flag = own->list[i];

		if (strncmp(flag, CHECK_FLAG, size) != 0 || (flag[size] != '\0' && flag[size] != '=')) {
			own->list[kept++] = flag;
			continue;
		}
		free(value);
		value = xstrdup(flag[size] == '=' ? flag + size + 1 : "true");
		free(flag);
	}
	if (value != NULL)
		own->list[own->count = kept] = NULL;
	return value;
}

static void read_running_etcd(struct settings *s, const char *pid)
{
	struct arguments command_line = { 0 }, environment = { 0 };
	struct settings running = { 0 };

	for (enum flag_id id = 0; id < FLAG_COUNT; id++)
		if (s->values[id] != NULL)
			log_warnx("--%s is ignored when the pid of etcd is given", etcd_flags[id].name);
	running_etcd_read(pid, &command_line, &environment);
	read_flags_and_file(&running, command_line.list, environment.list);
	for (size_t i = 0; i < s->own.count; i++)
		arguments_add(&running.own, "%s", s->own.list[i]);
	arguments_free(&command_line);
	arguments_free(&environment);
	settings_free(s);
	*s = running;
}

void command_line_read(struct settings *s, char **argv, char **environment)
{
	char *check;

	read_flags_and_file(s, argv, environment);
	if ((check = take_check_flag(&s->own)) == NULL)
		return;
	if (check[0] != '\0' && check[strspn(check, "0123456789")] == '\0')
		read_running_etcd(s, check);
	else if (strcmp(check, "true") != 0)
		refuse_flag("invalid value, expected none or the pid of etcd for flag", OWN_PREFIX "check");
	s->checks = true;
	free(check);
}
