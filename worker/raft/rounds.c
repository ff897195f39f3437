#include "worker/raft/rounds.h"

#include "worker/raft/configs.h"
#include "worker/raft/outbox.h"
#include "worker/raft/progress.h"

/* The commit index in a heartbeat is limited to what the receiver is known to have. The rest of its log may belong to
 * another leader (C4). */
static void send_round(struct raft *r, bool narrow)
{
	r->narrow = narrow;
	r->round++;
	r->rounds_sent[r->round % ROUNDS_KEPT] = r->now;
	for (size_t i = 0; i < r->peer_count; i++) {
		struct progress *p = &r->peers[i];
		struct raft_heartbeat *h;

		if (narrow && !p->prompt)
			continue;
		h = &send_now(r, RAFT_HEARTBEAT, p->id)->heartbeat;
		h->commit = p->match < r->log.commit ? p->match : r->log.commit;
		h->round = r->round;
	}
}

void send_heartbeats(struct raft *r)
{
	send_round(r, false);
}

static bool is_prompt(const struct raft *r, const struct progress *p, struct instant now)
{
	(void)r;
	(void)now;
	return p->prompt && !p->down;
}

void send_read_round(struct raft *r)
{
	bool may_narrow = r->o.prompt.ns > 0 && r->round == r->round_confirmed;

	send_round(r, may_narrow && quorum_passes(r, &config_now(r)->quorum, r->now, true, is_prompt));
}

static struct instant round_due(const struct raft *r, uint64_t round)
{
	return instant_add(r->rounds_sent[round % ROUNDS_KEPT], r->o.prompt);
}

struct instant round_deadline(const struct raft *r)
{
	return r->narrow && r->round > r->round_confirmed ? round_due(r, r->round) : INSTANT_NEVER;
}

void note_confirmed(struct raft *r, uint64_t round)
{
	bool in_time = !instant_passed(round_due(r, round), r->now);

	for (size_t i = 0; round > r->round_confirmed && i < r->peer_count; i++)
		r->peers[i].prompt = in_time && r->peers[i].round >= round;
	r->round_confirmed = round;
}

void note_round(struct raft *r, struct progress *p, uint64_t round)
{
	p->round = round;
	if (r->round - round < ROUNDS_KEPT)
		p->confirmed = r->rounds_sent[round % ROUNDS_KEPT];
}

static bool is_confirmed(const struct raft *r, const struct progress *p, struct instant now)
{
	return p->confirmed.ns != 0 && !instant_passed(instant_add(p->confirmed, r->o.election), now);
}

/* The time counts from when the round was sent, not from when it was answered. If this process was suspended, old
 * answers may be waiting here, and they say nothing about the time since (R5). */
bool raft_confirmed(const struct raft *r, struct instant now)
{
	return r->role == RAFT_LEADER && quorum_passes(r, &config_now(r)->quorum, now, true, is_confirmed);
}
