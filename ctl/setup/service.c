#include "ctl/setup/service.h"

#include <pwd.h>
#include <unistd.h>

#include "ctl/cli/settings.h"
#include "ctl/io/output.h"

#define SERVICE_USER "holdfast"
#define DROP_INS "/etc/systemd/system/holdfast.service.d"
#define DROP_IN "backup-paths.conf"
/* The PATH of su or sudo may lack the server's directory. */
#define WIDER_PATH "PATH=$PATH:" SBINDIR ":/usr/local/sbin:/usr/local/bin; "

static bool run_shell_script(const char *script)
{
	output_flush(stdout);
	/* NOLINTNEXTLINE(cert-env33-c,bugprone-command-processor): the commands are constants, or have quoted paths */
	return system(script) == 0;
}

/* Shows the command's output only if it fails. */
static bool run_quietly(const char *command)
{
	SCOPED_TEXT script = xasprintf(WIDER_PATH "said=$({ %s; } 2>&1 </dev/null) && exit; "
						  "[ -z \"$said\" ] || printf '%%s\\n' \"$said\" >&2; exit 1",
	    command);

	return run_shell_script(script);
}

gid_t service_prepare(void)
{
	const struct passwd *user;

	if (access("/run/systemd/system", F_OK) == -1)
		quit(EXIT_FAILED, "this machine does not run systemd; start the node with: holdfastd -c "
				  "FOLDER/holdfast.conf DATA-DIRECTORY");
	if (geteuid() != 0)
		quit(EXIT_FAILED, "only root can install a node; try sudo");
	if (!run_quietly("systemctl daemon-reload && systemctl cat holdfast.service"))
		quit(EXIT_FAILED, "this machine has no holdfast.service; install the package holdfast, or "
				  "unpack the tarball into /usr/local");
	if ((user = getpwnam(SERVICE_USER)) == NULL && run_quietly("systemd-sysusers holdfast.conf"))
		user = getpwnam(SERVICE_USER);
	if (user == NULL)
		quit(EXIT_FAILED,
		    "there is no user " SERVICE_USER "; create it with: useradd -r " SERVICE_USER);
	/* The unit can write to the directory for backups only if that exists at its start. */
	run_quietly("systemd-tmpfiles --create --prefix=/var/backups holdfast.conf 2>/dev/null");
	return user->pw_gid;
}

/* The real data directory may still belong to another node, so the check gets one that does not exist. */
bool service_accepts(const char *folder)
{
	SCOPED_TEXT command = xasprintf("holdfastd -t -c %s --data %s", path_quote(folder).text,
	    path_quote(path_join(folder, ".data").text).text);

	return run_quietly(command);
}

bool service_is_running(void)
{
	return run_quietly("systemctl --quiet is-active holdfast");
}

static void command_service(const char *command, const char *failure)
{
	if (run_quietly(command))
		return;
	run_quietly("journalctl --sync; journalctl -q -o cat -n 8 -u holdfast; false");
	quit(EXIT_FAILED, "%s", failure);
}

void service_stop(void)
{
	command_service("systemctl stop holdfast", "cannot stop the node");
}

/* systemd has a deadline for its other jobs, but a node that waits for an address or reads much data prolongs its start. */
void service_start(void)
{
	command_service("systemctl reset-failed holdfast 2>&-; systemctl --quiet enable holdfast && timeout "
			"60 systemctl start holdfast",
	    "the directory is installed, but the node has failed or is still starting; see the lines above, "
	    "and: systemctl status holdfast");
}

void service_reload(void)
{
	command_service("systemctl reload holdfast",
	    "the directory is installed, but the node keeps its old configuration for the reason above; "
	    "if an option needs a restart: systemctl restart holdfast");
}

static char *word_readiness_check(const char *client_conf, const char *url, const char *timeout)
{
	return xasprintf("holdfastctl wait-ready --timeout %s --config %s --endpoints %s", timeout,
	    path_quote(client_conf).text, path_quote(url).text);
}

bool service_is_ready(const char *client_conf, const char *url)
{
	SCOPED_TEXT command = word_readiness_check(client_conf, url, "3s");

	return run_quietly(command);
}

void service_wait_ready(const char *client_conf, const char *url)
{
	SCOPED_TEXT command = word_readiness_check(client_conf, url, "1m");

	command_service(command, "the directory is installed, but the node is not ready after its restart; "
				 "do not update another node until it is");
}

bool service_has_cluster(const char *client_conf, const char *urls)
{
	SCOPED_TEXT command =
	    xasprintf("env -u HOLDFAST_TOKEN holdfastctl list --count / --timeout 3s --config %s "
		      "--endpoints %s >/dev/null 2>&1",
		path_quote(client_conf).text, path_quote(urls).text);

	return run_quietly(command);
}

static bool is_writable_for_service(const char *directory)
{
	SCOPED_TEXT command =
	    xasprintf("set -f; for p in $(systemctl show --value -p ReadWritePaths holdfast); do "
		      "case %s/ in \"${p#-}\"/*) exit 0 ;; esac; done; false",
		path_quote(directory).text);

	return run_quietly(command);
}

bool service_allow_writes(const char *directory)
{
	struct buf lines;

	if (directory[0] != '/' || is_writable_for_service(directory))
		return false;
	if (strpbrk(directory, " \t\"'\\%") != NULL) {
		remark("warning: the node can write to %s only if you add it to ReadWritePaths=, with: "
		       "systemctl edit holdfast",
		    directory);
		return false;
	}
	mkdir(DROP_INS, 0755);
	lines = files_exist(DROP_INS, DROP_IN) ? files_read(DROP_INS, DROP_IN) : (struct buf){ 0 };
	if (lines.size == 0)
		buf_append_text(&lines,
		    "# holdfastctl install adds the directories of the [backup] options here.\n[Service]\n");
	buf_printf(&lines, "ReadWritePaths=-%s\n", directory);
	files_write(DROP_INS, DROP_IN, buf_bytes(&lines));
	files_require(chmod(DROP_INS "/" DROP_IN, 0644) == 0, "write", DROP_INS "/" DROP_IN);
	buf_free(&lines);
	command_service("systemctl daemon-reload", "systemd did not load " DROP_INS "/" DROP_IN);
	return true;
}

bool service_run_offline(const char *arguments)
{
	SCOPED_TEXT script = xasprintf(WIDER_PATH "holdfastd -c " SETTINGS_FOLDER " --node-user " SERVICE_USER
						  " %s </dev/null",
	    arguments);

	return run_shell_script(script);
}
