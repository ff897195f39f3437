#include "worker/replica/members/first_log.h"

#include <assert.h>
#include <stdlib.h>

#include "worker/replica/datadir/alone_note.h"
#include "worker/replica/log/log_files.h"
#include "worker/replica/base/work.h"

struct form_work {
	struct work work;
	struct first_log *log; /* not for the lane: only the loop uses it */
	struct identity identity;
	bool is_alone;
	struct wal *wal;
	struct wal_found found;
};

void first_log_free(struct first_log *l)
{
	wal_found_free(&l->found);
}

static enum err run_form(struct replica *r, struct work *work)
{
	struct form_work *w = (struct form_work *)work;
	struct wal_options o = log_options(r, &w->identity);
	enum err e;

	/* No crash may leave the cluster without its note. */
	if (w->is_alone &&
	    (e = alone_note_write(&(struct alone_note){ w->identity.cluster, 0 }, r->env.disk)) != ERR_OK)
		return e;
	/* Then the identity: if a crash follows, the next start creates the log from it (datadir/identity.h). */
	if ((e = identity_save(&w->identity, r->env.disk)) != ERR_OK)
		return e;
	if ((e = log_make(r, &w->identity)) != ERR_OK)
		return e;
	return wal_open(&w->wal, &o, &w->found);
}

static void finish_form(struct replica *r, struct work *work)
{
	struct form_work *w = (struct form_work *)work;

	w->log->creating = false;
	w->log->ready = true;
	w->log->found = w->found;
	w->found = (struct wal_found){ 0 };
	identity_free(&r->identity);
	r->identity = w->identity;
	w->identity = (struct identity){ 0 };
	log_adopt(r, w->wal);
	w->wal = NULL;
}

static void free_form(struct replica *r, struct work *work)
{
	struct form_work *w = (struct form_work *)work;

	(void)r;
	identity_free(&w->identity);
	wal_found_free(&w->found);
	wal_close(w->wal);
	free(w);
}

static const struct work_kind form_kind = { run_form, finish_form, free_form, PART_LOG, "the log" };

void first_log_create(struct replica *r, struct first_log *l, uint64_t cluster, struct bytes founding)
{
	struct form_work *w = xcalloc(1, sizeof(*w));

	assert(!l->creating && cluster != 0);
	l->creating = true;
	w->log = l;
	w->is_alone = l->is_alone;
	w->identity = r->identity;
	w->identity.id = xstrdup(r->identity.id);
	w->identity.phase = IDENTITY_FORMING;
	w->identity.cluster = cluster;
	w->identity.founding = blob_new(founding);
	work_submit(r->log_lane, &form_kind, &w->work);
}

bool first_log_take(struct first_log *l, struct wal_found *found)
{
	if (!l->ready)
		return false;
	l->ready = false;
	*found = l->found;
	l->found = (struct wal_found){ 0 };
	return true;
}
