#define _GNU_SOURCE /* vasprintf */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sysexits.h>
#include <unistd.h>

#include "common/net/addr.h"
#include "common/text/quantity.h"
#include "common/conf/conf_input.h"
#include "common/report/etcd_words.h"
#include "common/text/escape.h"
#include "daemon/args.h"
#include "daemon/args_names.h"

struct scan {
	char **next;
	const char *flag; /* the current argument, as given */
	const char *value; /* the text after its '='; NULL: none */
	char *name; /* of the flag, without dashes and value, with '-' for '_' */
	enum args_what what;
	const char *path;
	struct args_offline offline;
	bool recovers; /* --recover-alone was given */
	bool resets; /* --reset-access was given */
	const char *data; /* the positional argument; NULL: none yet */
	bool bound; /* the peer address was set by --bind or BIND */
	bool given[CONF_OPTIONS]; /* the options that this layer has set so far */
	bool quiet; /* the same arguments were read before, so don't warn again */
};

__attribute__((noreturn, format(printf, 2, 3))) static void refuse(int status, const char *format, ...)
{
	struct buf line = { 0 };
	va_list ap;
	char *text;

	va_start(ap, format);
	if (etcd_words_apply())
		fatalx(EXIT_FAILURE, "%s", etcd_words_vprintf(format, ap).text);
	if (vasprintf(&text, format, ap) == -1)
		abort();
	va_end(ap);
	escape_text(&line, bytes_text(text), "\\");
	fprintf(stderr, "holdfastd: %s\n", buf_text(&line));
	_exit(status);
}

static const char *value_of(struct scan *s)
{
	if (s->value != NULL)
		return s->value;
	if (*s->next == NULL)
		refuse(EX_USAGE, "%s needs a value", s->flag);
	return *s->next++;
}

static size_t find_option(const char *section, const char *name)
{
	const struct conf_option *o;
	size_t n = 0;

	while (
	    (o = conf_option(n)) != NULL && (strcmp(o->section, section) != 0 || strcmp(o->name, name) != 0))
		n++;
	return n;
}

/* The origin is the flag or variable as written, up to the '='. */
static void note_flag_origin(const struct scan *s, struct conf *c, size_t option)
{
	SCOPED_TEXT origin = xasprintf("%.*s", (int)strcspn(s->flag, "="), s->flag);

	conf_set_origin(c, conf_option(option), origin);
}

/* Puts the flag before *why, which begins with the name of the option. The program etcd has respelled the value, so that is left out. */
static const char *explain_flag(const struct scan *s, struct buf *why)
{
	SCOPED_TEXT said = xstrdup(buf_text(why));

	buf_clear(why);
	if (etcd_words_apply() && s->flag[0] == '-' && said[0] == '[')
		buf_append_text(why,
		    etcd_words_printf("-%.*s: [%s", (int)strcspn(s->flag + 1, "="), s->flag + 1, said + 1)
			.text);
	else
		buf_printf(why, "%s: %s", s->flag, said);
	return buf_text(why);
}

/* `before` is put before the value. Quotation marks reach a value from files like Docker's --env-file. */
static void set_from_flag(struct scan *s, struct conf *c, const char *section, const char *name,
    const char *before, const char *literal)
{
	size_t option = find_option(section, name);
	char *clean = conf_input_clean(literal), *value = xasprintf("%s%s", before, clean);
	struct buf why = { 0 };

	/* A list from the layer below is replaced, not extended. */
	if (!s->given[option])
		conf_reset(c, section, name);
	s->given[option] = true;
	if (conf_input_set(c, conf_option(option), &(struct conf_input){ .value = value, .literal = literal },
		&why) != ERR_OK)
		refuse(EX_CONFIG, "%s", explain_flag(s, &why));
	if (why.size > 0 && !s->quiet)
		log_warnx("%s", explain_flag(s, &why));
	buf_free(&why);
	free(value);
	free(clean);
	note_flag_origin(s, c, option);
}

static void set_by(struct scan *s, struct conf *c, const struct other_name *n, const char *value)
{
	set_from_flag(s, c, n->section, n->option, n->before, value);
	if (strcmp(n->section, "peer") == 0)
		s->bound = strcasecmp(n->name, "bind") == 0;
}

