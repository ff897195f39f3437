#include "launcher/member_dir.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/format/data_dir.h"
#include "common/format/etcd_guard.h"
#include "common/os/file.h"
#include "common/report/log.h"

/* With `for_owner`, what root creates belongs to the owner of its parent. */
static void make_directories(const char *path, bool for_owner)
{
	SCOPED_TEXT copy = xstrdup(path);
	const char *parent = dirname(copy);
	struct stat st;

	if (access(path, F_OK) == -1) {
		if (errno == ENOENT && strcmp(parent, path) != 0)
			make_directories(parent, for_owner);
		/* Another member may have made it meanwhile, and "d/." is there as soon as d is. */
		if (mkdir(path, 0700) == -1 && errno != EEXIST)
			fatal(EXIT_FAILURE, "cannot create the directory %s", path);
		if (file_sync_directory(parent, FILE_DROP_BOX) != FILE_OK)
			fatal(EXIT_FAILURE, "cannot sync the directory %s", parent);
		if (for_owner && geteuid() == 0 && stat(parent, &st) == 0 && st.st_uid != 0 &&
		    lchown(path, st.st_uid, st.st_gid) == -1)
			log_warn("cannot chown %s to the owner of %s", path, parent);
	}
}

static void count_etcd_file(void *arg, const char *name)
{
	*(size_t *)arg += strcmp(name, "db") == 0 || etcd_guard_is_log(name);
}

static size_t count_etcd_files(struct disk *d, const char *path, const char *below)
{
	size_t count = 0;
	enum err e = disk_list(d, below, count_etcd_file, &count);

	if (e != ERR_OK && e != ERR_NOT_FOUND)
		fatalx(EXIT_FAILURE, "cannot read %s/%s: %s", path, below, err_text(e));
	return count;
}

