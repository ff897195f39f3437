#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/report/log.h"
#include "common/mem.h"
#include "worker/store/dir.h"
#include "worker/store/page_cache.h"
#include "worker/store/page_format.h"
#include "worker/store/state_dir.h"
#include "worker/store/synced.h"
#include "worker/store/value_file.h"

#define PREFIX "state."
#define LINK STATE_DIR_LINK
#define LINK_NEW "state.new"

static enum err remove_new_link(const char *data_dir)
{
	char *fresh = xasprintf("%s/" LINK_NEW, data_dir);
	enum err e = ERR_OK;

	/* A tool that follows links has made it a second copy of a state. */
	if (unlink(fresh) == -1 && errno != ENOENT)
		e = errno == EISDIR ? state_dir_remove_path(fresh) : dir_fail("remove", fresh);
	free(fresh);
	return e;
}

char *state_dir_path(const char *data_dir, uint64_t number)
{
	return xasprintf("%s/" PREFIX "%" PRIu64, data_dir, number);
}

/* Names like state.01 and state.1-old must not pass, because their number would lead to another directory. */
bool state_dir_number(const char *name, uint64_t *number)
{
	char again[32];

	if (sscanf(name, PREFIX "%" SCNu64, number) != 1 || *number == STATE_DIR_NONE)
		return false;
	snprintf(again, sizeof(again), PREFIX "%" PRIu64, *number);
	return strcmp(name, again) == 0;
}

enum err state_dir_find(const char *data_dir, uint64_t *number)
{
	char *link = xasprintf("%s/" LINK, data_dir), to[64];
	ssize_t size = readlink(link, to, sizeof(to) - 1);
	enum err e = ERR_OK;

	*number = STATE_DIR_NONE;
	if (size == -1 && errno != ENOENT && errno != EINVAL) {
		e = dir_fail("read", link);
	} else if (size != -1 || errno == EINVAL) {
		to[size > 0 ? size : 0] = '\0';
		if (!state_dir_number(to, number)) {
			log_errorx("the state is damaged file=" LINK
				   " reason=\"it does not link to the directory of a state: make it a link "
				   "to the name state.N alone, or remove it\"");
			e = ERR_DAMAGED;
		}
	}
	free(link);
	return e;
}

bool state_dir_owns(const char *name)
{
	return strcmp(name, STATE_FILE) == 0 || strcmp(name, "synced") == 0 ||
	       strcmp(name, SYNCED_DRAFT) == 0 || strcmp(name, PAGE_CACHE_MARK) == 0 ||
	       strncmp(name, "log.", 4) == 0 || strncmp(name, "__db.", 5) == 0 || value_file_is_name(name);
}

static enum err remove_file(void *arg, const char *name)
{
	char *path;
	enum err e = ERR_OK;

	if (!state_dir_owns(name))
		return ERR_OK;
	path = xasprintf("%s/%s", (const char *)arg, name);
	if (unlink(path) == -1 && errno != ENOENT)
		e = dir_fail("remove", path);
	free(path);
	return e;
}

enum err state_dir_remove_path(char *path)
{
	enum err e = dir_visit(path, remove_file, path);

	if (e == ERR_OK && rmdir(path) == -1 && errno != ENOTEMPTY && errno != EEXIST)
		e = dir_fail("remove", path);
	return e;
}

enum err state_dir_remove(const char *data_dir, uint64_t number)
{
	char *path = state_dir_path(data_dir, number);
	enum err e = state_dir_remove_path(path);

	free(path);
	return e;
}

static enum err refuse_state_file(void *arg, const char *name)
{
	(void)arg;
	return state_dir_owns(name) ? ERR_EXISTS : ERR_OK;
}

enum err state_dir_make(const char *data_dir, uint64_t *number)
{
	for (;; ++*number) {
		char *path = state_dir_path(data_dir, *number);
		enum err e = ERR_OK;

		if (mkdir(path, 0700) == -1)
			e = errno == EEXIST ? dir_visit(path, refuse_state_file, NULL)
					    : dir_fail("make", path);
		free(path);
		if (e != ERR_EXISTS)
			return e != ERR_OK ? e : dir_sync(data_dir);
	}
}

struct guess {
	const char *data_dir;
	uint64_t number;
	unsigned count;
};

