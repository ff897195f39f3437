/* Prints docs/man/holdfast.conf.5 ("5" as argument) or docs/man/holdfastd.8 ("8") from the tables of options and flags. */
#include <stdio.h>
#include <string.h>

#include "common/conf/conf.h"

/* Prints text with the characters escaped that are special in roff. */
static void print_text(const char *text)
{
	for (; *text != '\0'; text++)
		switch (*text) {
		case '-':
			fputs("\\-", stdout);
			break;
		case '\\':
			fputs("\\e", stdout);
			break;
		case '\'':
			fputs("\\(aq", stdout);
			break;
		default:
			putchar(*text);
		}
}

static const char *effect_text(enum conf_effect e)
{
	switch (e) {
	case CONF_LIVE:
		return "A change takes effect on reload.";
	case CONF_HTTP:
		return "A change replaces the HTTP workers.";
	case CONF_CONSENSUS:
		return "A change replaces the consensus worker.";
	case CONF_BACKUP:
		return "A change replaces the backup worker.";
	case CONF_WORKERS:
		return "A change replaces all workers.";
	case CONF_NEVER:
		return "A change requires a restart.";
	}
	return "";
}

static const char *const rank_texts[] = {
	[CONF_RANK_BASIC] = "Basic option",
	[CONF_RANK_ADVANCED] = "Advanced option",
	[CONF_RANK_ETCD_MODE] = "Set by etcd mode",
};

static const char *type_text(const char *type)
{
	static const char *const texts[][2] = {
		{ "text", "Text" },
		{ "path", "A path" },
		{ "names", "A list of names" },
		{ "cpus", "A list of CPU numbers" },
		{ "origins", "A list of origins" },
		{ "probes", "One of open, protected" },
		{ "number", "A number" },
		{ "span", "A duration: 500ms, 10s, 1h30m, 1d" },
		{ "silence", "A duration such as 10m, or never" },
		{ "bytes", "Bytes: 4096, 64KiB, 2MiB, 1GiB" },
		{ "size", "Bytes: 4096, 64KiB, 1MiB" },
		{ "bool", "Either yes or no" },
		{ "addr", "HOST:PORT, [IPV6]:PORT or :PORT" },
		{ "members", "ID=HOST:PORT, ID=HOST:PORT ..." },
		{ "url", "HOST:PORT, http://HOST:PORT or https://HOST:PORT" },
		{ "urls", "HOST:PORT, https://HOST:PORT ..." },
		{ "listeners", "HOST:PORT, tls://HOST:PORT, unix:PATH ..." },
		{ "file", "A file, which is read again on SIGHUP" },
		{ "key", "A file that other users cannot read, which is read again on SIGHUP" },
		{ "protect", "One of auto, offer, require" },
		{ "clients", "One of no, ask, require" },
		{ "protocol", "One of 1.2, 1.3" },
		{ "level", "One of error, warn, info, debug" },
		{ "repair", "One of auto, yes, no" },
		{ "dialects", "Either all, none, or a list: m2, hraft ..." },
		{ "follower", "One of as-documented, forward, redirect" },
	};

	for (size_t i = 0; i < countof(texts); i++)
		if (strcmp(texts[i][0], type) == 0)
			return texts[i][1];
	return type;
}

static bool has_bounds(const struct conf_option *o)
{
	return strcmp(o->type, "number") == 0 || strcmp(o->type, "span") == 0 ||
	       strcmp(o->type, "bytes") == 0 || strcmp(o->type, "size") == 0;
}

static void print_option(const struct conf_option *o)
{
	printf(".TP\n.B ");
	print_text(o->name);
	printf("\n");
	print_text(o->doc);
	printf("\n.br\n%s.\n", rank_texts[o->rank]);
	print_text(type_text(o->type));
	if (has_bounds(o))
		printf("; from %s to %s", o->min, o->max);
	if (o->preset[0] != '\0') {
		printf("; by default ");
		print_text(o->preset);
	}
	printf(".\n");
	print_text(effect_text(o->effect));
	printf("\n");
}

static void print_options(void)
{
	const struct conf_option *o;
	const char *section = "";

	for (size_t n = 0; (o = conf_option(n)) != NULL; n++) {
		if (strcmp(o->section, section) != 0)
			printf(".SS [%s]\n", section = o->section);
		print_option(o);
	}
}

