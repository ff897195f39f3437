#include "ctl/client/sign_in_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "ctl/client/doc.h"
#include "ctl/io/draft.h"
#include "ctl/io/output.h"

#define LOCK_PAUSE_US 10000

static char *state_folder, *state_path;

static bool locate_sign_ins(void)
{
	const char *base = getenv("XDG_STATE_HOME"), *home = getenv("HOME");

	if (state_path != NULL)
		return true;
	if (base != NULL && *base == '/')
		state_folder = xasprintf("%s/holdfast", base);
	else if (home != NULL && *home == '/')
		state_folder = xasprintf("%s/.local/state/holdfast", home);
	else
		return false;
	state_path = xasprintf("%s/sign-ins.json", state_folder);
	return true;
}

static void require_private(const char *path)
{
	struct stat s;

	if (stat(path, &s) == -1 || s.st_uid != geteuid())
		quit(EXIT_FAILED, "%s is owned by another user; choose another directory with XDG_STATE_HOME",
		    path);
	if ((s.st_mode & (S_IRWXG | S_IRWXO)) != 0)
		quit(EXIT_FAILED,
		    "other users have access to %s, which is for your sign-ins; run: chmod go= %s", path,
		    path);
}

json_t *sign_in_file_read(void)
{
	static bool has_warned;
	struct stat s;
	json_t *all;

	/* After sudo, HOME may still be the caller's. */
	if (!locate_sign_ins() || stat(state_path, &s) == -1 || !S_ISREG(s.st_mode) || s.st_uid != geteuid())
		return json_array();
	require_private(state_folder);
	require_private(state_path);
	all = json_load_file(state_path, 0, NULL);
	if (json_is_array(all))
		return all;
	if (!has_warned)
		remark("warning: %s is corrupt, and is ignored; holdfastctl login replaces it", state_path);
	has_warned = true;
	json_decref(all);
	return json_array();
}

/* The lock is on the folder, because each write replaces the file. */
int sign_in_file_lock(struct span patience)
{
	const struct instant deadline = instant_add(clock_now(), patience);
	int fd;

	if (!locate_sign_ins())
		quit(EXIT_FAILED, "no directory is available to store the sign-in; set HOME or "
				  "XDG_STATE_HOME to an absolute path");
	for (char *slash = state_path; (slash = strchr(slash + 1, '/')) != NULL; *slash = '/') {
		*slash = '\0';
		if (mkdir(state_path, S_IRWXU) == -1 && errno != EEXIST)
			quit(EXIT_FAILED, "cannot create %s: %s", state_path, strerror(errno));
	}
	if ((fd = open(state_folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC)) == -1)
		quit(EXIT_FAILED, "cannot open %s: %s", state_folder, strerror(errno));
	require_private(state_folder);
	while (flock(fd, LOCK_EX | LOCK_NB) == -1) {
		if (errno != EWOULDBLOCK)
			quit(EXIT_FAILED, "cannot lock %s: %s", state_folder, strerror(errno));
		if (instant_passed(deadline, clock_now())) {
			close(fd);
			return -1;
		}
		usleep(LOCK_PAUSE_US);
	}
	return fd;
}

void sign_in_file_write(const json_t *all)
{
	struct draft d;

	if (json_array_size(all) == 0) {
		draft_remove(state_path);
		return;
	}
	d = draft_open(state_path, 0);
	doc_print(d.file, all);
	draft_publish(&d);
}
