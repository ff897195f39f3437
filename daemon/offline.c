#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sysexits.h>
#include <time.h>
#include <unistd.h>

#include "common/conf/conf_type.h"
#include "common/conf/target_url.h"
#include "common/report/log.h"
#include "daemon/credentials.h"
#include "daemon/datadir.h"
#include "daemon/offline.h"
#include "daemon/spawn.h"
#include "daemon/volume_fit.h"

/* Opens the backup as standard input, because the workers' user may not be allowed to open the file. */
static void open_backup(const char *file)
{
	int fd;

	if (strcmp(file, "-") == 0)
		return;
	fd = open(file, O_RDONLY | O_CLOEXEC);
	if (fd == -1)
		fatal(errno == EACCES ? EX_NOPERM : EX_NOINPUT, "cannot open the backup %s", file);
	if (dup2(fd, STDIN_FILENO) == -1)
		fatal(EX_OSERR, "cannot pass the backup %s to the worker", file);
	close(fd);
}

/* Only the worker learns whether the file is encrypted, and a plain one needs no key. */
static void read_file_key(struct conf *c)
{
	const struct conf_type *type;
	SCOPED_BUF why = { 0 };

	if (credentials_read_file(c, conf_find("backup", "identity_file", &type), &why) != ERR_OK) {
		log_warnx(
		    "an encrypted backup cannot be restored: [backup] identity_file: %s", buf_text(&why));
		buf_clear(&c->backup_identity_file.content);
	}
}

static void read_target_keys(struct conf *c, const char *url)
{
	struct buf why = { 0 };
	/* The worker explains a wrong URL. */
	enum err e = credentials_read_for_target(c, target_url_problem(url) == NULL ? url : "", &why);

	if (e != ERR_OK)
		fatalx(e == ERR_PERMISSION ? EX_NOPERM : EX_CONFIG, "%s", buf_text(&why));
}

static int write_conf(const struct conf *c)
{
	SCOPED_BUF options = { 0 };
	int fd = memfd_create("holdfast-conf", MFD_CLOEXEC);

	conf_encode(c, NULL, &options);
	if (fd == -1 || write(fd, options.data, options.size) != (ssize_t)options.size)
		fatal(EX_OSERR, "cannot pass the configuration to the worker");
	return fd;
}

static int take_lock(const char *data, const struct user *u)
{
	const struct timespec pause = { .tv_nsec = DATADIR_PAUSE.ns };
	struct instant end = instant_add(clock_now(), DATADIR_PATIENCE);
	int fd = datadir_open(data, u);

	while (!datadir_lock(fd, data, instant_passed(end, clock_now())))
		nanosleep(&pause, NULL);
	return fd;
}

void offline_run(struct conf *c, enum args_what what, const struct args_offline *o)
{
	bool restores = what == ARGS_RESTORE;
	bool has_target = restores && (o->until != NULL || target_url_is_meant(o->file));
	const char *work = has_target             ? "restore-target"
			   : restores             ? "restore"
			   : what == ARGS_RECOVER ? "recover-alone"
						  : "reset-access";
	char floor[24], base[24];
	const char *argv[] = { "holdfast-worker", work, floor, base,
		restores ? o->file : (o->yes ? "yes" : NULL), o->until, NULL };
	struct user user;
	int lock;

	snprintf(floor, sizeof(floor), "%" PRIu64, o->revision_floor);
	snprintf(base, sizeof(base), "%" PRIu64, o->revision_base);
	log_open("supervisor");
	log_set_level(c->log_level);
	spawn_program();
	user = user_of_node(c);
	if (has_target) {
		read_target_keys(c, o->file);
	} else if (restores) {
		read_file_key(c);
		open_backup(o->file);
	} else if (access(c->node_data, F_OK) == -1) {
		fatal(EX_NOINPUT, "cannot access the data directory %s", c->node_data);
	}
	lock = take_lock(c->node_data, &user);
	volume_note(c, &user);
	spawn_instead(argv, write_conf(c), lock, &user);
}

void offline_check_etcd(const struct conf *c)
{
	const struct user same = user_find("");

	spawn_instead((const char *[]){ "holdfast-worker", "check-etcd", NULL }, write_conf(c), -1, &same);
}
