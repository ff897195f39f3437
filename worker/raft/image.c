#include "worker/raft/image.h"

#include <assert.h>
#include <stdlib.h>

#include "worker/raft/append.h"
#include "worker/raft/configs.h"
#include "worker/raft/election.h"
#include "worker/raft/invariants.h"
#include "worker/raft/progress.h"

/* Log compaction and images of the state (§5), and nodes whose state is quarantined until an image replaces it. */

void raft_compact(struct raft *r, struct raft_pos base)
{
	if (base.index <= r->log.base.index)
		return;
	assert(base.index <= r->log.durable && base.index <= r->log.commit);
	/* A quarantined node applies nothing more to this state. The image that will replace the state is later than
	 * `base`. */
	if (r->quarantined && r->log.applied < base.index)
		raft_log_set_applied(&r->log, base.index);
	raft_log_compact(&r->log, base);
	forget_configs(r, base.index);
	/* The leader doesn't know whether these members have the removed entries. A probe makes them tell. */
	for (size_t i = 0; i < r->peer_count; i++)
		if (r->peers[i].state != PROGRESS_IMAGE && r->peers[i].next <= base.index)
			probe(&r->peers[i], base.index + 1);
	check(r);
}

/* ---- on the node that needs an image ---- */

void raft_quarantine(struct raft *r, struct instant now)
{
	if (r->quarantined)
		return;
	r->quarantined = true;
	r->now = now;
	entries_free(&r->fetched);
	if (r->role == RAFT_LEADER)
		r->resign_at = instant_add(now, r->o.election);
	else if (r->role != RAFT_FOLLOWER)
		become_follower(r, r->hard.term, 0, now);
	check(r);
}

bool raft_is_quarantined(const struct raft *r)
{
	return r->quarantined;
}

/* Puts the image's configuration in force as of its position (M5). Later configurations stay if the log keeps them,
 * and truncation may still remove them (M4). */
static void adopt_config(struct raft *r, const struct raft_image *image)
{
	struct raft_config *later = r->configs;
	size_t count = r->config_count, first = 0;
	bool sound;

	while (first < count && (r->rebase || later[first].index <= image->pos.index))
		raft_config_free(&later[first++]);
	r->configs = NULL;
	r->config_count = r->config_cap = 0;
	sound = push_config(r, image->config_index, image->config);
	assert(sound);
	while (first < count)
		add_config(r, &later[first++]);
	free(later);
}

static void begin_anew(struct raft *r, const struct raft_image *image)
{
	assert(image->pos.index > r->log.commit);
	raft_log_rebase(&r->log, image->pos, image->time_ms);
	/* Writes to disk that are under way cover entries that are now removed (E10). */
	for (size_t i = 0; i < r->ticket_count; i++)
		if (r->tickets[i].index > image->pos.index)
			r->tickets[i].index = image->pos.index;
}

/*
 * Acknowledgements of removed entries may still be waiting or on their way. They do no harm. Entries up to image->pos
 * are contained in the image. If the log conflicts with committed entries, a later leader was elected without them;
 * the leader for which the acknowledgement is meant can then commit nothing there any more (§3.6.3).
 */
bool raft_install(struct raft *r, const struct raft_image *image, struct instant now)
{
	assert(image->term >= image->pos.term && !r->install);
	/* An older image must not undo what is applied (S1). */
	if (image->pos.index < r->log.base.index || (!r->quarantined && image->pos.index <= r->log.applied))
		return false;
	r->now = now;
	r->rebase = !raft_log_matches(&r->log, image->pos);
	/* A candidacy ends with the log that its vote requests described. */
	if (image->term > r->hard.term)
		become_follower(r, image->term, 0, now);
	else if (r->rebase && r->role != RAFT_FOLLOWER)
		become_follower(r, r->hard.term, 0, now);
	adopt_config(r, image);
	if (r->rebase)
		begin_anew(r, image);
	advance_commit(r, image->pos.index);
	raft_log_set_applied(&r->log, image->pos.index);
	r->install = true;
	r->install_pos = image->pos;
	r->install_time_ms = image->time_ms;
	r->state_at = image->pos.index;
	r->quarantined = false;
	check(r);
	return true;
}

void gather_install(struct raft *r, struct raft_ready *rd)
{
	if (!r->install)
		return;
	rd->install = true;
	rd->rebase = r->rebase;
	rd->base = r->install_pos;
	rd->base_time_ms = r->install_time_ms;
	r->install = false;
}

/* ---- on the leader ---- */

void ask_images(struct raft *r)
{
	/* A quarantined leader must not hand on its own state. */
	for (size_t i = 0; i < r->peer_count && !r->quarantined; i++) {
		struct progress *p = &r->peers[i];

		if (p->down || p->image_asked || (p->state != PROGRESS_IMAGE && !p->quarantined))
			continue;
		p->image_asked = true;
		r->images[r->image_count++] = p->id;
	}
}

void raft_image_over(struct raft *r, uint64_t peer, uint64_t index, struct instant now)
{
	struct progress *p = progress_of(r, peer);

	if (p == NULL || !p->image_asked)
		return;
	r->now = now;
	p->image_asked = p->quarantined = false;
	/* Only later rounds tell about the state that the image brought; earlier answers may still arrive. */
	p->image_round = r->round;
	if (p->state != PROGRESS_IMAGE)
		return;
	if (index > r->log.last.index)
		index = r->log.last.index;
	probe(p, (index > r->log.base.index ? index : r->log.base.index) + 1);
	p->paused = index == 0; /* the image failed: try again when the member is next heard */
	check(r);
}
