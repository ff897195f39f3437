#include "tests/sim/state_dirs.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/sim_disk.h"
#include "worker/store/value_dir.h"
#include "worker/store/value_file.h"

struct dir_walk {
	struct disk *disk;
	uint64_t state;
	size_t count;
	enum err error;
};

struct state_path state_dirs_path(uint64_t state)
{
	struct state_path p;

	snprintf(p.text, sizeof(p.text), SIM_DISK_STATE "%" PRIu64, state);
	return p;
}

struct state_path state_dirs_file_path(uint64_t state, uint64_t file)
{
	struct state_path p;

	snprintf(p.text, sizeof(p.text), SIM_DISK_STATE "%" PRIu64 "/values.%016" PRIx64, state, file);
	return p;
}

/* Returns 0 for any other name. */
static uint64_t state_of_name(const char *name)
{
	size_t prefix = strlen(SIM_DISK_STATE);

	return strncmp(name, SIM_DISK_STATE, prefix) == 0 ? strtoull(name + prefix, NULL, 10) : 0;
}

enum err state_dirs_make(struct disk *d, uint64_t state)
{
	enum err e = d->ops->make_dir(d, state_dirs_path(state).text);

	return e != ERR_OK ? e : disk_sync_dir(d, "");
}

static void remove_state_file(void *arg, const char *name)
{
	struct dir_walk *w = arg;
	char *path = xasprintf("%s/%s", state_dirs_path(w->state).text, name);

	if (w->error == ERR_OK)
		w->error = disk_unlink(w->disk, path);
	free(path);
}

enum err state_dirs_remove(struct disk *d, uint64_t state)
{
	struct state_path dir = state_dirs_path(state);
	struct dir_walk w = { .disk = d, .state = state };
	enum err e;

	if ((e = disk_list(d, dir.text, remove_state_file, &w)) != ERR_OK || (e = w.error) != ERR_OK ||
	    (e = disk_sync_dir(d, dir.text)) != ERR_OK || (e = disk_unlink(d, dir.text)) != ERR_OK)
		return e;
	return disk_sync_dir(d, "");
}

static void remove_other_state(void *arg, const char *name)
{
	struct dir_walk *w = arg;
	uint64_t state = state_of_name(name);

	if (w->error == ERR_OK && state != 0 && state != w->state)
		w->error = state_dirs_remove(w->disk, state);
}

enum err state_dirs_sweep(struct disk *d, uint64_t kept)
{
	struct dir_walk w = { .disk = d, .state = kept };
	enum err e = disk_list(d, "", remove_other_state, &w);

	return e != ERR_OK ? e : w.error;
}

static void count_state_name(void *arg, const char *name)
{
	((struct dir_walk *)arg)->count += value_file_is_name(name) || state_of_name(name) != 0;
}

static size_t count_state_names(struct disk *d, const char *dir)
{
	struct dir_walk w = { 0 };

	disk_list(d, dir, count_state_name, &w);
	return w.count;
}

size_t state_dirs_count_files(struct disk *d, uint64_t state)
{
	return count_state_names(d, state_dirs_path(state).text);
}

size_t state_dirs_count(struct disk *d)
{
	return count_state_names(d, "");
}

struct value_files *state_dirs_files(struct disk *d, uint64_t state, const struct layout *l)
{
	struct state_path dir = state_dirs_path(state);

	return value_dir_new(&(struct value_dir_options){ .disk = d,
	    .path = dir.text,
	    .value_bytes_least = l->value_bytes_least,
	    .file_bytes = l->file_bytes });
}