static void print_values(void)
{
	fputs(
	    ".SH VALUES\n"
	    "Files are UTF-8, with or without a byte order mark, and their lines end with LF or CR LF.\n"
	    "Blanks and straight quotation marks around a value are removed, in flags and variables too.\n"
	    "A value that begins with a typographic quotation mark is refused.\n"
	    "In a file, quotation marks protect # and ; in a value. Double a quotation mark to include it.\n"
	    ".TP\n.B Times\n"
	    "500ms, 1.5s, 5 s, 1h30m, 1d. The units are ns, us, ms, s, m, h, d and w, or words like min and "
	    "days.\n"
	    ".TP\n.B Sizes\n"
	    "4096, 512 MiB, 1.5GiB, 1GB. KiB, MiB, GiB and TiB are powers of 1024, and so are K, M, G and "
	    "T.\n"
	    "kB, MB, GB and TB are powers of 1000.\n"
	    ".TP\n.B Addresses\n"
	    "The default port is 8080 for HTTP and 9000 for peers.\n"
	    "An advertised host defaults to the port of its listener.\n"
	    "A URL may end with a slash, and its default port is 80 or 443.\n"
	    ".TP\n.B Paths\n"
	    "A leading ~ or ~USER expands to a home directory. Variables are not expanded.\n"
	    ".TP\n.B Lists\n"
	    "Commas separate the items. After a comma, a list may continue on an indented line.\n"
	    "Brackets around a list are refused.\n"
	    "In a list without commas, a space and ; before what could be another item are ambiguous.\n"
	    "In [cluster] and [node] they are refused. In [http], [peer] and [consul] they begin a comment, "
	    "with a warning.\n"
	    ".PP\n"
	    "If a node already stores its data under a name with literal quotation marks or ~, it keeps that "
	    "name and logs a warning.\n",
	    stdout);
}

static void print_5(void)
{
	fputs(
	    ".\\\" Made from common/conf/option.def by tools/print_man.c (make generate).\n"
	    ".TH HOLDFAST.CONF 5 \"\" holdfast \"File formats\"\n"
	    ".SH NAME\n"
	    "holdfast.conf \\- configuration file for a Holdfast node\n"
	    ".SH SYNOPSIS\n"
	    ".I /etc/holdfast/holdfast.conf\n"
	    ".br\n"
	    ".I /etc/holdfast/conf.d/*.conf\n"
	    ".SH DESCRIPTION\n"
	    "The file consists of sections, named in brackets. Each option is on its own line,\n"
	    ".IR \"name\" \" = \" value ,\n"
	    "which may begin with the section: [http] ui = no.\n"
	    "The file may be UTF\\-8 or UTF\\-16, with any line endings, and is limited to 4 MiB.\n"
	    ".PP\n"
	    "A line that begins with # or ; is a comment.\n"
	    "After a value, a comment begins with a space and ; or with a # surrounded by spaces.\n"
	    "A file may contain each option once, except\n"
	    ".BR members \", \" join \" and \" origins ,\n"
	    "where later lines add to the list.\n"
	    ".PP\n"
	    "The node reads holdfast.conf first, then the files in conf.d in alphabetical order. Later files "
	    "override earlier ones.\n"
	    "Environment variables override files, and flags override both; see\n"
	    ".BR holdfastd (8).\n"
	    "Errors are reported with their file and line. To check a configuration without starting a node, "
	    "run\n"
	    ".BR \"holdfastd \\-t\" .\n"
	    ".PP\n"
	    "On SIGHUP the node reloads its configuration. If the new one is invalid, it keeps the old one.\n"
	    "Workers that are replaced finish their requests first.\n",
	    stdout);
	print_values();
	fputs(".SH OPTIONS\n"
	      "Most installations need only the basic options, which the installed holdfast.conf shows.\n"
	      "Advanced options are for tuning and special cases.\n"
	      "The rest are set by etcd mode, Holdfast's etcd binary, and rarely need setting by hand.\n",
	    stdout);
	print_options();
	fputs(".SH SEE ALSO\n.BR holdfast\\-cluster (7),\n.BR holdfastd (8)\n", stdout);
}

static void print_flags(void)
{
	const struct conf_option *o;

	for (size_t n = 0; (o = conf_option(n)) != NULL; n++) {
		printf(".TP\n.BI \\-\\-%s\\-", o->section);
		for (const char *at = o->name; *at != '\0'; at++)
			fputs(*at == '_' ? "\\-" : (char[]){ *at, '\0' }, stdout);
		printf(" \" %s\"\n[%s] %s\n", o->type, o->section, o->name);
	}
}

struct other_name {
	const char *name, *section, *option, *before, *alone;
};

static void print_other_name(const struct other_name *n, bool flag)
{
	fputs(".TP\n.B ", stdout);
	print_text(flag ? "--" : "");
	print_text(n->name);
	printf("\n[%s] %s", n->section, n->option);
	if (n->alone != NULL)
		printf(" = %s", n->alone);
	else if (n->before[0] != '\0')
		printf(" = %sVALUE", n->before);
	putchar('\n');
}

