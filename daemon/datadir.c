#define _GNU_SOURCE
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sysexits.h>
#include <unistd.h>

#include "common/conf/conf_input.h"
#include "common/format/data_dir.h"
#include "common/net/addr.h"
#include "common/os/file.h"
#include "common/report/log.h"
#include "common/mem.h"
#include "common/text/shell.h"
#include "daemon/workers.h"
#include "daemon/datadir.h"

/* Asks for the effective user. Before Linux 5.8, glibc's faccessat() would ask for the real one, who is still root. euidaccess() reads
 * the mode instead, but knows no ACLs. */
static bool may_access(const char *path, int mode)
{
	if (syscall(SYS_faccessat2, AT_FDCWD, path, mode, AT_EACCESS) == 0)
		return true;
	return (errno == ENOSYS || errno == EPERM) && euidaccess(path, mode) == 0;
}

/* Can the user replace the file at this path by another one, such as a link? */
static bool controls(const char *path, const struct user *u)
{
	SCOPED_TEXT copy = xstrdup(path);
	bool may;

	user_become(u);
	may = may_access(dirname(copy), W_OK);
	user_return(u);
	return may;
}

/* Data in a directory is lost if the directory's own name was not durable. An existing directory may have been
 * created just before a power failure, so it is synced, too; but then errors are ignored, because its parent need not
 * be readable. */
static void sync_name(const char *path, bool must)
{
	SCOPED_TEXT copy = xstrdup(path);
	const char *parent = dirname(copy);

	if (file_sync_directory(parent, 0) != FILE_OK && must)
		fatal(EX_IOERR, "cannot sync the directory %s, which holds %s", parent, path);
}

/* Like mkdir -p. Directories that root creates must be accessible for the node's user, whatever root's umask is. */
static void make_parents(const char *path, const char *what, const struct user *u)
{
	SCOPED_TEXT copy = xstrdup(path);
	const char *parent = dirname(copy);

	if (access(parent, F_OK) == -1 && errno == ENOENT) {
		bool as_user;

		make_parents(parent, what, u);
		as_user = !u->drop || controls(parent, u);
		if (as_user)
			user_become(u);
		if (mkdir(parent, 0755) == -1 && errno != EEXIST)
			fatal(EX_CANTCREAT, "cannot create %s for the %s directory %s", parent, what, path);
		if (u->drop && chmod(parent, 0755) == -1)
			fatal(EX_CANTCREAT, "cannot make %s accessible for the user in [node] user", parent);
		if (as_user)
			user_return(u);
		sync_name(parent, true);
	}
}

/* Returns true if the directory did not exist. */
static bool make_directory(const char *path, const char *what, const struct user *u)
{
	bool as_user, made;
	struct stat st;

	make_parents(path, what, u);
	as_user = !u->drop || controls(path, u);
	if (as_user)
		user_become(u);
	made = mkdir(path, 0700) == 0;
	if (!made && errno == EACCES)
		fatalx(EX_CANTCREAT,
		    "cannot create the %s directory %s: %s; run as root: install -d -m 700 -o %u -g %u %s",
		    what, path, strerror(errno), (unsigned)u->uid, (unsigned)u->gid, shell_word(path));
	if (!made && errno != EEXIST)
		fatal(EX_CANTCREAT, "cannot create the %s directory %s", what, path);
	if (as_user)
		user_return(u);
	else if ((made || (stat(path, &st) == 0 && st.st_uid == 0)) && chown(path, u->uid, u->gid) == -1)
		fatal(EX_CANTCREAT, "cannot change the owner of the %s directory %s", what, path);
	return made;
}

static bool is_own_data(const char *name, const struct conf *c)
{
	(void)c;
	return data_name_is_own(name);
}

static bool is_listener_file(const char *name, const char *listeners)
{
	struct bytes list = bytes_text(listeners);
	struct endpoint e;

	while (endpoint_next(&list, &e)) {
		const uint8_t *slash = memrchr(e.bare.data, '/', e.bare.size),
			      *end = e.bare.data + e.bare.size;

		if (slash != NULL &&
		    bytes_equal(bytes_of(slash + 1, (size_t)(end - slash - 1)), bytes_text(name)))
			return true;
	}
	return false;
}

static bool is_own_socket(const char *name, const struct conf *c)
{
	return is_listener_file(name, c->http_listen) || is_listener_file(name, c->consul_listen) ||
	       is_listener_file(name, c->metrics_listen) || fnmatch("http-*.sock", name, 0) == 0 ||
	       strcmp(name, "backup.sock") == 0;
}

