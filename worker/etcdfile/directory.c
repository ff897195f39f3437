#include "worker/etcdfile/directory.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/format/etcd_guard.h"
#include "worker/etcdfile/bolt_live.h"
#include "worker/etcdfile/key_census.h"
#include "worker/etcdfile/replay.h"

#define SNAP_FILE_BYTES_MAX ((off_t)256 << 20)
#define LOCK_TRIES 50
#define LOCK_PAUSE_US 100000

enum entry_type { ENTRY_REQUEST, ENTRY_CONF_CHANGE };

/* Returns -1 after a failure, or if an optional file does not exist. */
static int open_member_file(struct etcd_directory *d, const char *folder, const char *name, bool optional)
{
	char *whole = xasprintf("%s/%s", folder, name);
	const int fd = open(whole, O_RDONLY | O_CLOEXEC | O_NONBLOCK);

	if (fd != -1)
		buf_append(&d->files, bytes_of(&fd, sizeof(fd)));
	else if (errno != ENOENT || !optional)
		work_fail(d->work, errno == ENOENT ? ERR_DAMAGED : ERR_IO, "cannot open %s: %s", whole,
		    strerror(errno));
	free(whole);
	return fd;
}

/* An etcd that has just been killed may still be exiting. */
static bool lock_database(struct etcd_directory *d, int fd)
{
	for (int i = 0; flock(fd, LOCK_EX | LOCK_NB) == -1; i++) {
		if (errno != EWOULDBLOCK)
			return work_fail_errno(d->work, "lock its database");
		if (i == LOCK_TRIES)
			return work_fail(d->work, ERR_IN_USE, "etcd is still running on it");
		usleep(LOCK_PAUSE_US);
	}
	return true;
}

static int is_wal_of_etcd(const struct dirent *e)
{
	return etcd_guard_is_log(e->d_name);
}

static bool has_wal_files(const char *folder)
{
	struct dirent **names = NULL;
	const int count = scandir(folder, &names, is_wal_of_etcd, NULL);

	for (int i = 0; i < count; i++)
		free(names[i]);
	free(names);
	return count > 0;
}

static bool read_wal_files(struct etcd_directory *d, const char *folder)
{
	struct dirent **names = NULL;
	const int count = scandir(folder, &names, is_wal_of_etcd, alphasort);

	if ((d->lacks_log = count <= 0))
		work_fail(d->work, ERR_DAMAGED, "%s has no readable log", folder);
	for (int i = 0; i < count; i++) {
		const int fd = open_member_file(d, folder, names[i]->d_name, false);

		if (fd != -1)
			etcd_wal_add_file(&d->wal, fd, names[i]->d_name, i == count - 1);
		free(names[i]);
	}
	free(names);
	return d->work->error == ERR_OK;
}

/* As in etcd, a snapshot counts only if the log notes it, and has committed it. Without any, the log begins with the founding. */
static struct wal_position load_newest_snapshot(struct etcd_directory *d, const char *folder)
{
	const struct wal_position *marks = (const struct wal_position *)d->wal.marks.data;
	struct wal_position best = { 0, 0 };
	struct buf content = { 0 };
	int newest = -1, fd;
	char name[64];

	for (size_t i = d->wal.marks.size / sizeof(*marks); i-- > 0;) {
		snprintf(
		    name, sizeof(name), "%016" PRIx64 "-%016" PRIx64 ".snap", marks[i].term, marks[i].index);
		if (marks[i].index > best.index && marks[i].index <= MIN(d->wal.commit, INT64_MAX) &&
		    (fd = open_member_file(d, folder, name, true)) != -1) {
			best = marks[i];
			newest = fd;
		}
	}
	if (newest != -1 &&
	    work_read(d->work, newest, 0,
		(size_t)MIN(MAX(lseek(newest, 0, SEEK_END), 0), SNAP_FILE_BYTES_MAX), &content))
		etcd_members_load(&d->members, buf_bytes(&content), &d->v2);
	buf_free(&content);
	return best;
}

static bool open_database_file(struct etcd_directory *d, int fd)
{
	d->db = (struct bolt){ .work = d->work, .fd = fd, .live_search = bolt_live_search };
	return (d->is_live || bolt_open(&d->db, d->work, fd)) &&
	       import_consistent_index(&d->db, &d->consistent_index);
}