static void print_other_names(bool wanted_flags)
{
	static const struct {
		bool flag;
		struct other_name name;
	} rows[] = {
#define FLAG(flag, section, option, before, alone) { true, { flag, #section, #option, before, alone } },
#define VARIABLE(variable, section, option, before) { false, { variable, #section, #option, before, NULL } },
#include "common/conf/flag.def"
#undef FLAG
#undef VARIABLE
	};

	for (size_t i = 0; i < countof(rows); i++)
		if (rows[i].flag == wanted_flags)
			print_other_name(&rows[i].name, wanted_flags);
}

static void print_8_beginning(void)
{
	fputs(".\\\" Made from common/conf/option.def and common/conf/flag.def by tools/print_man.c (make "
	      "generate).\n"
	      ".TH HOLDFASTD 8 \"\" holdfast \"System administration\"\n"
	      ".SH NAME\n"
	      "holdfastd \\- a node of a replicated key-value store\n"
	      ".SH SYNOPSIS\n"
	      ".B holdfastd\n"
	      ".RB [ \\-c\n"
	      ".IR path ]\n"
	      ".RB [ \\-t | \\-T | \\-h | \\-V | \\-\\-version ]\n"
	      ".RI [ flag ...]\n"
	      ".RI [ data ]\n"
	      ".br\n"
	      ".B holdfastd\n"
	      ".RI [ flag ...]\n"
	      ".BI \\-\\-restore \" file\"\n"
	      ".I data\n"
	      ".br\n"
	      ".B holdfastd\n"
	      ".RI [ flag ...]\n"
	      ".B \\-\\-recover\\-alone\n"
	      ".RB [ \\-\\-yes ]\n"
	      ".I data\n"
	      ".br\n"
	      ".B holdfastd\n"
	      ".BI \\-\\-make\\-secret \" file\"\n"
	      ".SH DESCRIPTION\n"
	      "Runs a node in the foreground. A supervisor starts one consensus worker and several HTTP "
	      "workers, and "
	      "restarts them when they die.\n"
	      "Log lines go to standard error. If the reader is too slow, lines are dropped and "
	      "counted.\n"
	      "Under systemd the node reports when it is ready, and uses the sockets that systemd passes to "
	      "it.\n",
	    stdout);
}

static void print_commands(void)
{
	fputs(".SH OPTIONS\n"
	      ".TP\n.BR \\-c \", \" \\-\\-config \" \\fIpath\"\n"
	      "The configuration: a file, or a directory with holdfast.conf and conf.d/*.conf.\n"
	      "The directory must contain at least one of these files.\n"
	      "The default is /etc/holdfast, if it exists.\n"
	      ".TP\n.BR \\-t \", \" \\-\\-test\nCheck the configuration, its files and the directories as at "
	      "startup, and exit.\n"
	      "This binds no ports and takes no locks, so the node may be running.\n"
	      ".TP\n.BR \\-T \", \" \\-\\-print\nPrint the whole configuration as a file and exit.\n"
	      ".TP\n.BR \\-h \", \" \\-\\-help\nExplain every option and exit.\n"
	      ".TP\n.B \\-\\-version\nPrint the version and exit.\n"
	      ".TP\n.B \\-V\nPrint the version and how the program was built, and exit.\n"
	      ".TP\n.BI \\-\\-reload \" pid\"\n"
	      "Make the running node reload its configuration, as SIGHUP does, and wait for its workers.\n"
	      "If the reload is rejected, print the reason and exit with status 78.\n"
	      "A node's pid is in the file named lock in its data directory.\n"
	      ".TP\n.BI \\-\\-make\\-secret \" file\"\n"
	      "Write a new secret for [peer] secret_file, with mode 0600, and exit.\n"
	      "The file must not exist.\n"
	      ".TP\n.BI \\-\\-restore \" file\"\n"
	      "Create a new single-node cluster from a backup (GET /v1/backup), and exit.\n"
	      ".I data\n"
	      "must be an empty directory, or that of a node that has never had a cluster. If\n"
	      ".I file\n"
	      "is \\-, the backup comes from standard input.\n"
	      "The node's name and addresses come from the configuration.\n"
	      "Keys keep their revisions; new revisions start at a number derived from the clock.\n"
	      "Stop the node first, and run this as the user that the node runs as, for instance with\n"
	      ".BR runuser (1).\n"
	      "If it is interrupted, run it again; until then no node can start on the directory.\n"
	      ".TP\n.BI \\-\\-restore \" target\"\n"
	      "Restore the latest state from a continuous backup: a directory, or s3://BUCKET/PREFIX.\n"
	      "\\-\\-identity and \\-\\-credentials name the files with the decryption key and the S3 "
	      "credentials.\n"
	      ".TP\n.BI \\-\\-until \" point\"\n"
	      "Point-in-time recovery from a target: stop at this revision, or at a time like 10m, 14:30 or "
	      "2026\\-03\\-01T14:30:00Z.\n"
	      ".TP\n.B \\-\\-follow\n"
	      "Run as a standby of the target, as with [backup] follow.\n"
	      ".TP\n.B \\-\\-promote\n"
	      "Create a cluster by promoting the standby that runs in\n.IR data .\n"
	      "The exit status is 75 if the primary is still uploading, or the standby cannot catch up.\n"
	      ".TP\n.B \\-\\-force\n"
	      "With \\-\\-promote: promote anyway, with whatever state the standby has.\n"
	      ".TP\n.B \\-\\-recover\\-alone\n"
	      "Disaster recovery after a permanent loss of quorum: create a new single-node cluster from\n"
	      ".IR data ,\n"
	      "and exit.\n"
	      "It asks for confirmation first, and refuses if another member responds.\n"
	      "The old log and identity stay in the directory, with the date in their names.\n"
	      "Afterwards empty the data directories of the other members and let them join again.\n"
	      ".TP\n.B \\-\\-yes\nSkip the confirmation prompt of \\-\\-recover\\-alone.\n"
	      ".TP\n.BI \\-\\-revision\\-floor \" number\"\n"
	      "With \\-\\-restore or \\-\\-recover\\-alone: continue above this revision.\n"
	      "Without it, both fail if the clock is obviously wrong.\n"
	      ".TP\n.BI \\-\\-revision\\-base \" number\"\n"
	      "With \\-\\-restore or \\-\\-recover\\-alone: continue directly after this revision, "
	      "regardless of the clock.\n"
	      "That is safe only if no client has seen a higher revision or fencing token.\n"
	      ".TP\n.B \\-\\-reset\\-access\n"
	      "Print a new admin token and exit. It becomes valid when the stopped node is started again.\n"
	      ".TP\n.I data\nThe data directory, [node] data.\n"
	      ".PP\n"
	      "Flags begin with one dash or two. The value is the next argument, or follows an equals sign.\n"
	      "Flags override environment variables, which override files.\n"
	      "Common options have short names, and aliases for compatibility with other servers:\n",
	    stdout);
}

