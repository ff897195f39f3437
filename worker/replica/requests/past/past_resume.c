#include "worker/replica/requests/past/past_resume.h"

#include "worker/kv/hash.h"

/* A search takes the slot of its operation's hash, and displaces the one that was there. */
#define SLOTS 256
/* A member that lacked the revision may fetch it, so its answer counts only for this many election timeouts. */
#define KEPT_ELECTIONS 10

struct suspended_search {
	struct kv_hash operation;
	struct instant since;
	struct past_search search; /* the slot is empty unless this is on */
};

void past_resume_init(struct replica *r)
{
	r->suspended_searches = xcalloc(SLOTS, sizeof(*r->suspended_searches));
}

/* Limits do not count. They say nothing of who has a revision, and that of a watch changes with its client's credit. */
static struct kv_hash hash_past_read(const struct pending *p)
{
	struct reader reader = reader_of(blob_bytes(p->data));
	struct buf steps = { 0 }, unlimited = { 0 };
	struct kv_step step;
	struct kv_hash hash;
	struct kv_txn txn;

	kv_txn_get(&reader, &txn);
	for (reader = reader_of(txn.steps); reader.left > 0 && kv_step_get(&reader, &step);) {
		step.limit = 0;
		kv_step_put(&steps, &step);
	}
	txn.steps = buf_bytes(&steps);
	kv_txn_put(&unlimited, &txn);
	hash = hash_bytes(buf_bytes(&unlimited));
	buf_free(&steps);
	buf_free(&unlimited);
	return hash;
}

void past_suspend(struct replica *r, const struct pending *p)
{
	struct kv_hash operation;

	/* A member that was busy deserves another question. */
	if (!p->past.is_on || p->past.was_busy)
		return;
	operation = hash_past_read(p);
	r->suspended_searches[operation.low % SLOTS] =
	    (struct suspended_search){ operation, r->now, p->past };
}

bool past_resume(struct replica *r, struct pending *p)
{
	struct kv_hash operation = hash_past_read(p);
	struct suspended_search *s = &r->suspended_searches[operation.low % SLOTS];

	if (!s->search.is_on || !hash_equal(s->operation, operation) ||
	    instant_passed(instant_add(s->since, span_times(r->o.election, KEPT_ELECTIONS)), r->now))
		return false;
	/* The search may have passed over the member that leads now. */
	if (s->search.leader != raft_view(r->raft).leader)
		return false;
	p->past = s->search;
	/* The pause does not count as silence of the member that was being asked. */
	p->past.give_up_at = instant_add(p->past.give_up_at, instant_between(s->since, r->now));
	s->search.is_on = false;
	return true;
}