/* Returns false if the flag doesn't set an option. */
static bool take_option(struct scan *s, struct conf *c)
{
	const struct other_name *n = names_find(s->name);
	const struct conf_option *o = names_find_option(s->name);

	if (n != NULL) {
		set_by(s, c, n, n->alone != NULL && s->value == NULL ? n->alone : value_of(s));
		return true;
	}
	if (o == NULL)
		return false;
	set_from_flag(s, c, o->section, o->name, "", value_of(s));
	if (strcmp(o->section, "peer") == 0 && strcmp(o->name, "listen") == 0)
		s->bound = false;
	return true;
}

static uint64_t number_of(struct scan *s, uint64_t most)
{
	uint64_t n;

	if (!quantity_parse_count(bytes_text(value_of(s)), &n) || n == 0 || n > most)
		refuse(EX_USAGE, "%s needs a number from 1 to %" PRIu64 ", in digits", s->flag, most);
	return n;
}

/* Returns false if the flag is a command of its own. */
static bool take_modifier(struct scan *s, enum args_what what)
{
	if (what == ARGS_RUN)
		s->path = value_of(s);
	else if (what == ARGS_YES)
		s->offline.yes = true;
	else if (what == ARGS_REVISION_FLOOR)
		s->offline.revision_floor = number_of(s, UINT64_C(1) << 53);
	else if (what == ARGS_REVISION_BASE)
		s->offline.revision_base = number_of(s, UINT64_C(1) << 53);
	else if (what == ARGS_UNTIL)
		s->offline.until = value_of(s);
	else if (what == ARGS_FOLLOW)
		s->offline.follows = true;
	else if (what == ARGS_FORCE)
		s->offline.forces = true;
	else
		return false;
	return true;
}

/* Returns false if the flag is not a command. */
static bool take_command(struct scan *s)
{
	const struct command *c = names_find_command(s->name);

	if (c == NULL)
		return false;
	if (c->value == NULL && s->value != NULL)
		refuse(EX_USAGE, "%s takes no value", s->flag);
	if (take_modifier(s, c->what))
		return true;
	if (c->what == ARGS_RELOAD)
		s->offline.pid = (int)number_of(s, INT32_MAX);
	if (c->what == ARGS_RESTORE)
		s->offline.file = value_of(s);
	if (c->what == ARGS_MAKE_SECRET)
		s->offline.secret = value_of(s);
	s->offline.promotes |= c->what == ARGS_PROMOTE;
	s->recovers |= c->what == ARGS_RECOVER;
	s->resets |= c->what == ARGS_RESET_ACCESS;
	s->what = c->what;
	return true;
}

static void check_target_commands(const struct scan *s)
{
	const struct args_offline *o = &s->offline;

	if ((o->until != NULL || o->follows) && o->file == NULL)
		refuse(EX_USAGE, "--until and --follow can only be used with --restore TARGET");
	if (o->follows && (o->until != NULL || o->revision_floor != 0 || o->revision_base != 0))
		refuse(
		    EX_USAGE, "--follow can't be combined with --until, --revision-floor or --revision-base");
	if (o->promotes && (o->file != NULL || s->recovers || s->resets || o->secret != NULL || o->pid != 0))
		refuse(EX_USAGE, "--promote can't be combined with another command");
	if (o->forces && !o->promotes)
		refuse(EX_USAGE, "--force can only be used with --promote");
}

/* Commands that change data must be unambiguous. */
static void check_commands(const struct scan *s)
{
	if (s->offline.file != NULL && s->recovers)
		refuse(EX_USAGE, "--restore and --recover-alone can't be combined");
	if (s->offline.secret != NULL &&
	    (s->offline.file != NULL || s->recovers || s->what == ARGS_TEST || s->what == ARGS_PRINT))
		refuse(EX_USAGE, "--make-secret can't be combined with another command");
	if (s->resets && (s->offline.file != NULL || s->recovers || s->offline.secret != NULL))
		refuse(EX_USAGE, "--reset-access can't be combined with another command");
	if (s->offline.yes && !s->recovers)
		refuse(EX_USAGE, "--yes can only be used with --recover-alone");
	if (s->offline.revision_floor != 0 && s->offline.file == NULL && !s->recovers)
		refuse(EX_USAGE, "--revision-floor can only be used with --restore or --recover-alone");
	if (s->offline.revision_base != 0 && s->offline.file == NULL && !s->recovers)
		refuse(EX_USAGE, "--revision-base can only be used with --restore or --recover-alone");
	if (s->offline.revision_base != 0 && s->offline.revision_floor != 0)
		refuse(EX_USAGE, "--revision-base and --revision-floor can't be combined");
	if (s->offline.pid != 0 &&
	    (s->offline.file != NULL || s->recovers || s->resets || s->offline.secret != NULL))
		refuse(EX_USAGE, "--reload can't be combined with another command");
}

