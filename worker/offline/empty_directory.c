/* Decides whether a data directory may become that of a new cluster. */
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "common/text/shell.h"
#include "worker/offline/offline.h"
#include "worker/replica/datadir/alone_note.h"
#include "worker/replica/datadir/new_cluster.h"
#include "worker/store/state_dir.h"
#include "worker/worker.h"

struct directory_contents {
	struct buf names; /* of all that a new directory lacks */
	bool beyond_start; /* one of them is more than the first start of a node leaves */
};

/* The supervisor makes lock, run and its note before this program starts, and a separate filesystem has lost+found.
 * A restore that could not write its own note has left the draft. */
static void note_foreign_name(void *arg, const char *name)
{
	struct directory_contents *contents = arg;
	uint64_t number;

	if (strcmp(name, "lock") == 0 || strcmp(name, "run") == 0 || strcmp(name, VOLUME_NOTE) == 0 ||
	    strcmp(name, "lost+found") == 0 || strcmp(name, UNFINISHED_NOTE ".new") == 0)
		return;
	buf_printf(&contents->names, "%s%s", contents->names.size > 0 ? ", " : "", name);
	contents->beyond_start |= strcmp(name, "identity") != 0 && strcmp(name, "ballast") != 0 &&
				  strcmp(name, "window") != 0 && strcmp(name, "state") != 0 &&
				  !state_dir_number(name, &number) && strcmp(name, ALONE_NOTE) != 0;
}

/* Has the node never had a cluster, nor keys? A package starts such a node when it is installed. */
static bool is_unused_node(const struct offline *o)
{
	struct identity identity;
	struct table *t;
	uint64_t keys;
	bool unused;

	if (identity_read(&identity, o->disk) != ERR_OK)
		return false;
	unused = identity.phase == IDENTITY_UNFORMED;
	identity_free(&identity);
	if (!unused || tables_open(o->tables, &t) != ERR_OK)
		return false;
	unused = table_count(t, TABLE_KEYS, bytes_text(""), bytes_text(""), &keys) == ERR_OK && keys == 0;
	tables_close(o->tables, t);
	return unused;
}

/* The advice moves the content, because the directory itself may be a mount point. */
static void refuse_used_directory(const char *path, const char *names)
{
	char *real = realpath(path, NULL), *word = shell_word(real != NULL ? real : path);

	log_errorx("a backup is restored into an empty directory only; in %s there is %s; to set that aside, "
		   "run as root: find %s -mindepth 1 -maxdepth 1 ! -name lost+found "
		   "-exec mv -t \"$(mktemp -d %s.old.XXXXXX)\" {} +",
	    path, names, word, word);
	free(word);
	free(real);
}

int offline_check_empty(const struct offline *o, bool *has_node)
{
	const char *path = o->conf->node_data;
	struct new_cluster before;
	struct directory_contents contents = { 0 };
	enum err e = new_cluster_read(&before, o->disk);
	/* A standby's state may be the last copy. */
	bool again = e == ERR_OK && before.work == NEW_CLUSTER_RESTORE && before.aside == NULL;
	int status = EX_OK;

	new_cluster_free(&before);
	if (again)
		log_info("an earlier restore into %s was interrupted; this one starts over", path);
	else if ((e = disk_list(o->disk, "", note_foreign_name, &contents)) != ERR_OK)
		status = worker_status(e);
	else if (contents.names.size > 0 && (contents.beyond_start || !is_unused_node(o))) {
		refuse_used_directory(path, buf_text(&contents.names));
		status = EX_CANTCREAT;
	}
	*has_node = contents.names.size > 0;
	buf_free(&contents.names);
	return status;
}
