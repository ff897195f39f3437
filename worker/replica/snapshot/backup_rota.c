#include "worker/replica/snapshot/backup_rota.h"

#include <sys/param.h>

/* A node that has heard of no backup waits this long at most, for each node before it. */
#define FIRST_STEP_MS 60000

struct backup_rota {
	uint64_t term; /* a new one may change the line */
	struct instant since; /* when this node first asked in that term */
	struct instant
	    covered_until; /* when the next backup of a node before this one is due; 0: none is known */
};

void backup_rota_init(struct replica *r)
{
	r->backup_rota = xcalloc(1, sizeof(*r->backup_rota));
}

int64_t backup_rota_place(const struct replica *r, uint64_t member)
{
	const struct raft_config *c = raft_config(r->raft);
	uint64_t leader = raft_view(r->raft).leader;
	int64_t place = 0;

	for (size_t i = 0; i < c->count && (member == leader || c->members[i] != member); i++)
		place += c->members[i] != leader;
	return place;
}

static void tell_those_behind(struct replica *r, int64_t place, struct instant own_due)
{
	const struct peer_backed_up m = { (uint32_t)span_to_ms(instant_between(r->now, own_due)) };
	const struct raft_config *c = raft_config(r->raft);

	for (size_t i = 0; i < c->count; i++) {
		if (backup_rota_place(r, c->members[i]) <= place)
			continue;
		wire_put_u8(&r->frame, PEER_BACKED_UP);
		peer_backed_up_put(&r->frame, &m);
		send_frame(r, c->members[i]);
	}
}

static struct instant later_instant(struct instant a, struct instant b)
{
	return instant_passed(a, b) ? b : a;
}

struct instant backup_rota_turn(struct replica *r, struct instant own_due, struct span every)
{
	struct backup_rota *rota = r->backup_rota;
	int64_t place, step_ms;

	if (!takes_part(r) || raft_view(r->raft).leader == 0)
		return INSTANT_NEVER;
	if (rota->term != raft_view(r->raft).term) {
		rota->term = raft_view(r->raft).term;
		rota->since = r->now;
	}
	place = backup_rota_place(r, r->identity.incarnation);
	if (!instant_passed(own_due, r->now)) {
		r->seen_backup = MAX(r->seen_backup, BACKUP_SCHEDULED);
		tell_those_behind(r, place, own_due);
		return own_due;
	}
	step_ms = span_to_ms(every) / 2 / (int64_t)raft_config(r->raft)->count;
	if (rota->covered_until.ns != 0)
		own_due = instant_add(rota->covered_until, span_ms(place * step_ms));
	return later_instant(own_due,
	    instant_add(rota->since, span_ms(place * (step_ms < FIRST_STEP_MS ? step_ms : FIRST_STEP_MS))));
}

void on_backed_up(struct replica *r, uint64_t from, const struct peer_backed_up *m)
{
	if (!takes_part(r) || !is_known_member(r, from))
		return;
	r->backup_rota->covered_until = instant_add(r->now, span_ms(m->next_ms));
	r->seen_backup = MAX(r->seen_backup, BACKUP_SCHEDULED);
}
