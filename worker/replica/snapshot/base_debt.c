#include "worker/replica/snapshot/base_debt.h"

#include "common/os/disk.h"
#include "worker/replica/base/work.h"

#define DEBT_FILE "repair.base" /* earlier versions take that for a name of their own */
#define RETRY_MS 10000

enum debt_file { DEBT_FILE_UNREAD, DEBT_FILE_ABSENT, DEBT_FILE_PRESENT };

struct base_debt {
	struct work work;
	bool is_busy; /* then `next` and `error` belong to the lane */
	enum debt_file file, next;
	enum err error;
	struct instant retry_at;
	uint64_t incurred, paid;
	bool is_quarantined;
};

void base_debt_init(struct replica *r)
{
	r->base_debt = xcalloc(1, sizeof(*r->base_debt));
}

uint64_t base_debt_number(const struct replica *r)
{
	return r->base_debt->incurred != r->base_debt->paid ? r->base_debt->incurred : 0;
}

void base_debt_pay(struct replica *r, uint64_t number)
{
	if (number == r->base_debt->incurred)
		r->base_debt->paid = number;
}

/* --- on the maintenance lane --- */

static enum err settle_debt_file(struct disk *disk, enum debt_file *wanted)
{
	struct disk_file *f = NULL;
	bool is_there = false;
	enum err e = disk_find(disk, "", DEBT_FILE, &is_there);

	if (e != ERR_OK)
		return e;
	if (*wanted == DEBT_FILE_UNREAD) {
		*wanted = is_there ? DEBT_FILE_PRESENT : DEBT_FILE_ABSENT;
		return ERR_OK;
	}
	if (is_there != (*wanted == DEBT_FILE_PRESENT))
		e = is_there ? disk_unlink(disk, DEBT_FILE) : disk_open(disk, DEBT_FILE, DISK_CREATE, &f);
	disk_close(&f);
	return e == ERR_OK ? disk_sync_dir(disk, "") : e;
}

/* The backup is no reason to stop the node. */
static enum err run_debt_work(struct replica *r, struct work *work)
{
	struct base_debt *d = (struct base_debt *)work;

	d->error = settle_debt_file(r->env.disk, &d->next);
	return ERR_OK;
}

/* --- on the loop --- */

static void finish_debt_work(struct replica *r, struct work *work)
{
	struct base_debt *d = (struct base_debt *)work;

	d->is_busy = false;
	if (d->error != ERR_OK) {
		d->retry_at = instant_add(r->now, span_ms(RETRY_MS));
		return;
	}
	if (d->file == DEBT_FILE_UNREAD && d->next == DEBT_FILE_PRESENT && d->incurred == 0)
		d->incurred = 1;
	d->file = d->next;
}

void base_debt_turn(struct replica *r, bool ships)
{
	static const struct work_kind kind = { run_debt_work, finish_debt_work, NULL, PART_NONE,
		"recording that a full backup is due" };
	struct base_debt *d = r->base_debt;
	enum debt_file wanted;

	d->incurred += r->quarantined != NULL && !d->is_quarantined;
	d->is_quarantined = r->quarantined != NULL;
	wanted = base_debt_number(r) != 0 ? DEBT_FILE_PRESENT : DEBT_FILE_ABSENT;
	if (!ships || d->is_busy || d->file == wanted || !takes_part(r) ||
	    !instant_passed(d->retry_at, r->now))
		return;
	d->next = d->file == DEBT_FILE_UNREAD && d->incurred == 0 ? DEBT_FILE_UNREAD : wanted;
	d->is_busy = true;
	work_submit(r->maintenance_lane, &kind, &d->work);
}

struct instant base_debt_deadline(const struct replica *r)
{
	return instant_passed(r->base_debt->retry_at, r->now) ? INSTANT_NEVER : r->base_debt->retry_at;
}