/* What people and their tools put into a directory that is meant for a node. */
static bool is_companion_file(const char *name)
{
	static const char *const patterns[] = {
		".*", "*keep", "placeholder", "empty", /* .gitkeep and its kind */
		"lost+found", "aquota.*", "CACHEDIR.TAG", "@eaDir", "#*", /* of filesystems */
		"README*", "*.md", "*.txt", /* notes */
		"holdfast*", "*.conf", "conf.d", "*.ini", "*.env", "*.sh", /* configuration */
		"*.pem", "*.crt", "*.key", "*secret", "*token", "tls", "certs", /* credentials */
		"*.log", "logs", "nohup.out", "*.pid", "*.sock", "*.backup", "backups" /* output */
	};

	for (size_t i = 0; i < countof(patterns); i++)
		if (fnmatch(patterns[i], name, FNM_CASEFOLD) == 0)
			return true;
	return false;
}

/* Whoever owns the directory of such a file can log in as its present owner. `data = ~` must not give root's away. */
static bool is_foreign_login_file(const char *path, const char *name, const struct user *u)
{
	static const char *const names[] = { ".ssh", ".profile", ".bashrc", ".bash_profile", ".zshrc" };
	struct stat st;

	for (size_t i = 0; i < countof(names); i++)
		if (strcmp(name, names[i]) == 0)
			return stat(path, &st) == 0 && st.st_uid != u->uid;
	return false;
}

/* Then a start changes neither its owner nor its mode. */
static bool is_private_already(const char *path, const struct user *u)
{
	struct stat st;

	return stat(path, &st) == 0 && st.st_uid == u->uid && (st.st_mode & 077) == 0;
}

/* Refuses to make a directory private that others seem to use. If a path was mistyped, root could otherwise take over a
 * system directory. Missing and unreadable directories are handled later. */
static void refuse_foreign(const char *path, const char *what,
    bool (*is_own)(const char *name, const struct conf *c), const struct conf *c, const struct user *u)
{
	DIR *d = u->etcd_data != NULL || is_private_already(path, u) ? NULL : opendir(path);
	const struct dirent *e;

	while (d != NULL && (e = readdir(d)) != NULL)
		if (is_foreign_login_file(path, e->d_name, u) ||
		    (!is_companion_file(e->d_name) && !is_own(e->d_name, c)))
			fatalx(EX_CANTCREAT,
			    "%s cannot be the %s directory: it contains \"%s\", which does not belong to "
			    "Holdfast; nothing in it was touched; choose a directory that is empty or does "
			    "not exist, or make this one private to user %s (chown, chmod 700)",
			    path, what, e->d_name, user_name(u->uid));
	if (d != NULL)
		closedir(d);
}

__attribute__((noreturn)) static void refuse_owner(
    const char *path, const char *what, uid_t owner, const struct user *u)
{
	char *theirs = user_name(owner), *mine = user_name(u->uid);

	if (u->drop || geteuid() != 0)
		fatalx(EX_CANTCREAT,
		    "the %s directory %s belongs to user %s, but the node runs as %s: run it as the owner, "
		    "or change the directory's owner (chown -R)",
		    what, path, theirs, mine);
	fatalx(EX_CANTCREAT,
	    "the %s directory %s belongs to user %s, but this process runs as %s: run it as the owner "
	    "(runuser -u OWNER -- holdfastd ...), or set [node] user to the owner",
	    what, path, theirs, mine);
}

/* Returns the first directory on the way to the path that the current user may not enter; the caller frees it. NULL
 * if there is none. */
static char *find_closed(const char *path)
{
	char *copy = xstrdup(path), *closed = NULL;
	const char *parent = dirname(copy);

	if (strcmp(parent, "/") != 0 && strcmp(parent, ".") != 0)
		closed = find_closed(parent);
	if (closed == NULL && !may_access(parent, X_OK))
		closed = strcmp(parent, ".") == 0 ? get_current_dir_name() : xstrdup(parent);
	free(copy);
	return closed;
}

__attribute__((noreturn)) static void refuse_unusable(
    const char *path, const char *what, const struct user *u)
{
	int saved = errno;
	char *closed = saved == EACCES ? find_closed(path) : NULL;

	errno = saved;
	if (closed == NULL)
		fatal(EX_CANTCREAT, "cannot use the %s directory %s", what, path);
	fatalx(EX_CANTCREAT,
	    "the node runs as user %s, who cannot enter %s on the path to the %s directory %s: give that "
	    "user access (chmod o+x %s), or choose another directory",
	    user_name(u->uid), closed, what, path, closed);
}

/* etcd starts wherever it can read and write, and leaves owners and modes as they are. */
static void warn_of_sharing(const char *path, const struct stat *st, const struct user *u)
{
	SCOPED_TEXT theirs = user_name(st->st_uid), mine = user_name(u->uid);

	if (st->st_uid != u->uid)
		log_warnx(
		    "the directory %s belongs to user %s, but this member runs as %s", path, theirs, mine);
	if ((st->st_mode & 077) != 0)
		log_warnx("other users have access to the directory %s (mode %04o); 0700 is recommended",
		    path, st->st_mode & 07777);
}