static enum err look_at_one(void *arg, const char *name)
{
	struct guess *g = arg;
	uint64_t number;
	char *path;

	if (!state_dir_number(name, &number))
		return ERR_OK;
	path = state_dir_path(g->data_dir, number);
	if (synced_exists(path)) {
		g->number = number;
		g->count++;
	}
	free(path);
	return ERR_OK;
}

enum err state_dir_guess(const char *data_dir, uint64_t *number)
{
	struct guess g = { data_dir, STATE_DIR_NONE, 0 };
	enum err e = dir_visit(data_dir, look_at_one, &g);

	*number = g.number;
	if (e == ERR_OK && g.count > 1) {
		log_errorx("the state is damaged file=" LINK
			   " reason=\"it is missing, and it may have named any of several states: make it "
			   "again as the original directory has it, with ln -s state.N state\"");
		e = ERR_DAMAGED;
	}
	return e;
}

struct sweep {
	const char *data_dir;
	uint64_t keep;
};

static enum err sweep_one(void *arg, const char *name)
{
	struct sweep *s = arg;
	uint64_t number;

	if (!state_dir_number(name, &number) || number == s->keep)
		return ERR_OK;
	return state_dir_remove(s->data_dir, number);
}

enum err state_dir_sweep(const char *data_dir, uint64_t number)
{
	struct sweep s = { data_dir, number };
	enum err e = dir_visit(data_dir, sweep_one, &s);

	return e != ERR_OK ? e : remove_new_link(data_dir);
}

/* Replaces the link by a rename, so that there is always one. */
enum err state_dir_link(const char *data_dir, uint64_t number)
{
	char *link = xasprintf("%s/" LINK, data_dir), *fresh = xasprintf("%s/" LINK_NEW, data_dir), to[64];
	enum err e = remove_new_link(data_dir);

	snprintf(to, sizeof(to), PREFIX "%" PRIu64, number);
	if (e == ERR_OK && symlink(to, fresh) == -1)
		e = dir_fail("make", fresh);
	else if (e == ERR_OK && rename(fresh, link) == -1)
		e = dir_fail("rename", fresh);
	if (e == ERR_OK)
		e = dir_sync(data_dir);
	free(link);
	free(fresh);
	return e;
}

struct aside {
	const char *data_dir, *suffix;
	bool found;
};

static enum err set_aside_one(struct aside *a, const char *name)
{
	char *from = xasprintf("%s/%s", a->data_dir, name);
	char *to = xasprintf("%s-%s", from, a->suffix);
	enum err e = ERR_OK;

	if (rename(from, to) == 0)
		a->found = true;
	else if (errno != ENOENT)
		e = dir_fail("rename", from);
	free(from);
	free(to);
	return e;
}

static enum err set_aside_directory(void *arg, const char *name)
{
	uint64_t number;

	return state_dir_number(name, &number) ? set_aside_one(arg, name) : ERR_OK;
}

/* The link follows its directory, or it would lead to the next state with that number. */
static enum err set_aside_link(struct aside *a)
{
	char *link = xasprintf("%s/" LINK, a->data_dir), *aside = xasprintf("%s-%s", link, a->suffix),
	     *target;
	char name[64] = "";
	uint64_t number;
	enum err e = ERR_OK;

	if (readlink(link, name, sizeof(name) - 1) == -1 || !state_dir_number(name, &number)) {
		e = set_aside_one(a, LINK);
	} else {
		target = xasprintf("%s-%s", name, a->suffix);
		a->found = true;
		if ((symlink(target, aside) == -1 && errno != EEXIST) || unlink(link) == -1)
			e = dir_fail("rename", link);
		free(target);
	}
	free(link);
	free(aside);
	return e;
}

/* Renames the directories first. If a crash left a directory without a link, the next start could take it for the
 * state. A link that names nothing is reported as damage. */
enum err state_dir_set_aside(const char *data_dir, const char *suffix)
{
	struct aside a = { data_dir, suffix, false };
	enum err e;

	if ((e = dir_visit(data_dir, set_aside_directory, &a)) != ERR_OK ||
	    (e = dir_sync(data_dir)) != ERR_OK || (e = set_aside_link(&a)) != ERR_OK ||
	    (e = dir_sync(data_dir)) != ERR_OK)
		return e;
	return a.found ? ERR_OK : ERR_NOT_FOUND;
}
