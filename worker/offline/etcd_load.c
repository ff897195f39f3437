#include "worker/offline/etcd_load.h"

#include <inttypes.h>

#include "common/report/log.h"
#include "worker/replica/replica.h"
#include "worker/replica/state/segment_files.h"
#include "worker/replica/state/window_dir.h"

/* The pages of the state are not full, and the archive has each change twice. */
#define DISK_BYTES_PER_BYTE 2
/* Before the room is measured, a start has made an empty state. That takes at most this part of the free space, and 1 MiB. */
#define START_PARTS 128

static bool read_etcd_data(const struct etcd_load *l, struct importer *im)
{
	im->last_version = l->conf->etcd_last_version;
	return l->directory != NULL ? etcd_directory_import(l->directory, im)
				    : import_database(im, l->db, true);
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
	l->state_bytes = DISK_BYTES_PER_BYTE * im.key_bytes;
	if (l->directory == NULL && disk_space(l->disk, &space) == ERR_OK && space < l->state_bytes)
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
	import_fini(&im);
	return im.work->error == ERR_OK;
}

bool etcd_load_has_room(const struct etcd_load *l, struct buf *why)
{
	const uint64_t needed =
	    l->state_bytes + replica_space_for_writes(l->disk, l->conf->log_segment, l->conf->log_budget);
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
};

static void write_loaded_segment(struct loaded_past *p)
{
	struct segment *s;

	if (p->draft.revisions.size > 0 &&
	    work_ok(p->work, segment_files_write(p->files.disk, &p->draft, p->owner, &s))) {
		const enum err e = segment_files_name(&p->files, s);

		if (e == ERR_OK)
			segment_free(s);
		work_ok(p->work, e);
	}
	segment_draft_clear(&p->draft);
}

/* The start of the node drops the segments before a gap. */
static void on_loaded_revision(void *arg, const struct window_revision *revision)
{
	struct loaded_past *p = arg;

	if (revision->number != p->last + 1 || p->draft.revisions.size >= window_segment_bytes(p->window))
		write_loaded_segment(p);
	if (p->draft.revisions.size == 0)
		window_begin_draft(p->window, revision->number - 1, 0, &p->draft);
	window_revision_put(&p->draft.revisions, revision);
	p->last = revision->number;
}

/* --- the state --- */

static void warn_of_import(const struct etcd_load *l, const struct importer *im)
{
	struct buf alarms = { 0 };

	if (im->extras == EXTRAS_OUTDATED)
		log_warnx(IMPORT_OUTDATED_EXTRAS);
	if (im->orphans > 0)
		log_warnx(
		    "some keys name a lease that etcd does not have; they stay without one keys=%" PRIu64,
		    im->orphans);
	etcd_alarms_describe(&im->alarms, ETCD__ALARM_TYPE__ANY,
	    l->directory != NULL ? &l->directory->members : NULL, &alarms);
	if (alarms.size > 0)
		log_warnx(IMPORT_ALARMS, buf_text(&alarms));
	if (etcd_alarms_have(&im->alarms, ETCD__ALARM_TYPE__CORRUPT))
		log_warnx(IMPORT_CORRUPT);
	buf_free(&alarms);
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

	window_set_limit(past.window, l->conf->window_memory);
	segment_files_init(&past.files, l->disk);
	if (work_ok(w, window_dir_make(l->disk)) &&
	    work_ok(w, segment_files_clear(&past.files, past.window)) && read_etcd_data(l, &im) &&
	    import_finish(&im)) {
		write_loaded_segment(&past);
		warn_of_import(l, &im);
	}
	l->meta = im.meta;
	l->is_own = im.extras == EXTRAS_TAKEN;
	l->cluster = im.cluster;
	segment_draft_clear(&past.draft);
	window_free(past.window);
	builder_free(im.builder);
	import_fini(&im);
	return w->error == ERR_OK;
}

enum err etcd_load_begin_cluster(
    const struct etcd_load *l, struct new_cluster *plan, struct table *t, struct bytes members)
{
	/* Patroni takes a node with a lower term than before for a stale one. */
	const uint64_t term = l->directory != NULL && l->directory->wal.term > l->meta.applied_term
				  ? l->directory->wal.term
				  : l->meta.applied_term;
	struct kv *kv;
	enum err e = kv_open(&kv, t);

	if (e != ERR_OK)
		return e;
	new_cluster_begin_at(plan, l->meta.applied_index + 1, term, l->meta.time_ms);
	e = kv_move_log(kv, plan->base.term, plan->base.index, members, raft_members_of(members).level);
	kv_close(kv);
	return e;
}
