#include "worker/check/check.h"

#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/format/etcd_guard.h"
#include "common/net/addr.h"
#include "common/report/log.h"
#include "common/tls/tls.h"
#include "worker/check/peers.h"
#include "worker/consensus/joining/initial_cluster.h"
#include "worker/offline/etcd_load.h"
#include "worker/signon/keyring.h"

/* etcd may append to its log, cut it or remove a file of it during a reading. A failure counts when it repeats. */
#define READINGS_MOST 20
#define SAME_FAILURES 3
#define READING_PAUSE_US 50000

struct member_check {
	const struct conf *conf;
	const char *path, *wal_path;
	struct file_work work;
	struct etcd_directory directory;
	struct etcd_load load;
	struct buf oversized;
	bool is_locked; /* etcd is locked out, so no doubt refuses the takeover */
};

static void forget_failure(struct file_work *w)
{
	w->error = ERR_OK;
	buf_clear(&w->why);
}

static void forget_reading(struct member_check *m)
{
	etcd_directory_close(&m->directory);
	forget_failure(&m->work);
	buf_free(&m->oversized);
	free(m->load.doubt);
	free(m->load.alarms);
	m->load.doubt = m->load.alarms = NULL;
}

static bool read_once(struct member_check *m)
{
	return etcd_directory_peek(
		   &m->directory, &m->work, m->path, m->conf->etcd_max_learners, m->wal_path) &&
	       etcd_load_check(&m->load);
}

static void read_etcd_files(struct member_check *m)
{
	char *before = xstrdup("");

	for (int readings = 1, same = 0; !read_once(m); readings++) {
		same = strcmp(before, buf_text(&m->work.why)) == 0 ? same + 1 : 1;
		if (same == SAME_FAILURES || readings == READINGS_MOST)
			break;
		free(before);
		before = xstrdup(buf_text(&m->work.why));
		forget_reading(m);
		usleep(READING_PAUSE_US);
	}
	free(before);
}

/* --- findings --- */

static void report_member_names(struct member_check *m)
{
	struct etcd_directory *d = &m->directory;
	struct initial_cluster initial = { 0 };
	bool are_good = true;

	if (etcd_members_find(&d->members, d->wal.member_id) == NULL)
		log_errorx("this member is not in the member list in its own files. If it was just added, "
			   "let it catch up; if it was removed, do not migrate it");
	for (size_t i = 0; i < d->members.count; i++) {
		if (!initial_cluster_takes_member(d, i)) {
			log_errorx("%s", buf_text(&m->work.why));
			are_good = false;
		}
		forget_failure(&m->work);
	}
	if (are_good && !initial_cluster_of_etcd(m->conf, d, &initial))
		log_errorx("cannot take over %s: %s", m->path, buf_text(&m->work.why));
	blob_unref(initial.members);
}

static void report_data(struct member_check *m, bool is_running)
{
	void (*const report_doubt)(const char *format, ...) = m->is_locked ? log_warnx : log_errorx;
	struct buf room = { 0 };

	for (struct reader r = reader_of(buf_bytes(&m->oversized)); r.left > 0;) {
		const struct bytes text = wire_get_bytes(&r);

		assert(text.data != NULL);
		log_errorx("%.*s", (int)text.size, (const char *)text.data);
	}
	if (m->load.doubt != NULL && is_running && !m->load.is_corrupt)
		log_info("if etcd were killed now, the migration would be refused: %s", m->load.doubt);
	else if (m->load.doubt != NULL)
		report_doubt("%s", m->load.doubt);
	if (m->load.alarms != NULL)
		log_warnx(IMPORT_ALARMS "; fix their cause, and run etcdctl alarm disarm", m->load.alarms);
	if (m->directory.v2_keys > 0)
		log_warnx(
		    "the keys of etcd's v2 API will not be migrated; copy those that you need keys=%" PRIu64,
		    m->directory.v2_keys);
	if (!etcd_load_has_room(&m->load, &room))
		report_doubt("%s", buf_text(&room));
	buf_free(&room);
}

/* Holdfast has the rights of a maintained etcd, with exceptions for the clients of older ones. */
static void report_access(const struct member_check *m)
{
	const bool verifies_jwts = keyring_etcd_settings(m->conf) != 0;

	if (m->conf->etcd_jwt_verify_only && !verifies_jwts)
		(m->is_locked || m->load.is_own ? log_warnx : log_errorx)(ETCD_LOAD_VERIFY_ONLY);
	if (!m->load.has_access_control)
		return;
	if (!m->conf->etcd_jwt_verify_only && !verifies_jwts && m->conf->access_login_lifetime.ns != 0)
		log_info("without pub-key=, Holdfast accepts no JWTs, so each client must log in again, and "
			 "tokens signed by another system will fail");
	log_info("as in etcd since 3.5.28 and 3.6.9, only the root role will be allowed to compact, and "
		 "renewing a new lease will require permission to write its keys. Unlike in etcd, a lease "
		 "that exists at the cutover can be renewed without a user");
	if (m->conf->etcd_open_members)
		log_info("unlike etcd since 3.5.28 and 3.6.9, Holdfast shows the members, the status and the "
			 "alarms to unauthenticated clients; --holdfast-etcd-open-members=no turns that off");
}