__attribute__((noreturn)) static void refuse_unknown(const struct scan *s)
{
	char *nearest = names_nearest(s->name);

	refuse(EX_USAGE, "there is no flag %s; the nearest is --%s%s (--help lists all)", s->flag,
	    etcd_words_apply() ? "holdfast-" : "", nearest);
}

/* A first argument like "status" is meant as a command. It must not create a directory and start a node there. */
static void refuse_command_word(const struct scan *s)
{
	SCOPED_TEXT plain = names_plain(s->flag);
	const struct command *c = names_find_command(plain);

	if (c != NULL && strcmp(c->word, plain) == 0)
		refuse(
		    EX_USAGE, "there is no command \"%s\": did you mean holdfastd --%s?", s->flag, c->word);
	if (strcmp(plain, "status") == 0)
		refuse(EX_USAGE, "there is no command \"status\": ask the running node with curl "
				 "http://HOST:PORT/v1/status");
}

static void take_data_directory(struct scan *s, struct conf *c)
{
	if (s->data != NULL)
		refuse(EX_USAGE, "unexpected argument \"%s\": the data directory is already set to %s",
		    s->flag, s->data);
	s->data = s->flag;
	set_from_flag(s, c, "node", "data", "", s->flag);
}

/* The program etcd passes a flag with its prefix, so that a refusal names it as it was typed. */
static const char *skip_dashes(const char *flag)
{
	const struct bytes prefix = bytes_text("--holdfast-");

	if (etcd_words_apply() && bytes_begins(bytes_text(flag), prefix))
		return flag + prefix.size;
	return flag + (flag[1] == '-' ? 2 : 1);
}

static void take_flag(struct scan *s, struct conf *c)
{
	const char *name = skip_dashes(s->flag), *equals = strchr(name, '=');
	char *bare = equals == NULL ? xstrdup(name) : xasprintf("%.*s", (int)(equals - name), name);

	s->value = equals == NULL ? NULL : equals + 1;
	s->name = names_plain(bare);
	free(bare);
	if (s->name[0] == '\0' || (!take_command(s) && !take_option(s, c)))
		refuse_unknown(s);
	free(s->name);
}

static void scan(struct scan *s, char **argv, struct conf *c)
{
	s->next = argv + 1;
	if ((s->flag = *s->next) != NULL && s->flag[0] != '\0' && access(s->flag, F_OK) == -1)
		refuse_command_word(s);
	while (s->what != ARGS_HELP && s->what != ARGS_VERSION && s->what != ARGS_BUILD && *s->next != NULL) {
		s->flag = *s->next++;
		if (s->flag[0] == '-')
			take_flag(s, c);
		else
			take_data_directory(s, c);
	}
}

/* A variable without our prefix may be meant for another program. */
static void set_by_variable(struct scan *s, struct conf *c, const struct other_name *v, const char *value)
{
	const struct conf_option *o = conf_option(find_option(v->section, v->option));
	SCOPED_TEXT origin = xstrdup(conf_origin(c, o) != NULL ? conf_origin(c, o) : "");
	const bool is_from_file = strchr(origin, ':') != NULL;
	SCOPED_BUF before = { 0 }, after = { 0 };

	conf_put_value(c, o, &before);
	set_by(s, c, v, value);
	conf_put_value(c, o, &after);
	if (is_from_file && !bytes_begins(bytes_text(s->flag), bytes_text("HOLDFAST_")) &&
	    !bytes_equal(buf_bytes(&before), buf_bytes(&after)))
		log_warnx("the environment variable %s overrides %s, and changes [%s] %s from %s to %s; "
			  "unset it if it is meant for another program",
		    s->flag, origin, o->section, o->name, buf_text(&before), buf_text(&after));
}

static void take_variables(struct scan *s, struct conf *c, const char *prefix)
{
	const struct other_name *v;

	for (size_t i = 0; (v = names_variable(i)) != NULL; i++) {
		SCOPED_TEXT name = xasprintf("%s%s", prefix, v->name);
		const char *value = getenv(s->flag = name);
		SCOPED_TEXT clean = conf_input_clean(value != NULL ? value : "");

		if (value != NULL && clean[0] != '\0')
			set_by_variable(s, c, v, value);
	}
	s->flag = NULL;
}