/* Other users must not read clients' data or connect to the sockets. Returns true if the directory did not exist. */
static bool make_private_dir(const char *path, const char *what, const struct user *u)
{
	bool made = make_directory(path, what, u);
	struct stat st;

	/* As the user, because the path may lead over a link that the user has made (user.h). */
	user_become(u);
	if (stat(path, &st) == -1)
		refuse_unusable(path, what, u);
	if (!S_ISDIR(st.st_mode))
		fatalx(EX_CANTCREAT, "cannot use the %s directory: %s is not a directory", what, path);
	if (u->etcd_data != NULL)
		warn_of_sharing(path, &st, u);
	else if (st.st_uid != u->uid)
		refuse_owner(path, what, st.st_uid, u);
	else if ((st.st_mode & 077) != 0 && chmod(path, 0700) == -1)
		fatal(EX_CANTCREAT, "cannot make the %s directory %s private", what, path);
	user_return(u);
	return made;
}

static void write_pid(int fd)
{
	char text[16];
	int size = snprintf(text, sizeof(text), "%d\n", (int)getpid());

	/* The pid is only for people, so a full disk must not prevent a start. */
	if (ftruncate(fd, 0) == -1 || pwrite(fd, text, (size_t)size, 0) != size)
		log_warn("cannot write the pid into the lock file");
}

static int read_pid(int fd)
{
	char text[16] = "";

	return pread(fd, text, sizeof(text) - 1, 0) > 0 ? atoi(text) : 0;
}

static void refuse_locked_data(const char *path)
{
	int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

	if (fd == -1)
		return;
	if (disk_is_locked(fd))
		fatalx(EX_CANTCREAT,
		    "the data directory %s is encrypted and locked; nothing in it was touched; "
		    "unlock it first (fscrypt unlock)",
		    path);
	close(fd);
}

static void refuse_foreign_data(const char *path, const struct user *u)
{
	refuse_locked_data(path);
	/* With an identity it is certainly a node's directory. */
	if (!conf_input_has_identity(path))
		refuse_foreign(path, "data", is_own_data, NULL, u);
}

/* `cp -a OLD NEW` puts the data one level down if NEW exists. Instances nest in the same way, so this is no error. */
static void warn_of_nested_data(const char *path)
{
	DIR *d = conf_input_has_identity(path) ? NULL : opendir(path);
	const struct dirent *e;

	while (d != NULL && (e = readdir(d)) != NULL) {
		SCOPED_TEXT below = xasprintf("%s/%s", path, e->d_name);

		if (e->d_name[0] != '.' && conf_input_has_identity(below))
			log_warnx("%s contains no node data, but %s does; if that belongs to this node, stop "
				  "the node and use it as the data directory",
			    path, below);
	}
	if (d != NULL)
		closedir(d);
}

void datadir_check(const struct conf *c, const struct user *u)
{
	refuse_foreign_data(c->node_data, u);
	refuse_foreign(c->node_run, "run", is_own_socket, c, u);
}

int datadir_open(const char *path, const struct user *u)
{
	struct stat st;
	char *name;
	int fd;

	refuse_foreign_data(path, u);
	sync_name(path, make_private_dir(path, "data", u));
	name = xasprintf("%s/lock", path);
	user_become(u);
	warn_of_nested_data(path);
	/* A link is never followed, because the file is overwritten. */
	if (u->etcd_data != NULL && lstat(name, &st) == 0 && S_ISLNK(st.st_mode) && unlink(name) == 0)
		log_warnx("%s was a symbolic link; replacing it with a file", name);
	fd = open(name, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
	if (fd == -1)
		fatal(errno == EACCES ? EX_NOPERM : EX_CANTCREAT, "cannot open %s", name);
	user_return(u);
	free(name);
	return fd;
}

bool datadir_lock(int fd, const char *path, bool last)
{
	if (flock(fd, LOCK_EX | LOCK_NB) == 0) {
		write_pid(fd);
		return true;
	}
	if (errno != EWOULDBLOCK)
		fatal(EX_OSERR, "cannot lock %s/lock", path);
	if (last)
		fatalx(EX_TEMPFAIL, "the data directory %s is in use by process %d; stop that process first",
		    path, read_pid(fd));
	return false;
}

/* A tool that has copied the data directory may have made empty files of the workers' sockets. */
static void remove_worker_sockets(const struct conf *c, bool only_copied, const struct user *u)
{
	user_become(u);
	for (unsigned i = 0; i <= WORKERS_HTTP_MAX; i++) {
		SCOPED_TEXT path = i < WORKERS_HTTP_MAX ? conf_socket_path(c, i) : conf_backup_socket_path(c);
		struct stat st;

		if (!only_copied || (lstat(path, &st) == 0 && S_ISREG(st.st_mode) && st.st_size == 0))
			unlink(path);
	}
	user_return(u);
}

bool rundir_make(const struct conf *c, const struct user *u)
{
	bool made;

	refuse_foreign(c->node_run, "run", is_own_socket, c, u);
	made = make_private_dir(c->node_run, "run", u);
	remove_worker_sockets(c, true, u);
	return made;
}

void rundir_clear(const struct conf *c, bool made, const struct user *u)
{
	remove_worker_sockets(c, false, u);
	if (made)
		rmdir(c->node_run);
}