static void print_8_end(void)
{
	fputs(".SH SIGNALS\n"
	      ".TP\n.B SIGTERM, SIGINT\n"
	      "The HTTP workers finish their requests, and tell watchers to reconnect.\n"
	      "Then the consensus worker transfers its leadership and "
	      "stops.\n"
	      "A second signal terminates them immediately.\n"
	      ".TP\n.B SIGHUP\n"
	      "The node reloads its configuration, and keeps the old one if the new one is invalid.\n"
	      ".SH EXIT STATUS\n"
	      ".TP\n.B 0\nclean shutdown\n"
	      ".TP\n.B 64\ninvalid usage, or a recovery that was not confirmed\n"
	      ".TP\n.B 65\nthe backup is corrupted, or was made by a newer version\n"
	      ".TP\n.B 66\nthe backup, or the directory to recover, does not exist\n"
	      ".TP\n.B 69\nthe workers keep failing, a recovery found another member alive, "
	      "or the node to reload is not running\n"
	      ".TP\n.B 73\nthe data directory cannot be created, belongs to another user, contains foreign "
	      "files, or is "
	      "not empty for a restore\n"
	      ".TP\n.B 74\nthe data is corrupted\n"
	      ".TP\n.B 75\nthe data directory or the port is in use\n"
	      ".TP\n.B 77\npermission denied\n"
	      ".TP\n.B 78\nthe configuration is invalid, with file and line in the message;\n"
	      "the directory belongs to another node, or a restore or recovery there is unfinished;\n"
	      "a restore or recovery found the clock wrong;\n"
	      "or a later version wrote the data: upgrade this node\n"
	      ".SH SEE ALSO\n"
	      ".BR holdfast.conf (5),\n"
	      ".BR holdfast\\-cluster (7),\n"
	      ".BR holdfast\\-http (7),\n"
	      ".BR holdfastctl (1),\n"
	      ".BR systemctl (1)\n",
	    stdout);
}

static void print_8(void)
{
	print_8_beginning();
	print_commands();
	print_other_names(true);
	fputs(".PP\nEvery option of\n"
	      ".BR holdfast.conf (5)\n"
	      "is also available as a flag:\n",
	    stdout);
	print_flags();
	fputs(".SH ENVIRONMENT\nAn empty variable counts as unset.\n"
	      "A variable prefixed with HOLDFAST_DEFAULT_ sets a default, which files override.\n",
	    stdout);
	print_other_names(false);
	print_8_end();
}

int main(int argc, char **argv)
{
	if (argc == 2 && strcmp(argv[1], "5") == 0)
		print_5();
	else if (argc == 2 && strcmp(argv[1], "8") == 0)
		print_8();
	else
		return 64;
	return 0;
}
