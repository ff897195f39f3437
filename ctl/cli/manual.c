/* Prints holdfastctl(1) from the tables. */
#include "ctl/command.h"
#include "ctl/io/output.h"

static const char introduction[] =
    ".\\\" Made by holdfastctl manual; do not edit.\n"
    ".TH HOLDFASTCTL 1 \"\" Holdfast \"User Commands\"\n.nh\n.ad l\n"
    ".SH NAME\nholdfastctl \\- use and operate a Holdfast cluster\n"
    ".SH SYNOPSIS\n.B holdfastctl\nCOMMAND [OPTION...] [ARGUMENT...]\n"
    ".SH DESCRIPTION\n"
    "holdfastctl is the command-line client for Holdfast, a replicated key-value store.\n"
    "Options may appear anywhere before \\-\\-. A TIME has a unit: 500ms, 1.5s, 1h30m, 7d.\n"
    "Every command that takes a prefix accepts both \\-\\-prefix P and \\-\\-prefix=P.\n"
    ".PP\nDestructive commands ask for confirmation when typed at an interactive shell,\n"
    "unless \\-\\-yes is given.\n"
    "Any answer other than y or yes exits with status 1.\n"
    "There is no prompt in a script, in the background, or under lock, run, xargs or ssh \\-t.\n"
    "The exception is revert, which asks on any terminal in the foreground, and otherwise needs \\-\\-yes.\n"
    ".PP\nIf an endpoint fails, the request fails over to the next one, until the timeout expires.\n"
    "If an endpoint is silent for a third of the timeout, another attempt starts on a new connection.\n"
    "Under a lease, this happens after a third of its TTL at the latest.\n"
    "A command sticks to the cluster that responded first, and exits with status 8 in any other.\n"
    "It also does so if, until the timeout, some endpoints are down and the rest are in another cluster.\n"
    "If no endpoint accepts a connection, the command fails immediately.\n"
    ".PP\nWrites to keys and leases carry an idempotency key, so they take effect only once.\n"
    "If the disk is too full to store that key, a delete or a revocation is sent without it.\n"
    "Any other change is retried only if it has definitely not taken effect.\n"
    "The token is sent to other members in plaintext only if an endpoint also uses plain HTTP.\n"
    "Proxy settings in the environment are ignored.\n"
    ".PP\nThe token file and the TLS files are reloaded while a command runs, so you can rotate them.\n"
    "If a previously valid token is rejected, the command waits up to its timeout for the file to change.\n"
    ".PP\nIf FILE is standard output under any name, such as /dev/stdout, only the data is written to it.\n"
    "If a result cannot be written, the exit status is 1.\n"
    "Confirmation messages are dropped if standard output is "
    "closed.\n";

