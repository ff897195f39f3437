#define _GNU_SOURCE
#include "worker/backup/target/directory.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#include "common/os/file.h"
#include "common/os/free_space.h"

#define READ_BYTES ((size_t)256 * 1024)
#define DEPTH_MAX 8 /* links may form a circle */
#define PARTIAL_FOLDER "partial" /* in the first folder of a file's name */
#define ORPHAN_S 3600 /* without a write to a partial file */

struct directory_target {
	struct target target;
	char *root;
	uint64_t reserve;
	/* The file that is being written: */
	int fd;
	char *path, *partial;
};

static struct directory_target *directory_of_target(struct target *t)
{
	return (struct directory_target *)t;
}

/* Finds the owner of the path, or of the last folder on its way that this process can look at. */
static bool find_path_owner(const char *path, uid_t *owner)
{
	char *way = xstrdup(path), *slash;
	struct stat st;
	bool is_found;

	while (!(is_found = stat(way, &st) == 0) && (slash = strrchr(way, '/')) != NULL)
		*slash = '\0';
	if (is_found)
		*owner = st.st_uid;
	free(way);
	return is_found;
}

/* The files are private, and each new machine picks its own uid for the node's user. */
static enum err fail_on_path(struct target *t, const char *verb, const char *path)
{
	const int error = errno;
	const enum err e = target_fail(
	    t, error == EACCES ? ERR_PERMISSION : ERR_IO, "cannot %s %s: %s", verb, path, strerror(error));
	uid_t owner;

	if (error == EACCES && find_path_owner(path, &owner) && owner != geteuid())
		buf_printf(&t->why,
		    "; it belongs to uid %u, but this process has uid %u. If that is the node's user, give "
		    "it the same uid on all machines, and run: chown -R %u %s",
		    (unsigned)owner, (unsigned)geteuid(), (unsigned)geteuid(), directory_of_target(t)->root);
	errno = error;
	return e;
}

/* --- reading --- */

struct directory_walk {
	struct directory_target *directory;
	const struct target_listing *listing;
	bool is_over;
};

static int compare_dirents(const struct dirent **a, const struct dirent **b)
{
	return strcmp((*a)->d_name, (*b)->d_name);
}

/* NFS and rsync make hidden files. */
static int is_visible_dirent(const struct dirent *entry)
{
	return entry->d_name[0] != '.';
}

static enum err walk_target_folder(struct directory_walk *w, const char *folder, unsigned depth);

static enum err walk_target_name(struct directory_walk *w, const char *name, unsigned depth)
{
	const struct target_listing *l = w->listing;
	char *path = xasprintf("%s/%s", w->directory->root, name), *folder = xasprintf("%s/", name);
	enum err e = ERR_OK;
	struct stat st;

	w->directory->target.progress++;
	if (stat(path, &st) == -1)
		e = errno == ENOENT ? ERR_OK : fail_on_path(&w->directory->target, "stat", path);
	else if (l->of_folders)
		w->is_over = S_ISDIR(st.st_mode) && !l->visit(l->arg, name, 0);
	else if (S_ISDIR(st.st_mode) && depth < DEPTH_MAX)
		e = walk_target_folder(w, folder, depth + 1);
	else if (S_ISREG(st.st_mode) && strcmp(name, l->after) > 0)
		w->is_over = !l->visit(l->arg, name, (uint64_t)st.st_size);
	free(folder);
	free(path);
	return e;
}

static enum err walk_target_folder(struct directory_walk *w, const char *folder, unsigned depth)
{
	char *path = xasprintf("%s/%s", w->directory->root, folder);
	struct dirent **entries = NULL;
	const int count = scandir(path, &entries, is_visible_dirent, compare_dirents);
	enum err e = ERR_OK;

	if (count == -1 && (errno != ENOENT || access(w->directory->root, F_OK) == -1))
		e = fail_on_path(&w->directory->target, "list", path);
	for (int i = 0; i < count; i++) {
		char *name = xasprintf("%s%s", folder, entries[i]->d_name);

		if (e == ERR_OK && !w->is_over && strncmp(name, w->listing->after, strlen(name)) >= 0)
			e = walk_target_name(w, name, depth);
		free(name);
		free(entries[i]);
	}
	free(entries);
	free(path);
	return e;
}

static enum err list_in_directory(struct target *t, const struct target_listing *l)
{
	return walk_target_folder(&(struct directory_walk){ directory_of_target(t), l, false }, l->folder, 0);
}

static enum err read_in_directory(struct target *t, const char *name, struct sink to)
{
	char *path = xasprintf("%s/%s", directory_of_target(t)->root, name);
	uint8_t *piece = xmalloc(READ_BYTES);
	/* Without O_NONBLOCK a named pipe would stop the thread. */
	const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
	enum err e = ERR_OK;
	ssize_t size = -1;

	while (fd != -1 && e == ERR_OK && (size = read(fd, piece, READ_BYTES)) > 0)
		e = to.put(to.arg, bytes_of(piece, (size_t)size));
	if (size == -1)
		e = errno == ENOENT ? target_fail(t, ERR_NOT_FOUND, "it is missing")
				    : fail_on_path(t, "read", path);
	if (fd != -1)
		close(fd);
	free(piece);
	free(path);
	return e;
}

