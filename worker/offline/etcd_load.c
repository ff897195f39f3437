#include "worker/kv/access/principals.h"
#include "worker/offline/etcd_load.h"

#include <inttypes.h>
#include <sys/param.h>

#include "common/report/log.h"
#include "worker/etcdfile/key_census.h"
#include "worker/offline/offline.h"
#include "worker/replica/replica.h"
#include "worker/replica/state/segment_files.h"
#include "worker/replica/state/window_dir.h"

/* Before the room is measured, a start has made an empty state. That takes at most this part of the free space, and 1 MiB. */
#define START_PARTS 128

static bool read_etcd_data(struct etcd_load *l, struct importer *im)
{
	im->last_version = l->conf != NULL ? l->conf->etcd_last_version : NULL;
	if (l->directory != NULL) {
		etcd_directory_import(l->directory, im);
	} else {
		im->census = key_census_new(l->db);
		import_database(im, l->db, true);
	}
	l->is_own = im->extras == EXTRAS_TAKEN;
	l->cluster = im->cluster;
	l->has_access_control = im->principals != NULL && principals_enforced(im->principals) != 0;
	return im->work->error == ERR_OK;
}

static uint64_t count_reserve(const struct etcd_load *l)
{
	return replica_space_for_writes(l->disk, l->conf->log_segment, l->conf->log_budget);
}

bool etcd_load_check(struct etcd_load *l)
{
	struct importer im = { .work = l->db->work, .oversized = l->oversized };
	struct buf alarms = { 0 };
	uint64_t space;

	if (read_etcd_data(l, &im) && l->directory != NULL && im.doubt.size > 0)
		l->doubt = xstrdup(buf_text(&im.doubt));
	if (im.settled.size > 0)
		log_warnx("%s", buf_text(&im.settled));
	l->state_bytes = im.disk_bytes;
	if (l->directory == NULL && l->disk != NULL && disk_space(l->disk, &space) == ERR_OK &&
	    space < l->state_bytes)
		work_fail(im.work, ERR_NO_SPACE,
		    "it needs about %" PRIu64 " MiB, and the disk has %" PRIu64 " MiB free",
		    (l->state_bytes >> 20) + 1, space >> 20);
	l->is_corrupt = etcd_alarms_have(&im.alarms, ETCD__ALARM_TYPE__CORRUPT);
	if (l->oversized != NULL)
		etcd_alarms_describe(&im.alarms, ETCD__ALARM_TYPE__NOSPACE, &l->directory->members, &alarms);
	l->alarms = alarms.size > 0 ? xstrdup(buf_text(&alarms)) : NULL;
	buf_free(&alarms);
	l->digests[0] = im.digest;
	l->digests[1] = im.compacted_digest;
	l->index = im.index;
	import_fini(&im);
	return im.work->error == ERR_OK;
}

bool etcd_load_has_room(const struct etcd_load *l, struct buf *why)
{
	const uint64_t needed = l->state_bytes + count_reserve(l);
	uint64_t space;

	if (disk_space(l->disk, &space) != ERR_OK || space >= needed)
		return true;
	buf_printf(why,
	    "To take writes it needs %" PRIu64 " MiB, and the disk has %" PRIu64
	    " MiB free. Free some space, enlarge the volume, or compact and defragment etcd.",
	    ((needed + needed / START_PARTS) >> 20) + 2, space >> 20);
	return false;
}

/* --- the past --- */

struct loaded_past {
	struct file_work *work;
	struct window_owner owner;
	struct window *window; /* stays empty; it knows the size of a segment */
	struct segment_files files;
	struct segment_draft draft;
	uint64_t last;
	const struct importer *importer;
	uint64_t room; /* for the state and the segments together */
	struct buf written; /* the last revision, the base and the size of each segment (u64 each) */
	struct reader kept; /* the end of that: those that were not removed again */
	uint64_t kept_bytes, dropped_to;
};

/* The state must fit, so the past gives way to all that the state may have grown to. */
static void drop_oldest_segments(struct loaded_past *p)
{
	while (p->kept.left > 0 && p->importer->disk_bytes + p->kept_bytes > p->room) {
		p->dropped_to = wire_get_u64(&p->kept);
		segment_files_remove(p->files.disk, wire_get_raw(&p->kept, sizeof(uint64_t)));
		p->kept_bytes -= wire_get_u64(&p->kept);
	}
}

static void note_loaded_segment(struct loaded_past *p, const struct segment *s)
{
	const size_t dropped = p->written.size - p->kept.left;

	wire_put_u64(&p->written, s->summary.last);
	wire_put_u64(&p->written, s->summary.base);
	wire_put_u64(&p->written, s->file_bytes);
	p->kept = reader_of(buf_bytes(&p->written));
	wire_get_raw(&p->kept, dropped);
	p->kept_bytes += s->file_bytes;
}

/* The start of the node drops the segments before one that is missing. */
static void write_loaded_segment(struct loaded_past *p)
{
	struct segment *s;
	enum err e;

	if (p->draft.revisions.size == 0)
		return;
	if ((e = segment_files_write(p->files.disk, &p->draft, p->owner, &s)) == ERR_OK &&
	    (e = segment_files_name(&p->files, s)) == ERR_OK) {
		note_loaded_segment(p, s);
		segment_free(s);
	}
	if (e == ERR_NO_SPACE)
		p->room = 0;
	else
		work_ok(p->work, e);
	drop_oldest_segments(p);
	if (e == ERR_NO_SPACE)
		p->dropped_to = p->last;
	segment_draft_clear(&p->draft);
}

