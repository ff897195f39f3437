#include "worker/standby/standby_directory.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sysexits.h>

#include "common/ipc/promotion.h"
#include "worker/replica/datadir/checked_file.h"
#include "worker/worker.h"

#define SIGHTINGS "standby.sightings"
#define SIGHTINGS_BYTES_MAX ((size_t)16 << 20)

void standby_directory_must_keep(const struct standby_directory *d, enum err e)
{
	worker_must(e, "keep the standby's state in", d->offline.conf->node_data);
}

/* Returns its inode, which must be `known` unless that is 0. The supervisor's lock may be gone too, so the status ends the whole node. */
static uint64_t must_find_own_file(const struct standby_directory *d, const char *name, uint64_t known)
{
	char *path = xasprintf("%s/%s", d->offline.conf->node_data, name);
	struct stat st = { .st_ino = known };

	if (stat(path, &st) == -1 ? errno == ENOENT : known != 0 && st.st_ino != known)
		fatalx(EX_TEMPFAIL,
		    "%s was removed or replaced while the standby was running; start it again", path);
	free(path);
	return st.st_ino;
}

/* Open files take writes even after they have lost their names. */
void standby_directory_must_own(struct standby_directory *d)
{
	d->socket_inode = must_find_own_file(d, PROMOTION_SOCKET, d->socket_inode);
	must_find_own_file(d, "state/state.db", 0);
}

void standby_directory_note_history(struct standby_directory *d, struct backup_history h)
{
	const struct conf *c = d->offline.conf;

	new_cluster_free(&d->plan);
	d->plan = new_cluster_plan(NEW_CLUSTER_RESTORE, c->node_id, c->peer_advertise, d->offline.http);
	d->plan.aside = h.timeline != 0 ? xstrdup(chain_history_name(h).text) : NULL;
	standby_directory_must_keep(d, new_cluster_note(&d->plan, d->offline.disk));
}

struct backup_history standby_directory_history(const struct standby_directory *d)
{
	struct backup_history h;

	return d->plan.aside != NULL && chain_parse_history(d->plan.aside, &h) ? h
									       : (struct backup_history){ 0 };
}

void standby_directory_note_sightings(struct standby_directory *d, struct bytes sightings)
{
	struct buf record = { 0 };

	buf_append(&record, sightings);
	/* After an error the former ones stay, as after a longer absence. */
	(void)checked_file_save(d->offline.disk, SIGHTINGS, &record);
}

void standby_directory_sightings(const struct standby_directory *d, struct buf *to)
{
	if (checked_file_read(d->offline.disk, SIGHTINGS, SIGHTINGS_BYTES_MAX, to) != ERR_OK)
		buf_clear(to);
}

static void finish_promotion(struct standby_directory *d, struct kv *kv, struct table *t, struct buf *news)
{
	standby_directory_must_keep(d, offline_protect_state(&d->offline, kv, news));
	standby_directory_must_keep(d, kv_date_move(kv, base_time_ms()));
	standby_directory_must_keep(d, table_flush(t));
	standby_directory_must_keep(d, table_checkpoint(t));
	kv_close(kv);
	tables_close(d->offline.tables, t);
	d->plan.parent = standby_directory_history(d).cluster;
	standby_directory_must_keep(
	    d, new_cluster_finish(&d->plan, d->offline.disk, d->offline.conf->log_segment));
	/* A member reads neither file. */
	(void)disk_unlink(d->offline.disk, SIGHTINGS);
	(void)disk_unlink(d->offline.disk, PROMOTION_SOCKET);
}

/* What is wrong with an identity is for the consensus worker to find. */
static bool has_standby_a_cluster(struct disk *d)
{
	enum data_kind kind;

	return identity_judge_directory(d, &kind) != ERR_OK || kind == DATA_DIR_MEMBER ||
	       kind == DATA_DIR_REPAIRING;
}

/* Returns false if the promotion had not changed the state yet. */
static bool resume_promotion(struct standby_directory *d)
{
	struct table *t;
	struct kv *kv;

	standby_directory_must_keep(d, tables_open(d->offline.tables, &t));
	standby_directory_must_keep(d, kv_open(&kv, t));
	if (new_cluster_has_moved(&d->plan, kv)) {
		finish_promotion(d, kv, t, NULL);
		return true;
	}
	kv_close(kv);
	tables_close(d->offline.tables, t);
	return false;
}

bool standby_directory_open(struct standby_directory *d, const struct conf *c)
{
	bool has_node;
	int status;
	enum err e;

	*d = (struct standby_directory){ .offline = offline_open(c) };
	e = new_cluster_read(&d->plan, d->offline.disk);
	if (e == ERR_NOT_FOUND ? has_standby_a_cluster(d->offline.disk) : d->plan.work != NEW_CLUSTER_RESTORE)
		return false;
	/* A round may have written them while the directory was being emptied. If they stay, the next check refuses it. */
	if (e == ERR_NOT_FOUND)
		(void)disk_unlink(d->offline.disk, SIGHTINGS);
	if (e == ERR_NOT_FOUND && (status = offline_check_empty(&d->offline, &has_node)) != EX_OK)
		fatalx(status, "no standby can run in %s", c->node_data);
	/* Before the first state is made, with which the directory would no longer be empty. */
	if (e == ERR_NOT_FOUND)
		standby_directory_note_history(d, (struct backup_history){ 0 });
	return d->plan.aside == NULL || d->plan.base.index == 0 || !resume_promotion(d);
}

bool standby_directory_promote(struct standby_directory *d, struct standby_state *s, struct buf *news)
{
	const struct kv_meta *m = kv_meta(s->kv);
	const struct old_cluster old = { m->applied_index, m->level };
	uint64_t base;

	if (base_choose(&d->offline, old, &base) != EX_OK)
		return false;
	/* The node's name and addresses may have changed since the plan was made. */
	standby_directory_note_history(d, standby_directory_history(d));
	new_cluster_begin_at(&d->plan, base, m->applied_term, m->time_ms);
	standby_directory_must_keep(d, new_cluster_note(&d->plan, d->offline.disk));
	standby_directory_must_keep(d, new_cluster_move_state(&d->plan, s->kv));
	finish_promotion(d, s->kv, s->table, news);
	s->kv = NULL;
	s->table = NULL;
	base_report(&d->offline, old, base);
	return true;
}
