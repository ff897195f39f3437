/* Decides whether a data directory may become that of a new cluster. */
#include <assert.h>
#include <stdlib.h>
#include <sysexits.h>

#include "common/text/shell.h"
#include "worker/offline/offline.h"
#include "worker/replica/datadir/new_cluster.h"
#include "worker/worker.h"

/* Has the node never had a cluster, nor keys? A package starts such a node when it is installed. */
static bool is_unused_node(const struct offline *o)
{
	enum data_kind kind;
	struct table *t;
	uint64_t keys;
	bool unused;

	if (identity_judge_directory(o->disk, &kind) != ERR_OK || kind != DATA_DIR_UNUSED ||
	    tables_open(o->tables, &t) != ERR_OK)
		return false;
	unused = table_count(t, TABLE_KEYS, bytes_text(""), bytes_text(""), &keys) == ERR_OK && keys == 0;
	tables_close(o->tables, t);
	return unused;
}

/* The advice moves the content, because the directory itself may be a mount point. */
static void refuse_used_directory(const char *path, const char *names)
{
	char *real = realpath(path, NULL), *word = shell_word(real != NULL ? real : path);

	log_errorx("a backup can only be restored into an empty directory, but %s contains %s; to move that "
		   "aside, run as root: find %s -mindepth 1 -maxdepth 1 ! -name lost+found -exec mv -t "
		   "\"$(mktemp -d %s.old.XXXXXX)\" {} +",
	    path, names, word, word);
	free(word);
	free(real);
}

int offline_check_empty(const struct offline *o, bool *has_node)
{
	const char *path = o->conf->node_data;
	struct new_cluster before;
	struct data_survey contents = { 0 };
	enum err e = new_cluster_read(&before, o->disk);
	/* A standby's state may be the last copy. */
	bool again = e == ERR_OK && before.work == NEW_CLUSTER_RESTORE && before.aside == NULL;
	int status = EX_OK;

	new_cluster_free(&before);
	if (again)
		log_info("an earlier restore into %s was interrupted; starting over", path);
	else if ((e = data_dir_survey(o->disk, "", &contents)) != ERR_OK)
		status = worker_status(e);
	else if (contents.names.size > 0 && (contents.blocks_restore || !is_unused_node(o))) {
		refuse_used_directory(path, buf_text(&contents.names));
		status = EX_CANTCREAT;
	}
	assert(status != EX_OK || (contents.proofs & (PROVES_LOG | PROVES_REPAIR)) == 0);
	*has_node = contents.names.size > 0;
	buf_free(&contents.names);
	return status;
}