/* etcd may have ended between receiving a database and putting it in place. */
static bool open_database(struct etcd_directory *d, const char *folder, int fd, uint64_t snapshot)
{
	char name[64];

	if (!open_database_file(d, fd))
		return false;
	snprintf(name, sizeof(name), "%016" PRIx64 ".snap.db", snapshot);
	if (d->consistent_index < snapshot && (fd = open_member_file(d, folder, name, true)) != -1 &&
	    !open_database_file(d, fd))
		return false;
	return (d->consistent_index >= snapshot && d->consistent_index <= INT64_MAX) ||
	       work_fail(d->work, ERR_DAMAGED,
		   "its database is at entry %" PRIu64
		   ", which does not match its snapshot at entry %" PRIu64,
		   d->consistent_index, snapshot);
}

/* --- entries --- */

static void note_voter_set(struct etcd_directory *d, bool is_committed)
{
	const size_t start = is_committed ? 0 : d->voter_sets.size;

	if (is_committed)
		d->removed_bytes = d->members.removed.size;
	d->voter_sets.size = start;
	wire_put_u8(&d->voter_sets, 0);
	for (size_t i = 0; i < d->members.count; i++)
		if (!d->members.list[i].learner && !d->members.list[i].leaves) {
			wire_put_u64(&d->voter_sets, d->members.list[i].id);
			d->voter_sets.data[start]++;
		}
	if (d->voter_sets.data[start] == 0)
		d->voter_sets.size = start;
}

/* Returns what an entry says about a member, for message_free(). NULL: it is no request. */
static Etcd__MemberEntry *unpack_request_head(struct etcd_directory *d, const Etcd__WalEntry *entry)
{
	return entry != NULL && entry->type == ENTRY_REQUEST
		   ? message_unpack(d->work, &etcd__member_entry__descriptor, field_bytes(entry->data))
		   : NULL;
}

/* Returns the request of an entry of v3 that the database lacks; otherwise NULL. */
static Etcd__RaftRequest *unpack_missing_request(
    struct etcd_directory *d, const Etcd__WalEntry *entry, const Etcd__MemberEntry *head)
{
	return head != NULL && head->method.len == 0 && entry->index > d->consistent_index
		   ? message_unpack(d->work, &etcd__raft_request__descriptor, field_bytes(entry->data))
		   : NULL;
}

static void examine_request(
    struct etcd_directory *d, const Etcd__WalEntry *entry, const Etcd__MemberEntry *head)
{
	Etcd__RaftRequest *q = unpack_missing_request(d, entry, head);
	/* One that cannot be read changes only the number in a warning. */
	Etcd__V2Request *old =
	    head->method.len > 0 ? etcd__v2_request__unpack(NULL, entry->data.len, entry->data.data) : NULL;

	etcd_members_publish(&d->members, head);
	d->has_more |= q != NULL && replay_may_change(q);
	if (old != NULL)
		v2_keys_replay(&d->v2, entry->index, old);
	message_free(old);
	message_free(q);
}

static void examine_entry(struct etcd_directory *d, uint64_t index)
{
	Etcd__WalEntry *entry = etcd_wal_read(&d->wal, index);
	Etcd__MemberEntry *head = unpack_request_head(d, entry);
	const bool is_committed = index <= MAX(d->wal.commit, d->consistent_index);

	/* A leader that has only proposed its own removal has the newest log, so nobody else may get its vote. */
	d->members.is_applied = index <= d->consistent_index;
	d->members.staying = is_committed ? 0 : d->wal.member_id;
	if (head != NULL)
		examine_request(d, entry, head);
	else if (entry != NULL && entry->type == ENTRY_CONF_CHANGE &&
		 etcd_members_change(&d->members, field_bytes(entry->data)))
		note_voter_set(d, is_committed);
	else if (entry != NULL && entry->type != ENTRY_REQUEST)
		work_fail(d->work, ERR_VERSION, "entry %" PRIu64 " of its log has the unknown type %" PRId32,
		    index, entry->type);
	message_free(head);
	message_free(entry);
}

static bool read_etcd_folders(struct etcd_directory *d, const char *snap_folder, const char *wal_folder)
{
	struct file_work *w = d->work;
	struct wal_position snapshot;
	uint64_t commit;
	int fd;

	if ((fd = open_member_file(d, snap_folder, "db", false)) == -1 ||
	    !(d->is_live || lock_database(d, fd)))
		return false;
	commit = bolt_newest_commit(&(struct bolt){ .fd = fd });
	if (!read_wal_files(d, wal_folder))
		return false;
	snapshot = load_newest_snapshot(d, snap_folder);
	if (!etcd_wal_begin_after(&d->wal, snapshot) || !open_database(d, snap_folder, fd, snapshot.index))
		return false;
	/* A follower may apply entries before it has saved them, but then nothing follows. A running etcd has written on. */
	if (d->consistent_index > d->wal.last.index && etcd_wal_has_bytes_beyond_end(&d->wal) &&
	    !(d->is_live && bolt_newest_commit(&d->db) != commit))
		return work_fail(w, ERR_DAMAGED,
		    "its log has a gap after entry %" PRIu64 ", and its database is at entry %" PRIu64,
		    d->wal.last.index, d->consistent_index);
	etcd_members_read_known(&d->members, &d->db);
	note_voter_set(d, true);
	for (uint64_t index = snapshot.index + 1; index <= d->wal.last.index && w->error == ERR_OK; index++)
		examine_entry(d, index);
	return w->error == ERR_OK;
}

