#define _GNU_SOURCE /* memfd_create */
#include "ctl/setup/revival.h"

#include <sys/mman.h>
#include <unistd.h>

#include "common/format/age_keys.h"
#include "ctl/cli/options.h"
#include "ctl/cli/settings.h"
#include "ctl/io/input.h"
#include "ctl/io/output.h"
#include "ctl/setup/kit.h"
#include "ctl/setup/service.h"

#define KEY_FILE_BYTES_MOST ((size_t)64 * 1024)

static int key_fd = -1;

/* The key may come through a pipe, and must reach no disk of this machine. holdfastd inherits the descriptor. */
static void take_revival_key(const char *path)
{
	SCOPED_BUF file = { 0 };
	struct buf why = { 0 };
	struct age_keys keys;

	input_read(path, KEY_FILE_BYTES_MOST, &file);
	if (!age_parse_identities(buf_bytes(&file), &keys, &why))
		quit(EXIT_USAGE, "--identity: %s", buf_text(&why));
	key_fd = memfd_create(KIT_BACKUP_KEY, 0);
	files_require(key_fd != -1 && fchmod(key_fd, 0600) == 0 &&
			  write(key_fd, file.data, file.size) == (ssize_t)file.size,
	    "pass on", path);
}

void revival_prepare(const char *folder, const struct conf *node, const char *target)
{
	if (node->backup_follow[0] != '\0')
		quit(EXIT_FAILED, "nothing was installed, because this is a standby's directory; promote the "
				  "standby instead");
	if (!option_given(OPT_FROM) && target[0] == '\0')
		quit(EXIT_USAGE, "the node's directory sets no [backup] target; name a target or a backup "
				 "file with --from");
	if (option_given(OPT_FROM) && path_is_standard(option_text(OPT_FROM)))
		quit(EXIT_USAGE, "--from takes a target or a file, and not standard input");
	if (!option_given(OPT_FROM) && node->backup_recipients[0] != '\0' && !option_given(OPT_IDENTITY))
		quit(EXIT_USAGE, "the backup is encrypted; give DIR/" KIT_BACKUP_KEY
				 " with --identity FILE, or on standard input with --identity -");
	if (option_given(OPT_IDENTITY))
		take_revival_key(option_text(OPT_IDENTITY));
	/* Clients would find two clusters. That includes an empty one, which new machines form if they all start. */
	if (node->cluster_join[0] != '\0' &&
	    service_has_cluster(path_join(folder, KIT_CLIENT_CONF).text, node->cluster_join))
		quit(EXIT_FAILED,
		    "nothing was installed, because a cluster is still serving at %s. To replace it, first "
		    "stop every node: systemctl stop holdfast",
		    node->cluster_join);
}

void revival_run(const char *data)
{
	struct conf *c = files_read_conf(SETTINGS_FOLDER);
	SCOPED_BUF arguments = { 0 };

	buf_printf(&arguments, "--restore %s",
	    path_quote(option_given(OPT_FROM) ? option_text(OPT_FROM) : c->backup_target).text);
	if (option_given(OPT_UNTIL))
		buf_printf(&arguments, " --until %s", path_quote(option_text(OPT_UNTIL)).text);
	if (key_fd != -1)
		buf_printf(&arguments, " --identity /proc/self/fd/%d", key_fd);
	buf_printf(&arguments, " %s", path_quote(data).text);
	if (!service_run_offline(buf_text(&arguments)))
		quit(EXIT_FAILED, "the directory is installed, but nothing was restored for the reason "
				  "above, and the node is stopped. Repeat this command before you install "
				  "any other node. To name a generation, add --from TARGET/GENERATION");
	if (key_fd != -1)
		close(key_fd);
	conf_free(c);
}
