#include "ctl/setup/old_data.h"

#include <errno.h>
#include <unistd.h>

#include "ctl/io/output.h"
#include "worker/raft/config.h"
#include "worker/replica/datadir/identity.h"

#define ASIDE "set-aside"

static struct disk *open_old_data(const char *data)
{
	struct disk *d = disk_posix_new_for_owner(data);

	files_require(d != NULL, "open", data);
	return d;
}

static enum data_kind judge_old_data(const char *data)
{
	enum data_kind kind;
	struct disk *d;

	if (!files_exist(data, "."))
		return DATA_DIR_EMPTY;
	d = open_old_data(data);
	files_require(identity_judge_directory(d, &kind) == ERR_OK, "read", data);
	disk_posix_free(d);
	return kind;
}

bool old_data_exists(const char *data)
{
	return judge_old_data(data) > DATA_DIR_UNUSED;
}

bool old_data_is_unfinished(const char *data)
{
	return judge_old_data(data) == DATA_DIR_UNFINISHED;
}

bool old_data_began_protected(const char *data)
{
	struct disk *d = open_old_data(data);
	struct identity identity;
	const bool is_protected = identity_read(&identity, d) == ERR_OK &&
				  raft_founding_of(blob_bytes(identity.founding)).first_admins.size > 0;

	identity_free(&identity);
	disk_posix_free(d);
	return is_protected;
}

/* It becomes a new incarnation too, because the machine may be one of several clones of an image with the package. */
void old_data_rename_node(const char *data, const char *id)
{
	struct identity identity;
	struct disk *d;

	if (!files_exist(data, data_name(DATA_IDENTITY)))
		return;
	d = open_old_data(data);
	identity = identity_new(id);
	if (identity_save(&identity, d) != ERR_OK)
		quit(EXIT_FAILED, "cannot give the unused node in %s its new id", data);
	identity_free(&identity);
	disk_posix_free(d);
}

struct data_move {
	char from[PATH_MAX];
	struct path to;
};

static void move_data_file(void *arg, const char *name)
{
	const struct data_move *m = arg;
	const struct path to = path_join(m->to.text, name);

	if (data_files[data_row_of(name)].aside == FATE_KEPT)
		return;
	/* A node that was started after an interrupted move has made some files again. */
	files_rename(
	    path_join(m->from, name).text, files_exist("", to.text) ? path_date(to.text).text : to.text);
}

static void make_data_folder(const char *path, const struct stat *like)
{
	files_make_folder(path);
	files_require(lchown(path, like->st_uid, like->st_gid) == 0, "set the owner of", path);
}

/* The folder gets its final name last, so a repeated command continues an interrupted one, and the data stays together. */
static struct path move_data_within(struct data_move *m, const struct stat *like)
{
	const struct path whole = path_date(path_join(m->from, ASIDE).text);
	struct stat st;

	m->to = path_join(m->from, data_name(DATA_ASIDE_PARTIAL));
	if (lstat(m->to.text, &st) == -1 || !S_ISDIR(st.st_mode))
		make_data_folder(m->to.text, like);
	files_visit(m->from, move_data_file, m);
	files_rename(m->to.text, whole.text);
	return whole;
}

struct path old_data_set_aside(const char *data)
{
	struct data_move m = { 0 };
	struct stat st = { 0 };
	char *beside;

	files_require(realpath(data, m.from) != NULL && stat(m.from, &st) == 0, "open", data);
	beside = xasprintf("%s." ASIDE, m.from);
	m.to = path_date(beside);
	if (rename(m.from, m.to.text) == 0) {
		make_data_folder(m.from, &st);
	} else {
		/* A mount point cannot move, and its files must stay on their volume. */
		files_require(errno == EBUSY || errno == EXDEV, "move", m.from);
		m.to = move_data_within(&m, &st);
	}
	free(beside);
	return m.to;
}