static const char conclusion[] =
    ".SH FILES\n.TP\n.I /etc/holdfast/client.conf\n"
    "Lines of NAME = VALUE, without sections. They set the common options\n"
    "endpoints, token_file, tls_ca, tls_certificate, tls_key, timeout and output. Give absolute paths, or "
    "begin one with $CONF_DIR/, the directory of the file.\n"
    "The file is UTF-8. Case does not matter in names. A comment line begins with # or ;, and after a value "
    "both need blanks around them.\n"
    "A value must not be empty, and may be in straight quotation marks, which protect # and ;. Double such a "
    "mark to include it.\n"
    "Commas or blanks separate endpoints, and after a comma the list may continue on an indented line.\n"
    "The client libraries read the same syntax.\n"
    ".TP\n.I \\(ti/.config/holdfast/client.conf\n"
    "Per-user settings, which override the first file. XDG_CONFIG_HOME changes the location.\n"
    "If one of these files exists but is unreadable, the endpoints must be set elsewhere.\n"
    ".TP\n.I /etc/holdfast/node/client.conf\n"
    "Written by the install command, so that root can act as an admin on a node's machine.\n"
    "It has the lowest precedence, and is ignored if a CA or a certificate is set elsewhere.\n"
    ".TP\n.I ~/.local/state/holdfast/sign\\-ins.json\n"
    "The tokens that login has stored. XDG_STATE_HOME changes the location.\n"
    "It is refused if other users have access to it or to its directory.\n"
    ".SH ENVIRONMENT\nVariables override the files, and options override variables.\n"
    "The commands lock, run and watch pass their settings to CMD as variables.\n"
    "These override even \\-\\-config, with a warning; to use another cluster there, unset them all.\n"
    ".TP\n.B HOLDFAST_ENDPOINTS, HOLDFAST_TOKEN_FILE, ...\nAny setting from the files, in upper case.\n"
    ".TP\n.B HOLDFAST_CONFIG, HOLDFAST_FENCE\nLike \\-\\-config and \\-\\-fence.\n"
    ".TP\n.B HOLDFAST_YES\nSet it to 1 to imply \\-\\-yes in scripts that run on a terminal.\n"
    ".TP\n.B HOLDFAST_TOKEN\nThe access token itself. It has no option, because ps would show it.\n"
    ".TP\n.B ETCDCTL_CACERT, ETCDCTL_CERT, ETCDCTL_KEY\n"
    "Fallbacks for TLS options that are not set, tried after a connection has failed without them.\n"
    "A node's endpoint must be https://. An etcd address without a scheme uses TLS, unless\n"
    "the server does not support it. ETCDCTL_ENDPOINTS and ETCDCTL_USER are not read.\n"
    ".TP\n.B ETCDCTL_PASSWORD\nThe password of \\-\\-user. Prefer it to NAME:PASSWORD, which ps shows.\n"
    ".TP\n.B NO_COLOR\nDisables colours, which are only used on a terminal.\n"
    ".SH EXAMPLES\n.nf\n"
    "export HOLDFAST_ENDPOINTS=10.0.0.1:8080,10.0.0.2:8080\n"
    "holdfastctl put app/logo <logo.png\n"
    "holdfastctl list app/ \\-\\-count\n"
    "holdfastctl tree app/ \\-\\-depth 2\n"
    "holdfastctl history app/color \\-n 10\n"
    "holdfastctl watch \\-\\-prefix app/ \\-\\- systemctl reload app\n"
    "holdfastctl lock nightly \\-\\-wait 0s \\-\\- ./report\n"
    ".fi\n.SH SEE ALSO\n.BR holdfastd (8),\n.BR holdfast.conf (5)\n";

static void print_roff(const char *before, const char *text, const char *after)
{
	fputs(before, stdout);
	for (; *text != '\0'; text++)
		if (*text == '-' || *text == '\\')
			fputs(*text == '-' ? "\\-" : "\\e", stdout);
		else
			putchar(*text);
	fputs(after, stdout);
}

static void print_roff_options(const struct command *c)
{
	for (const struct option_row *o = NULL; catalog_next_option(c, &o);) {
		SCOPED_BUF form = { 0 };

		catalog_put_option(c, o, &form);
		print_roff(".TP\n.B ", buf_text(&form), "\n");
		print_roff("", catalog_meaning(c, o), ".\n");
		if (o->preset != NULL)
			print_roff("The default is ", o->preset, ".\n");
	}
}

int command_manual(const struct call *call)
{
	(void)call;
	printf("%s.SH COMMON OPTIONS\n", introduction);
	print_roff_options(NULL);
	puts(".SH COMMANDS");
	for (const struct command *c = commands; c->name != NULL; c++) {
		print_roff(".SS ", c->name, *c->arguments != '\0' ? " " : "");
		print_roff("", c->arguments, "\n");
		print_roff("", c->summary, ".\n");
		print_roff("", c->details, "\n");
		print_roff_options(c);
	}
	puts(".SH EXIT STATUS");
#define STATUS(NAME, number, meaning) print_roff(".TP\n.B " #number "\n", meaning, "\n");
#include "ctl/cli/exit.def"
#undef STATUS
	fputs(conclusion, stdout);
	return EXIT_OK;
}