static void on_loaded_revision(void *arg, const struct window_revision *revision)
{
	struct loaded_past *p = arg;

	if (revision->number != p->last + 1 || p->draft.revisions.size >= window_segment_bytes(p->window))
		write_loaded_segment(p);
	if (p->draft.revisions.size == 0)
		window_begin_draft(p->window, revision->number - 1, 0, &p->draft);
	window_revision_put(&p->draft.revisions, revision);
	p->last = revision->number;
	drop_oldest_segments(p);
}

/* --- the state --- */

static void warn_of_import(const struct etcd_load *l, const struct importer *im)
{
	struct buf alarms = { 0 };

	if (im->extras == EXTRAS_OUTDATED)
		log_warnx(IMPORT_OUTDATED_EXTRAS);
	if (im->orphans > 0)
		log_warnx("some keys refer to a lease that etcd does not have; they are kept without a lease "
			  "keys=%" PRIu64,
		    im->orphans);
	etcd_alarms_describe(&im->alarms, ETCD__ALARM_TYPE__ANY,
	    l->directory != NULL ? &l->directory->members : NULL, &alarms);
	if (alarms.size > 0)
		log_warnx(IMPORT_ALARMS, buf_text(&alarms));
	if (etcd_alarms_have(&im->alarms, ETCD__ALARM_TYPE__CORRUPT))
		log_warnx(IMPORT_CORRUPT);
	buf_free(&alarms);
}

static bool record_origin(const struct etcd_load *l, struct importer *im)
{
	const struct kv_origin origin = {
		.database = { im->index, im->digest.revision, im->digest.sum },
		.compacted = { 0, im->compacted_digest.revision, im->compacted_digest.sum },
		.imported = { MAX(l->directory->wal.last.index, im->index), im->meta.revision,
		    import_digest_keys(im) },
		.overruled = l->overruled,
	};

	return work_ok(im->work, builder_set_origin(im->builder, &origin));
}

static uint64_t measure_import_room(const struct etcd_load *l)
{
	uint64_t space;

	return disk_space(l->disk, &space) == ERR_OK ? space - MIN(space, count_reserve(l)) : UINT64_MAX;
}

bool etcd_load_state(struct etcd_load *l, const struct new_cluster *plan, struct table *t)
{
	struct file_work *w = l->db->work;
	struct loaded_past past = {
		.work = w, .owner = { plan->next.cluster, plan->next.incarnation }, .window = window_new(0)
	};
	struct importer im = {
		.work = w, .builder = builder_new(t), .on_revision = on_loaded_revision, .arg = &past
	};

	im.settings = (l->settings | CLUSTER_STRICT_RIGHTS) & cluster_settings_known(l->level);
	past.importer = &im;
	past.room = measure_import_room(l);
	window_set_limit(past.window, l->conf->window_memory);
	segment_files_init(&past.files, l->disk);
	if (work_ok(w, window_dir_make(l->disk)) &&
	    work_ok(w, segment_files_clear(&past.files, past.window)) && read_etcd_data(l, &im) &&
	    (l->directory == NULL || record_origin(l, &im)) && import_finish(&im)) {
		write_loaded_segment(&past);
		warn_of_import(l, &im);
		if (past.dropped_to != 0)
			log_warnx(
			    "the disk has too little free space for all of etcd's past revisions, so the "
			    "oldest are dropped; reads and watches get \"compacted\" below revision=%" PRIu64,
			    past.dropped_to);
	}
	l->meta = im.meta;
	segment_draft_clear(&past.draft);
	buf_free(&past.written);
	window_free(past.window);
	builder_free(im.builder);
	import_fini(&im);
	return w->error == ERR_OK;
}

/* Patroni takes a node with a lower term than before for a stale one. etcdutl derives the id of the cluster from its flags, so a restore
 * may keep it. Then the files do not know the last term, and neither do those of a member that goes on alone. */
static uint64_t choose_loaded_term(const struct etcd_load *l)
{
	const struct etcd_directory *d = l->directory;
	const uint64_t known = MAX(d != NULL ? d->wal.term : 0, l->meta.applied_term);
	const bool may_be_behind =
	    d != NULL && (d->wal.last.term == ETCD_RESTORED_TERM || l->conf->etcd_take_over_alone);

	return may_be_behind && l->level >= FEATURE_LEVEL_TERM_LEAPS ? base_choose_term(known, 0) : known;
}

enum err etcd_load_begin_cluster(
    const struct etcd_load *l, struct new_cluster *plan, struct table *t, struct bytes members)
{
	struct kv *kv;
	enum err e = kv_open(&kv, t);

	if (e != ERR_OK)
		return e;
	new_cluster_begin_at(plan, l->meta.applied_index + 1, choose_loaded_term(l), l->meta.time_ms);
	e = kv_move_log(kv, plan->base.term, plan->base.index, members, raft_members_of(members).level);
	kv_close(kv);
	return e;
}