/* A directory that root has restored is the usual cause. */
static void need_permission(const char *flag, const char *path, const char *below)
{
	SCOPED_TEXT directory = xasprintf("%s%s", path, below), inside = xasprintf("%s/.", directory);
	const int fd = open(inside, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	struct stat st;

	if (fd != -1)
		close(fd);
	else if (errno == EACCES && stat(directory, &st) == 0)
		fatalx(EXIT_FAILURE,
		    "%s: cannot open the directory %s: Permission denied. It belongs to user %u and has the "
		    "mode %03o, "
		    "and this process runs as user %u; see chown -R and chmod",
		    flag, directory, st.st_uid, st.st_mode & 0777, geteuid());
}

static struct disk *open_directory(const char *flag, const char *path)
{
	struct disk *d;

	make_directories(path, false);
	need_permission(flag, path, "");
	if ((d = disk_posix_new_for_owner(path)) == NULL)
		fatal(EXIT_FAILURE, "cannot open the directory %s", path);
	return d;
}

/* What the two directories have of etcd's files and of the guards. */
struct member_dirs {
	const char *path, *wal_path;
	struct disk *disk, *wal; /* the latter is NULL without a directory of its own for the log */
	bool has_database, has_log, has_guard;
	bool wal_has_log, wal_has_guard;
};

static bool is_usual_wal_dir(const char *path, const char *wal_path)
{
	SCOPED_TEXT usual = xasprintf("%s/" ETCD_WAL_DIR, path);
	struct stat a, b;

	return stat(usual, &a) == 0 && stat(wal_path, &b) == 0 && a.st_dev == b.st_dev &&
	       a.st_ino == b.st_ino;
}

static void open_wal_dir(struct member_dirs *m)
{
	make_directories(m->wal_path, true);
	if (is_usual_wal_dir(m->path, m->wal_path))
		return;
	log_warnx("Holdfast's own log is stored in %s/" MEMBER_DIR_NODE ", not in --wal-dir", m->path);
	m->wal = open_directory("--wal-dir", m->wal_path);
}

static void count_member_files(struct member_dirs *m)
{
	m->has_log = count_etcd_files(m->disk, m->path, ETCD_WAL_DIR) > 0;
	m->has_database = count_etcd_files(m->disk, m->path, "member/snap") > 0;
	if (m->wal == NULL)
		return;
	m->wal_has_log = count_etcd_files(m->wal, m->wal_path, "") > 0;
	if (etcd_guard_find_in_wal(m->wal, &m->wal_has_guard) != ERR_OK)
		fatalx(EXIT_FAILURE, "cannot read %s", m->wal_path);
}

/* A log that a wiped data directory has left counts for nothing behind a guard, or if the data is to come from other members. */
static bool has_data_of_etcd(const struct member_dirs *m, bool joins)
{
	return m->has_log || (m->wal_has_log && (m->has_database || (!m->wal_has_guard && !joins)));
}

static bool has_node_dir(const struct member_dirs *m)
{
	bool there = false;

	return disk_find(m->disk, "member", strchr(MEMBER_DIR_NODE, '/') + 1, &there) == ERR_OK && there;
}

static void guard_new_directory(const struct member_dirs *m, bool joins)
{
	SCOPED_TEXT identity = xasprintf("%s/%s", m->path, data_name(DATA_IDENTITY));
	enum err e;

	/* A guard that says "no data" must never hide a takeover. */
	assert(!m->has_guard);
	if (access(identity, F_OK) == 0)
		fatalx(EXIT_FAILURE,
		    "%s is a holdfastd data directory; move all its contents into " MEMBER_DIR_NODE
		    " below it",
		    m->path);
	if (m->has_database && m->wal_has_guard && !joins)
		fatalx(EXIT_FAILURE,
		    "%s contains an etcd database from before the migration, whose log was removed; nothing "
		    "was changed. To fetch the data from the other members, add "
		    "--initial-cluster-state=existing. Otherwise create a new data directory from "
		    "member/snap/db with etcdutl snapshot restore --skip-hash-check",
		    m->path);
	if (m->has_database && !m->wal_has_guard)
		fatalx(EXIT_FAILURE,
		    "%s contains an etcd database without its log; nothing was changed. If etcd had "
		    "--wal-dir, pass the same value here. Otherwise create a new data directory from "
		    "member/snap/db with etcdutl snapshot restore --skip-hash-check",
		    m->path);
	if ((e = etcd_guard_write(&(struct etcd_guard){ .done = true, .had_none = true }, m->disk, m->wal)) !=
	    ERR_OK)
		fatalx(EXIT_FAILURE, "cannot write to %s/" ETCD_WAL_DIR ": %s", m->path, err_text(e));
}

static bool has_node_files(const struct member_dirs *m)
{
	struct data_survey s;
	const enum err e = data_dir_survey(m->disk, MEMBER_DIR_NODE, &s);

	buf_free(&s.names);
	return data_kind_of(s.proofs, false) != DATA_DIR_EMPTY || (e != ERR_OK && e != ERR_NOT_FOUND);
}

static bool fits_guard(const struct member_dirs *m, const struct etcd_guard *guard, bool joins)
{
	if (!guard->done || guard->had_none)
		return true;
	if (m->wal_has_log && !m->wal_has_guard && m->has_database)
		log_errorx("Holdfast has taken over in %s, but %s has etcd's log without the file ffff*, so "
			   "etcd may have taken writes since; nothing was changed. To continue with etcd's "
			   "data, see \"If the swap fails\" in docs/move/FROM-ETCD.md. If etcd has not run, "
			   "move the files 0*.wal away",
		    m->path, m->wal_path);
	else if (!joins && !has_node_files(m))
		log_errorx("Holdfast has taken over in %s, but " MEMBER_DIR_NODE
			   " is gone, and this member must not bootstrap an empty cluster; nothing was "
			   "changed. To continue with etcd's old files, remove " ETCD_WAL_DIR
			   "/ffff*, as \"If the swap fails\" in docs/move/FROM-ETCD.md says. To fetch the "
			   "data from a running cluster, add --initial-cluster-state=existing. To start "
			   "without data, move member/ away",
		    m->path);
	else
		return true;
	return false;
}

bool member_dir_fits_guard(const char *path, const char *wal_path, bool joins)
{
	struct member_dirs m = { path, wal_path,
		.disk = access(path, R_OK | X_OK) == 0 ? disk_posix_new(path) : NULL };
	struct etcd_guard guard = { 0 };
	bool fits = true;

	if (m.disk != NULL && etcd_guard_read(&guard, m.disk) == ERR_OK) {
		if (wal_path != NULL && access(wal_path, R_OK | X_OK) == 0)
			m.wal = disk_posix_new(wal_path);
		count_member_files(&m);
		fits = fits_guard(&m, &guard, joins);
	}
	disk_posix_free(m.disk);
	disk_posix_free(m.wal);
	buf_free(&guard.founders);
	return fits;
}

/* Beside the guard, member/snap/db means nothing: etcd makes an empty one before it looks at its WAL. */
bool member_dir_claim(const char *path, const char *wal_path, bool joins, bool restores)
{
	struct member_dirs m = { path, wal_path, .disk = open_directory("--data-dir", path) };
	struct etcd_guard guard;
	enum err e;

	need_permission("--data-dir", path, "/member");
	if (wal_path != NULL)
		open_wal_dir(&m);
	if ((e = etcd_guard_read(&guard, m.disk)) != ERR_OK && e != ERR_NOT_FOUND)
		fatalx(EXIT_FAILURE, "cannot read %s/" ETCD_GUARD_PATH ": %s", path, err_text(e));
	m.has_guard = e == ERR_OK;
	count_member_files(&m);
	if (!fits_guard(&m, &guard, joins || restores))
		exit(EXIT_FAILURE);
	if (guard.had_none && m.has_log)
		fatalx(EXIT_FAILURE,
		    "etcd's files were copied over Holdfast's in %s; restore into an empty directory", path);
	/* Without a node, the guard is that of an earlier directory, and the log beside it may be too. */
	if (!m.has_guard && m.has_log && m.wal_has_log && m.wal_has_guard && !has_node_dir(&m))
		fatalx(EXIT_FAILURE,
		    "both %s and %s/" ETCD_WAL_DIR " contain an etcd WAL; remove the files 0*.wal that do "
		    "not belong to the database in member/snap",
		    wal_path, path);
	if (!m.has_guard && !has_data_of_etcd(&m, joins)) {
		guard_new_directory(&m, joins);
		guard.done = true;
	} else if (guard.done && m.wal != NULL && (e = etcd_guard_wal(m.wal)) != ERR_OK) {
		fatalx(EXIT_FAILURE, "cannot write to %s: %s", wal_path, err_text(e));
	}
	disk_posix_free(m.disk);
	disk_posix_free(m.wal);
	buf_free(&guard.founders);
	return guard.done;
}