/* --- writing --- */

static bool sync_parent_folder(const char *path)
{
	return file_sync_name(path, FILE_ANY_FILESYSTEM) == FILE_OK;
}

static enum err make_parent_folders(struct directory_target *d, char *path)
{
	enum err e = ERR_OK;

	for (char *slash = strchr(path + strlen(d->root) + 1, '/'); e == ERR_OK && slash != NULL;
	    slash = strchr(slash + 1, '/')) {
		*slash = '\0';
		if (mkdir(path, 0700) == 0 ? !sync_parent_folder(path) : errno != EEXIST)
			e = fail_on_path(&d->target, "make", path);
		*slash = '/';
	}
	return e;
}

/* A shipper that was killed leaves them. */
static void remove_orphaned_partials(const char *folder)
{
	DIR *dir = opendir(folder);
	const struct dirent *entry;
	struct stat st;

	if (dir == NULL)
		return;
	while ((entry = readdir(dir)) != NULL)
		if (is_visible_dirent(entry) && fstatat(dirfd(dir), entry->d_name, &st, 0) == 0 &&
		    st.st_mtime < time(NULL) - ORPHAN_S)
			unlinkat(dirfd(dir), entry->d_name, 0);
	closedir(dir);
}

static void abandon_in_directory(struct target *t)
{
	struct directory_target *d = directory_of_target(t);

	if (d->fd != -1) {
		close(d->fd);
		unlink(d->partial);
	}
	free(d->path);
	free(d->partial);
	d->path = d->partial = NULL;
	d->fd = -1;
}

static enum err begin_in_directory(struct target *t, const char *name)
{
	struct directory_target *d = directory_of_target(t);
	char *folder = xasprintf("%s/%.*s/" PARTIAL_FOLDER, d->root, (int)strcspn(name, "/"), name);
	enum err e;

	abandon_in_directory(t);
	remove_orphaned_partials(folder);
	d->path = xasprintf("%s/%s", d->root, name);
	d->partial = xasprintf("%s/XXXXXX", folder);
	if ((e = make_parent_folders(d, d->partial)) == ERR_OK &&
	    (d->fd = mkostemp(d->partial, O_CLOEXEC)) == -1)
		e = fail_on_path(t, "write to", folder);
	free(folder);
	return e;
}

enum err directory_append(struct target *t, const char *root, int fd, struct bytes piece, uint64_t *reserve)
{
	struct statvfs fs;

	if (t->data_dir != NULL)
		*reserve = free_space_beside_backups(root, t->data_dir, *reserve);
	*reserve += t->spared_bytes;
	/* A filesystem without a size, as some of FUSE are, has no free blocks either. */
	if (fstatvfs(fd, &fs) == 0 && free_space_of(&fs) < *reserve + piece.size)
		return ERR_FULL;
	for (size_t done = 0; done < piece.size; t->progress++) {
		const ssize_t size = write(fd, piece.data + done, piece.size - done);

		if (size == -1)
			return ERR_IO;
		done += (size_t)size;
	}
	/* One large sync at the end would hold up those of the Raft log, if that shares the disk. */
	sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WRITE);
	return ERR_OK;
}

static enum err append_in_directory(struct target *t, struct bytes piece)
{
	struct directory_target *d = directory_of_target(t);
	uint64_t reserve = d->reserve;
	const enum err e = directory_append(t, d->root, d->fd, piece, &reserve);

	if (e == ERR_FULL)
		return target_fail(
		    t, e, "less than %" PRIu64 " MiB would stay free in %s", reserve >> 20, d->root);
	return e == ERR_OK ? e : fail_on_path(t, "write to", d->root);
}

static enum err finish_in_directory(struct target *t)
{
	struct directory_target *d = directory_of_target(t);
	const enum err e = make_parent_folders(d, d->path);

	if (e != ERR_OK)
		return e;
	if (fsync(d->fd) == -1 || rename(d->partial, d->path) == -1 || !sync_parent_folder(d->path))
		return fail_on_path(t, "write to", d->root);
	close(d->fd);
	d->fd = -1;
	return ERR_OK;
}

static enum err remove_in_directory(struct target *t, const char *name)
{
	const char *root = directory_of_target(t)->root;
	char *path = xasprintf("%s/%s", root, name), *slash;
	const enum err e = unlink(path) == 0 || errno == ENOENT ? ERR_OK : fail_on_path(t, "remove", path);

	while ((slash = strrchr(path + strlen(root) + 1, '/')) != NULL) {
		*slash = '\0';
		if (rmdir(path) == -1)
			break;
	}
	t->progress++;
	free(path);
	return e;
}

static void close_directory_target(struct target *t)
{
	free(directory_of_target(t)->root);
	free(t);
}

struct target *directory_target_new(const char *root, uint64_t reserve)
{
	static const struct target_ops ops = { list_in_directory, read_in_directory, begin_in_directory,
		append_in_directory, finish_in_directory, abandon_in_directory, remove_in_directory,
		.close = close_directory_target };
	struct directory_target *d = xmalloc(sizeof(*d));

	*d = (struct directory_target){
		.target.ops = &ops, .root = xstrdup(root), .reserve = reserve, .fd = -1
	};
	return &d->target;
}