static bool read_etcd_directory(struct etcd_directory *d, struct file_work *w, const char *path,
    uint64_t learners_max, const char *wal_folder, bool is_live)
{
	char *snap_folder = xasprintf("%s/member/snap", path);
	char *usual_wal_folder = xasprintf("%s/" ETCD_WAL_DIR, path);

	*d = (struct etcd_directory){ .work = w,
		.wal.work = w,
		.members = { .work = w, .learners_max = learners_max },
		.is_live = is_live };
	read_etcd_folders(
	    d, snap_folder, wal_folder != NULL && has_wal_files(wal_folder) ? wal_folder : usual_wal_folder);
	d->v2_keys = v2_keys_count(&d->v2);
	v2_keys_fini(&d->v2);
	free(snap_folder);
	free(usual_wal_folder);
	return w->error == ERR_OK;
}

bool etcd_directory_open(struct etcd_directory *d, struct file_work *w, const char *path,
    uint64_t learners_max, const char *wal_folder)
{
	return read_etcd_directory(d, w, path, learners_max, wal_folder, false);
}

bool etcd_directory_peek(struct etcd_directory *d, struct file_work *w, const char *path,
    uint64_t learners_max, const char *wal_folder)
{
	return read_etcd_directory(d, w, path, learners_max, wal_folder, true);
}

/* Nothing in the files of one member shows whether it is the corrupt one. If the leader is, etcd even names the sound ones. */
static void doubt_corrupt_cluster(struct etcd_directory *d, struct importer *im)
{
	buf_clear(&im->doubt);
	buf_append_text(
	    &im->doubt, "etcd's members may have different data, because etcd has raised the alarm ");
	etcd_alarms_describe(&im->alarms, ETCD__ALARM_TYPE__CORRUPT, &d->members, &im->doubt);
	buf_append_text(&im->doubt, ". Start etcd again, and compare the members with `etcdctl endpoint "
				    "hashkv --cluster`. Remove the one that differs, and add "
				    "it again with an empty directory. Then run `etcdctl alarm disarm`.");
}

bool etcd_directory_is_still_there(const struct etcd_directory *d)
{
	struct stat st;

	for (size_t i = 0; i < d->files.size / sizeof(int); i++)
		if (fstat(((const int *)d->files.data)[i], &st) == 0 && st.st_nlink == 0)
			return work_fail(d->work, ERR_NOT_FOUND,
			    "its files were removed while this node was waiting. Migrate the other members, "
			    "then empty this directory, and start with --initial-cluster-state=existing");
	return true;
}

bool etcd_directory_import(struct etcd_directory *d, struct importer *im)
{
	if (!replay_begin(im))
		return false;
	im->census = key_census_new(&d->db);
	import_database(im, &d->db, !d->has_more);
	for (uint64_t index = d->consistent_index + 1; index <= d->wal.last.index && d->work->error == ERR_OK;
	    index++) {
		Etcd__WalEntry *entry = etcd_wal_read(&d->wal, index);
		Etcd__MemberEntry *head = unpack_request_head(d, entry);
		Etcd__RaftRequest *q = unpack_missing_request(d, entry, head);

		if (q != NULL)
			replay_entry(im, index, q);
		message_free(q);
		message_free(head);
		message_free(entry);
	}
	if (etcd_alarms_have(&im->alarms, ETCD__ALARM_TYPE__CORRUPT))
		doubt_corrupt_cluster(d, im);
	return d->work->error == ERR_OK;
}

void etcd_directory_close(struct etcd_directory *d)
{
	for (size_t i = 0; i < d->files.size / sizeof(int); i++)
		close(((const int *)d->files.data)[i]);
	buf_free(&d->files);
	buf_free(&d->voter_sets);
	etcd_members_fini(&d->members);
	etcd_wal_fini(&d->wal);
}
