#define _GNU_SOURCE
#include "ctl/cli/settings.h"

#include <ctype.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/text/ini_file.h"
#include "ctl/io/input.h"
#include "ctl/cli/options.h"
#include "ctl/io/output.h"

#define SYSTEM_FILE SETTINGS_FOLDER "/client.conf"
#define NAME_BYTES 48

static const char *token;
static bool from_etcdctl[OPTIONS];
/* The endpoints and credentials that the command line leaves to the file of its --config. */
static bool left_to_file[OPT_CONFIG];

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

/* OPT_CONFIG if there is none of that name. */
static enum option_id find_setting(const char *section, const char *name)
{
	char known[NAME_BYTES];
	enum option_id id = 0;

	while (id < OPT_CONFIG && (*section != '\0' || strcmp(name, spell_setting(id, false, known)) != 0))
		id++;
	return id;
}

static bool is_client_setting(const char *section, const char *name)
{
	return find_setting(section, name) != OPT_CONFIG;
}

static bool is_setting_in_effect(enum option_id id, const char *value)
{
	struct stat a, b;

	return strcmp(value, option_text(id)) == 0 ||
	       (stat(value, &a) == 0 && stat(option_text(id), &b) == 0 && a.st_dev == b.st_dev &&
		   a.st_ino == b.st_ino);
}

/* The job of lock, run or watch has variables that its user never set, and its own file may mean another cluster. That file cannot
 * simply win: the variables would fill its gaps, and so send one cluster's token to the other. */
static void warn_of_overriding_variable(enum option_id id, const char *value, const char *origin)
{
	const bool is_token = id == OPT_TOKEN_FILE && token != NULL;
	char name[NAME_BYTES];

	if (is_token ||
	    (find_variable(spell_setting(id, true, name)) != NULL && !is_setting_in_effect(id, value)))
		remark("warning: %s is overridden by the variable %s; to use another cluster, unset all "
		       "HOLDFAST_ variables",
		    origin, is_token ? "HOLDFAST_TOKEN" : name);
}

/* Each endpoint may have quotation marks of its own. */
static bool check_client_value(enum option_id id, struct bytes value, const char *name, struct buf *why)
{
	if (value.size == 0)
		buf_printf(why, "%s has no value; remove the line, or comment it out", name);
	else if (encoding_begins_with_curly_quote(value))
		buf_printf(why, "%s " ENCODING_CURLY, name);
	else if (id != OPT_ENDPOINTS && encoding_begins_with_quote(value))
		buf_printf(why, "%s begins with a quotation mark, which must be closed at its end", name);
	else
		return true;
	return false;
}

static bool on_client_setting(void *arg, const struct ini_entry *e, struct buf *why)
{
	const struct settings_file *file = arg;
	enum option_id id = find_setting(e->section, e->name);
	char *origin, *value;

	if (id == OPT_CONFIG) {
		buf_printf(why, "there is no setting \"%s\"; see holdfastctl(1)", e->name);
		return false;
	}
	if (!check_client_value(id, encoding_strip(bytes_text(e->value)), e->name, why))
		return false;
	origin = xasprintf("%s:%u: %s", file->path, e->line, e->name);
	value = ini_file_expand(file->path, e->value);
	if (!file->decided[id])
		option_set(id, value, origin);
	if (left_to_file[id])
		warn_of_overriding_variable(id, value, origin);
	free(value);
	free(origin);
	return true;
}

/*
 * A file that nobody has named may be absent. It may also be out of reach, as the caller's home is after sudo. But if it is
 * there, it may name another cluster than the default, so only other endpoints make up for it.
 */
static void on_unreadable_settings(const char *path, int error, bool required)
{
	bool there = access(path, F_OK) == 0, needed = !option_given(OPT_ENDPOINTS);

	if (required || (there && needed))
		quit(
		    EXIT_USAGE, "cannot read %s: %s; name another file with --config", path, strerror(error));
	if (there || (needed && error != ENOENT && error != ENOTDIR))
		remark("cannot read %s: %s; continuing without it", path, strerror(error));
}