static bool holds_node(const char *data)
{
	SCOPED_TEXT id = conf_input_stored_id(data);

	return id != NULL;
}

/* A container may have its data in the image's default directory, although its file names another: an older image sets
 * DATA_DIR. Such a node must not start empty. */
static void stay_with_data(struct conf *c, const char *usual)
{
	if (usual[0] != '\0' && holds_node(usual) && !conf_input_has_identity(c->node_data)) {
		log_warnx("[node] data: the node's data is in %s, so %s is not used; move it while the node "
			  "is stopped",
		    usual, c->node_data);
		free(c->node_data);
		c->node_data = xstrdup(usual);
	}
}

static enum err read_files(const struct scan *s, struct conf *c, struct buf *why)
{
	const char *path = s->path != NULL ? s->path : ARGS_CONF_PATH;

	if (s->path == NULL && access(path, F_OK) == -1)
		return ERR_OK;
	return conf_read(c, path, why);
}

/* As in raft-kv-example, whose nodes are named after the address that they bind. */
static enum err name_after_peer(struct conf *c, struct buf *why)
{
	SCOPED_TEXT address = addr_reachable(c->peer_listen);

	return conf_set(c, "node", "id", address, why);
}

/* --restore TARGET --follow is another way to write [backup] follow. */
static void take_followed_target(struct scan *s, struct conf *c)
{
	const char *url = s->offline.file;
	SCOPED_TEXT here = url[0] == '/' || strstr(url, "://") != NULL ? NULL : getcwd(NULL, 0);
	SCOPED_TEXT before = here != NULL ? xasprintf("%s/", here) : xstrdup("");

	s->flag = "--restore";
	set_from_flag(s, c, "backup", "follow", before, url);
	if (s->what == ARGS_RESTORE)
		s->what = ARGS_RUN;
}

static bool needs_conf(enum args_what what)
{
	return what != ARGS_RELOAD && what != ARGS_MAKE_SECRET && what != ARGS_HELP && what != ARGS_VERSION &&
	       what != ARGS_BUILD;
}

/* Flags win over variables, variables over files, and files over default variables. But a flag may name the file, so
 * the flags are read both before and after the files. */
static enum err read_all(struct scan *s, char **argv, struct conf *c, struct buf *why)
{
	struct conf *from_flags = conf_new();
	struct scan below = { 0 }, above = { 0 }, again = { 0 };
	const size_t data = find_option("node", "data");
	char *usual;
	enum err e;

	*s = (struct scan){ .quiet = true };
	/* This first pass finds the commands, the name of the file, and mistakes. */
	scan(s, argv, from_flags);
	conf_free(from_flags);
	check_commands(s);
	check_target_commands(s);
	if (!needs_conf(s->what))
		return ERR_OK;
	take_variables(&below, c, ARGS_DEFAULT_PREFIX);
	usual = xstrdup(c->node_data);
	if ((e = read_files(s, c, why)) == ERR_OK)
		take_variables(&above, c, "");
	if (e == ERR_OK && !s->given[data] && !above.given[data])
		stay_with_data(c, usual);
	free(usual);
	if (e != ERR_OK)
		return e;
	again.bound = above.bound || below.bound;
	scan(&again, argv, c);
	if (s->offline.follows)
		take_followed_target(s, c);
	if (again.bound && c->node_id[0] == '\0' && (e = name_after_peer(c, why)) != ERR_OK)
		return e;
	return conf_complete(c, why);
}

enum args_what args_read(char **argv, struct conf **conf, struct args_offline *offline)
{
	struct conf *c = conf_new();
	struct buf why = { 0 };
	struct scan s;
	enum err e = read_all(&s, argv, c, &why);

	if (e != ERR_OK)
		refuse(e == ERR_PERMISSION ? EX_NOPERM : EX_CONFIG, "%s", buf_text(&why));
	buf_free(&why);
	if (!needs_conf(s.what)) {
		conf_free(c);
		c = NULL;
	}
	*conf = c;
	*offline = s.offline;
	return s.what;
}

/* The flags were checked at the start, so mistakes can only be in the files. */
enum err args_reload(char **argv, struct conf **conf, struct buf *why)
{
	struct conf *c = conf_new();
	struct scan s;
	enum err e = read_all(&s, argv, c, why);

	if (e != ERR_OK) {
		conf_free(c);
		c = NULL;
	}
	*conf = c;
	return e;
}
