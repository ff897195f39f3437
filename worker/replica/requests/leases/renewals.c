#include "worker/replica/requests/leases/renewals.h"

#include "worker/kv/lease/renewal.h"
#include "worker/replica/requests/answer.h"
#include "worker/replica/state/state.h"

struct renewals {
	/* Those of the entries that were submitted while this node led, and that the loop has not taken over. */
	struct hazards hazards;
	/* The survey that has brought the timers followed all entries from before the election. So those need no hazards. */
	struct timers *timers;
	uint64_t term; /* of the timers; 0: there are none */
	struct buf result;
};

void renewals_init(struct replica *r)
{
	r->renewals = xcalloc(1, sizeof(*r->renewals));
}

void renewals_fini(struct replica *r)
{
	hazards_drop(&r->renewals->hazards, UINT64_MAX);
	buf_free(&r->renewals->result);
}

void renewals_note_entries(struct replica *r, const struct entry *entries, size_t count)
{
	if (!leads(r))
		return;
	for (size_t i = 0; i < count; i++)
		if (entries[i].type == ENTRY_WRITE)
			hazards_add(&r->renewals->hazards, entries[i].pos.index, blob_bytes(entries[i].data));
}

void renewals_lend_timers(struct replica *r, uint64_t term, struct timers *timers)
{
	r->renewals->term = term;
	r->renewals->timers = timers;
}

/* Has it had its read round in the term of the timers, and are the entries up to its index applied or among the hazards? */
static bool is_renewal_due(const struct replica *r, const struct pending *p)
{
	return p->prompt && p->timed && p->term == r->renewals->term && p->index <= r->submitted &&
	       p->min_revision <= r->meta.revision && p->needs <= r->meta.level;
}

static void try_renewal(struct replica *r, struct pending *p)
{
	struct renewals *all = r->renewals;
	const struct renewal_context context = { all->timers, r->principals, &all->hazards,
		r->meta.revision };
	struct leader_clock clock = leader_clock_read(r);

	if (clock.term != all->term || r->quarantined != NULL)
		return;
	timers_set_time(all->timers, leader_clock_now_ms(r, &clock));
	buf_clear(&all->result);
	if (!renewal_try(&context, buf_bytes(&p->credential), blob_bytes(p->data), &all->result))
		return;
	metric_add(r->metrics->lease_renewals_total, 1);
	metric_add(r->metrics->etcd_debugging_lease_renewed_total, 1);
	answer_result(r, p, buf_bytes(&all->result), r->meta.revision);
}

void renewals_turn(struct replica *r)
{
	struct pending *next = NULL;

	hazards_drop(&r->renewals->hazards, r->meta.applied_index);
	if (r->renewals->term == 0)
		return;
	for (struct pending *p = pending_first(r->pendings, STAGE_APPLIED); p != NULL; p = next) {
		next = TAILQ_NEXT(p, in_stage);
		if (is_renewal_due(r, p))
			try_renewal(r, p);
	}
}