static void report_unreadable(struct member_check *m)
{
	log_errorx("cannot take over %s: %s%s", m->path, buf_text(&m->work.why),
	    m->directory.wal.member_id != 0
		? ""
		: "; run the check as etcd's user, with the same --data-dir and --wal-dir as etcd");
	forget_failure(&m->work);
}

/* --- the directory --- */

/* NULL, and no line in the log, if the directory does not exist. */
static struct disk *open_if_there(const char *path)
{
	return access(path, F_OK) == 0 ? disk_posix_new(path) : NULL;
}

static void report_earlier_takeover(const struct member_check *m)
{
	struct disk *node = open_if_there(m->conf->node_data);
	struct identity identity = { 0 };
	struct stat ours, etcds;

	/* Root can read it, but the check is for the user that runs etcd. */
	if (stat(m->conf->node_data, &ours) == 0 && stat(m->path, &etcds) == 0 && ours.st_uid != etcds.st_uid)
		log_warnx("%s has a different owner than %s, and Holdfast starts only as its owner; change "
			  "the owner to etcd's user with chown -R",
		    m->conf->node_data, m->path);
	if (node != NULL && !m->is_locked && identity_read(&identity, node) == ERR_OK &&
	    identity.phase != IDENTITY_UNFORMED)
		log_errorx("%s has data from both etcd and Holdfast; remove %s to migrate etcd's data",
		    m->path, m->conf->node_data);
	identity_free(&identity);
	disk_posix_free(node);
}

/* Returns false if there is nothing to take over. */
static bool look_for_guard(struct member_check *m, struct disk *etcd)
{
	struct disk *wal = m->wal_path != NULL ? open_if_there(m->wal_path) : NULL;
	struct etcd_guard guard;
	const enum err e = etcd_guard_read(&guard, etcd);

	m->is_locked = e == ERR_OK;
	/* If the WAL cannot be listed, read_etcd_files() reports that. */
	if (e == ERR_NOT_FOUND && wal != NULL)
		(void)etcd_guard_find_in_wal(wal, &m->is_locked);
	else if (e != ERR_OK && e != ERR_NOT_FOUND)
		log_errorx("cannot read %s/" ETCD_GUARD_PATH ": %s", m->path, err_text(e));
	if (guard.done)
		log_info("%s already belongs to Holdfast, so only the flags are checked", m->path);
	else if (m->is_locked)
		log_warnx(
		    "etcd can no longer be started on %s; start Holdfast to finish the migration", m->path);
	buf_free(&guard.founders);
	disk_posix_free(wal);
	return !guard.done;
}

/* The node's directory will lie in member/, which may be a volume of its own. */
static struct disk *open_future_volume(const struct member_check *m)
{
	char *parent = xasprintf("%s/member", m->path);
	struct disk *d = open_if_there(m->conf->node_data);

	if (access(parent, W_OK) == -1 && errno == EACCES)
		log_warnx("this user cannot write to %s, so Holdfast must run as another user", parent);
	if (d == NULL)
		d = open_if_there(parent);
	free(parent);
	return d;
}

static bool check_files_and_peers(struct member_check *m)
{
	struct etcd_directory *d = &m->directory;
	const bool is_running = peers_is_port_taken(m->conf);
	bool is_read;

	read_etcd_files(m);
	if (!(is_read = m->work.error == ERR_OK))
		report_unreadable(m);
	if (m->conf->etcd_take_over_alone && d->members.count > 1)
		(is_running ? log_errorx : log_warnx)(
		    "with --force-new-cluster, this member would drop all others and continue alone; remove "
		    "that flag, unless they are permanently lost and etcd is stopped here");
	if (m->conf->etcd_take_over_alone && !is_running)
		etcd_members_keep_only(&d->members, d->wal.member_id);
	/* A reading that has failed in the log has not seen all changes of members. */
	if (!is_read && d->voter_sets.size == 0)
		return false;
	report_member_names(m);
	report_earlier_takeover(m);
	if (is_read)
		report_data(m, is_running);
	report_access(m);
	if (m->conf->etcd_peer_urls[0] != '\0')
		peers_check(m->conf, d, is_running);
	else
		log_warnx(
		    "the other members were not contacted, because flags for the peer port were rejected");
	return is_read;
}

bool check_etcd_member(const struct conf *c)
{
	struct member_check m = { .conf = c,
		.path = c->etcd_take_over,
		.wal_path = c->etcd_wal_dir[0] != '\0' ? c->etcd_wal_dir : NULL };
	struct disk *etcd = open_if_there(m.path), *volume = open_future_volume(&m);
	bool is_complete = etcd != NULL && volume != NULL;

	m.load = (struct etcd_load){ &m.directory.db, &m.directory, volume, c, .oversized = &m.oversized };
	tls_report_unlike_etcd(c);
	if (!is_complete) {
		log_errorx("%s has no etcd data that this user can read; run the check as etcd's user, with "
			   "the same --data-dir as etcd",
		    m.path);
	} else if (look_for_guard(&m, etcd)) {
		is_complete = check_files_and_peers(&m);
		forget_reading(&m);
	}
	buf_free(&m.work.why);
	disk_posix_free(volume);
	disk_posix_free(etcd);
	return is_complete;
}
