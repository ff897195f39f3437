#include "ctl/settings.h"

#include <ctype.h>
#include <errno.h>
#include <ini.h>
#include <stdlib.h>
#include <string.h>

#include "ctl/input.h"
#include "ctl/options.h"
#include "ctl/output.h"

#define SYSTEM_FILE "/etc/holdfast/client.conf"
#define NAME_BYTES 48
#define TOKEN_BYTES_MOST 1024
#define LINE_BYTES_MOST 16384

static const char *token;

struct settings_file {
	const char *path;
	bool decided[OPT_CONFIG]; /* by a stronger source */
};

/* "token-file" is token_file in a file, and HOLDFAST_TOKEN_FILE in the environment. */
static const char *spell_setting(enum option_id id, bool variable, char out[NAME_BYTES])
{
	snprintf(out, NAME_BYTES, "%s%s", variable ? "holdfast_" : "", option_rows[id].name);
	for (char *at = out; *at != '\0'; at++)
		*at = *at == '-' ? '_' : variable ? (char)toupper(*at) : *at;
	return out;
}

static const char *find_variable(const char *name)
{
	const char *value = getenv(name);

	return value != NULL && *value != '\0' ? value : NULL;
}

static void take_variable(enum option_id id)
{
	char name[NAME_BYTES];
	const char *value = find_variable(spell_setting(id, true, name));

	if (value != NULL && !option_given(id))
		option_set(id, value, name);
}

static int on_client_setting(void *arg, const char *section, const char *name, const char *value)
{
	const struct settings_file *file = arg;
	char known[NAME_BYTES];

	for (enum option_id id = 0; id < OPT_CONFIG && *section == '\0'; id++)
		if (strcmp(name, spell_setting(id, false, known)) == 0) {
			if (!file->decided[id])
				option_set(id, value, file->path);
			return 1;
		}
	return 0;
}

static void take_settings_file(const char *path, bool required)
{
	struct settings_file file = { .path = path };
	int line;

	for (enum option_id id = 0; id < OPT_CONFIG; id++)
		file.decided[id] = option_given(id);
	ini_max_line = LINE_BYTES_MOST;
	ini_allow_multiline = false;
	line = ini_parse(path, on_client_setting, &file);
	if (line > 0)
		quit(EXIT_USAGE, "%s:%d: this is not a known NAME = VALUE; see holdfastctl(1)", path, line);
	if (line < 0 && (required || (errno != ENOENT && errno != ENOTDIR)))
		quit(
		    EXIT_USAGE, "cannot read %s: %s; name another file with --config", path, strerror(errno));
}

static void take_usual_files(void)
{
	const char *base = find_variable("XDG_CONFIG_HOME"), *home = find_variable("HOME");

	if (base != NULL || home != NULL) {
		char *path = base != NULL ? xasprintf("%s/holdfast/client.conf", base)
					  : xasprintf("%s/.config/holdfast/client.conf", home);

		take_settings_file(path, false);
		free(path);
	}
	take_settings_file(SYSTEM_FILE, false);
}

void settings_gather(void)
{
	if (!option_given(OPT_TOKEN_FILE))
		token = find_variable("HOLDFAST_TOKEN");
	for (enum option_id id = 0; id <= OPT_CONFIG; id++)
		take_variable(id);
	take_variable(OPT_FENCE);
	if (option_given(OPT_CONFIG))
		take_settings_file(option_text(OPT_CONFIG), true);
	else
		take_usual_files();
}

const char *settings_token(void)
{
	static struct buf content;

	if (token == NULL && option_given(OPT_TOKEN_FILE)) {
		input_read(option_text(OPT_TOKEN_FILE), TOKEN_BYTES_MOST, &content);
		while (content.size > 0 && isspace(content.data[content.size - 1]))
			content.size--;
		token = buf_text(&content);
	}
	if (token != NULL && (*token == '\0' || strpbrk(token, " \t\r\n") != NULL))
		quit(EXIT_USAGE, "the token must be one word; check --token-file or HOLDFAST_TOKEN");
	return token;
}

void settings_export(void)
{
	char name[NAME_BYTES];

	/* A variable that lost against --token-file here would win in the child. */
	if (token != getenv("HOLDFAST_TOKEN"))
		unsetenv("HOLDFAST_TOKEN");
	for (enum option_id id = 0; id <= OPT_CONFIG; id++) {
		if (id == OPT_OUTPUT || !option_given(id))
			continue;
		char *path = option_rows[id].kind == KIND_PATH ? realpath(option_text(id), NULL) : NULL;

		setenv(spell_setting(id, true, name), path != NULL ? path : option_text(id), 1);
		free(path);
	}
}
