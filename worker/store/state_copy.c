#include "worker/store/state_copy.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/mem.h"
#include "common/report/log.h"
#include "worker/store/dir.h"
#include "worker/store/state_dir.h"
#include "worker/store/synced.h"

/* Filesystems without links keep the target in a file of up to about 1 KiB. */
#define LINK_FILE_BYTES_MAX 2048
#define COMPARED_BYTES ((size_t)32 * 1024)

struct copied_link {
	const char *data_dir;
	char *path; /* of what is in the link's place */
	char text[64]; /* the first line of a file there */
	bool is_directory;
	unsigned states, matches; /* the complete ones; those that the link may have named */
	uint64_t match, unused; /* numbers of states */
};

struct compared_directories {
	const char *copy, *state;
};

static bool have_same_bytes(int a, int b)
{
	char ours[COMPARED_BYTES], theirs[COMPARED_BYTES];
	ssize_t size;

	do {
		size = read(a, ours, sizeof(ours));
		if (size == -1 || read(b, theirs, sizeof(theirs)) != size ||
		    memcmp(ours, theirs, (size_t)size) != 0)
			return false;
	} while (size > 0);
	return true;
}

static int open_compared_file(const char *dir, const char *name)
{
	char *path = xasprintf("%s/%s", dir, name);
	const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);

	free(path);
	return fd;
}

static enum err compare_copied_file(void *arg, const char *name)
{
	const struct compared_directories *both = arg;
	int copy, original;
	bool same;

	if (!state_dir_owns(name))
		return ERR_OK;
	copy = open_compared_file(both->copy, name);
	original = open_compared_file(both->state, name);
	same = copy != -1 && original != -1 && have_same_bytes(copy, original);
	if (copy != -1)
		close(copy);
	if (original != -1)
		close(original);
	return same ? ERR_OK : ERR_CONFLICT;
}

/* A directory stands for a state that has all its files. A file stands for the one that it names, or else for any. */
static bool may_stand_for_state(const struct copied_link *c, const char *name, const char *path)
{
	struct compared_directories both = { c->path, path };
	uint64_t named;
	struct stat st;

	if (!c->is_directory)
		return !state_dir_number(c->text, &named) || strcmp(c->text, name) == 0;
	/* If it is a link to the copy, the copy's files are the only ones. */
	return lstat(path, &st) == 0 && S_ISDIR(st.st_mode) &&
	       dir_visit(c->path, compare_copied_file, &both) == ERR_OK;
}

static enum err weigh_copied_state(void *arg, const char *name)
{
	struct copied_link *c = arg;
	uint64_t number;
	char *path;

	if (!state_dir_number(name, &number))
		return ERR_OK;
	c->unused = MAX(c->unused, number + 1);
	path = state_dir_path(c->data_dir, number);
	if (synced_exists(path)) {
		c->states++;
		if (may_stand_for_state(c, name, path)) {
			c->matches++;
			c->match = number;
		}
	}
	free(path);
	return ERR_OK;
}

static void read_link_file(struct copied_link *c)
{
	const int fd = open_compared_file(c->data_dir, STATE_DIR_LINK);

	if (fd != -1 && read(fd, c->text, sizeof(c->text) - 1) > 0)
		c->text[strcspn(c->text, "\r\n")] = '\0';
	if (fd != -1)
		close(fd);
}

/* The other states go first. After a crash at any step there is then one that the rest of the copy stands for, or that is the only one. */
static enum err remove_second_copy(const struct copied_link *c)
{
	char *aside = xasprintf("%s-copied.XXXXXX", c->path);
	enum err e;

	if ((e = state_dir_sweep(c->data_dir, c->match)) == ERR_OK && (e = dir_sync(c->data_dir)) == ERR_OK)
		e = state_dir_remove_path(c->path);
	/* What is left belongs to the operator. */
	if (e == ERR_OK && access(c->path, F_OK) == 0 &&
	    (mkdtemp(aside) == NULL || rename(c->path, aside) == -1))
		e = dir_fail("rename", c->path);
	free(aside);
	return e;
}

static enum err number_only_copy(struct copied_link *c)
{
	char *path = state_dir_path(c->data_dir, c->match = c->unused);
	const enum err e = rename(c->path, path) == -1 ? dir_fail("rename", c->path) : dir_sync(c->data_dir);

	free(path);
	return e;
}

static enum err refuse_copied_link(const struct copied_link *c)
{
	if (c->states == 0)
		log_errorx("the state is damaged file=" STATE_DIR_LINK
			   " reason=\"it is no link, and no directory has a whole state: "
			   "copy the data directory again from the stopped node, with cp -a\"");
	else
		log_errorx("the state is damaged file=" STATE_DIR_LINK
			   " reason=\"it is no link, and it is not certain which state.N it "
			   "stands for: copy the data directory again from the stopped node into an empty "
			   "one, with cp -a; or move all "
			   "but one of state and state.N out of %s\"",
		    c->data_dir);
	return ERR_DAMAGED;
}

static enum err replace_copied_link(struct copied_link *c)
{
	const bool has_state = c->is_directory && synced_exists(c->path);
	enum err e = dir_visit(c->data_dir, weigh_copied_state, c);

	if (e != ERR_OK)
		return e;
	if (c->states == 0 && has_state)
		e = number_only_copy(c);
	/* States share value files, so a part of one does not tell them apart. */
	else if (c->matches != 1 || (c->is_directory && !has_state && c->states > 1))
		e = refuse_copied_link(c);
	else if (c->is_directory)
		e = remove_second_copy(c);
	if (e == ERR_OK && (e = state_dir_link(c->data_dir, c->match)) == ERR_OK)
		log_warnx("the link to the state was not copied as a link, and now points to state.%" PRIu64,
		    c->match);
	return e;
}

enum err state_copy_mend(const char *data_dir)
{
	struct copied_link c = { data_dir, xasprintf("%s/" STATE_DIR_LINK, data_dir), .text = "" };
	enum err e = ERR_OK;
	struct stat st;

	if (lstat(c.path, &st) == 0 &&
	    (S_ISDIR(st.st_mode) || (S_ISREG(st.st_mode) && st.st_size <= LINK_FILE_BYTES_MAX))) {
		c.is_directory = S_ISDIR(st.st_mode);
		if (!c.is_directory)
			read_link_file(&c);
		e = replace_copied_link(&c);
	}
	free(c.path);
	return e;
}