static void take_settings_file(const char *path, bool required)
{
	struct settings_file file = { .path = path };
	SCOPED_BUF why = { 0 };
	enum err e;

	for (enum option_id id = 0; id < OPT_CONFIG; id++)
		file.decided[id] = option_given(id);
	e = ini_file_read(
	    path, &(struct ini_syntax){ .knows = is_client_setting }, on_client_setting, &file, &why);
	if (e == ERR_BAD_REQUEST)
		quit(EXIT_USAGE, "%s", buf_text(&why));
	if (e != ERR_OK)
		on_unreadable_settings(path, errno, required);
}

/* init makes a folder for each client, which may stand for its file. */
static void take_named_file(const char *named)
{
	struct stat s;
	SCOPED_TEXT path =
	    xasprintf("%s%s", named, stat(named, &s) == 0 && S_ISDIR(s.st_mode) ? "/client.conf" : "");

	take_settings_file(path, true);
}

/* On the machine of a node from init, root acts with that node's certificate. Whoever names a CA or a certificate has other plans. */
static void take_node_file(void)
{
	const char *path = SETTINGS_NODE_FOLDER "/client.conf";

	if (option_given(OPT_TLS_CA) || option_given(OPT_TLS_CERTIFICATE))
		return;
	if (access(path, R_OK) == 0)
		take_settings_file(path, true);
	else if (access(path, F_OK) == 0 && !option_given(OPT_ENDPOINTS))
		quit(EXIT_USAGE, "only root can read %s; try sudo, or name a client's file with --config",
		    path);
}

static void take_usual_files(void)
{
	const char *base = find_variable("XDG_CONFIG_HOME"), *home = find_variable("HOME");

	if (base != NULL || home != NULL) {
		SCOPED_TEXT path = base != NULL ? xasprintf("%s/holdfast/client.conf", base)
						: xasprintf("%s/.config/holdfast/client.conf", home);

		take_settings_file(path, false);
	}
	take_settings_file(SYSTEM_FILE, false);
	take_node_file();
}

static void read_etcdctl_variable(enum option_id id, const char *name)
{
	from_etcdctl[id] = !option_given(id) && find_variable(name) != NULL;
	if (from_etcdctl[id])
		option_set(id, find_variable(name), name);
}

void settings_gather(void)
{
	const char *yes = find_variable("HOLDFAST_YES");

	for (enum option_id id = OPT_ENDPOINTS; id <= OPT_TLS_KEY; id++)
		left_to_file[id] = option_given(OPT_CONFIG) && !option_given(id);
	if (!option_given(OPT_TOKEN_FILE))
		token = find_variable("HOLDFAST_TOKEN");
	for (enum option_id id = 0; id <= OPT_CONFIG; id++)
		take_variable(id);
	take_variable(OPT_FENCE);
	read_etcdctl_variable(OPT_CACERT, "ETCDCTL_CACERT");
	read_etcdctl_variable(OPT_CERT, "ETCDCTL_CERT");
	read_etcdctl_variable(OPT_KEY, "ETCDCTL_KEY");
	if (yes != NULL && strcmp(yes, "1") == 0)
		take_variable(OPT_YES);
	if (option_given(OPT_CONFIG))
		take_named_file(option_text(OPT_CONFIG));
	else
		take_usual_files();
}

bool settings_is_from_etcdctl(enum option_id id)
{
	return from_etcdctl[id];
}

const char *settings_token_variable(void)
{
	return token;
}

/* Links stay, because a secret is often rotated by pointing a link elsewhere. The caller frees the result. */
static char *make_path_absolute(const char *path)
{
	SCOPED_TEXT directory = *path == '/' || path_is_standard(path) ? NULL : get_current_dir_name();

	return directory != NULL ? xasprintf("%s/%s", directory, path) : xstrdup(path);
}

void settings_export(void)
{
	char name[NAME_BYTES];

	/* A variable that lost against --token-file here would win in the child. */
	if (token == NULL)
		unsetenv("HOLDFAST_TOKEN");
	for (enum option_id id = 0; id <= OPT_CONFIG; id++) {
		if (id == OPT_OUTPUT || !option_given(id))
			continue;
		SCOPED_TEXT path =
		    option_rows[id].kind == KIND_PATH ? make_path_absolute(option_text(id)) : NULL;

		setenv(spell_setting(id, true, name), path != NULL ? path : option_text(id), 1);
	}
}
