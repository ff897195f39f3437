#include "tests/sim/spare_laws.h"

#include "tests/sim/universe.h"

void spare_laws_on_hello(struct node *n, struct peer_hello *hello)
{
	struct spare_laws *s = &n->universe->net.spare;

	hello->damaged = n->universe->plan.installed && n->wiped && hello->cluster == 0;
	if (!hello->damaged || s->damaged[n->number] == hello->incarnation)
		return;
	s->damaged[n->number] = hello->incarnation;
	s->damaged_at[n->number] = n->universe->now;
	s->waits[n->number] = true;
}

static bool is_grant(const struct peer_spare *m)
{
	return m->incarnation != 0 && m->objection.size == 0;
}

static bool read_spare_frame(struct bytes frame, struct peer_spare *out)
{
	struct reader reader = reader_of(frame);

	return wire_get_u8(&reader) == PEER_SPARE && peer_spare_get(&reader, out);
}

void spare_laws_judge_grant(const struct node *leader, const struct node *damaged)
{
	struct universe *u = leader->universe;
	const struct spare_laws *s = &u->net.spare;
	const size_t voters = raft_config(replica_raft(leader->replica))->quorum.incoming.count;
	size_t sound = 0;

	for (int i = 0; i < u->plan.nodes; i++)
		sound += i != damaged->number && s->sound_at[i].ns >= s->damaged_at[damaged->number].ns;
	if (sound <= voters / 2)
		universe_fail(u,
		    "n%d can do without n%d, but only %zu nodes were sound, and it has %zu voters",
		    leader->number + 1, damaged->number + 1, sound, voters);
}

bool spare_laws_pass_out(
    const struct node *from, const struct node *to, uint64_t incarnation, struct bytes frame)
{
	struct spare_laws *s = &from->universe->net.spare;
	const struct raft *raft = from->replica != NULL ? replica_raft(from->replica) : NULL;
	struct peer_spare m;

	if (raft != NULL && !raft_is_quarantined(raft))
		s->sound_at[from->number] = from->universe->now;
	if (read_spare_frame(frame, &m) && is_grant(&m) && s->damaged[to->number] == incarnation)
		spare_laws_judge_grant(from, to);
	return frame.data[0] != PEER_JOIN || !s->waits[from->number];
}

bool spare_laws_pass_in(const struct node *n, struct bytes frame)
{
	bool *waits = &n->universe->net.spare.waits[n->number];
	struct peer_spare m;

	if (!read_spare_frame(frame, &m))
		return true;
	if (*waits && (m.incarnation == 0 || is_grant(&m))) {
		story_tell(
		    n->universe, n->number, "hears that it is %s", is_grant(&m) ? "spare" : "no member yet");
		*waits = false;
	}
	return false;
}
