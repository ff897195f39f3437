#include "worker/replica/members/level_raise.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/report/log.h"
#include "worker/replica/base/feature_level.h"
#include "worker/replica/base/nodes.h"

/* A new leader waits for this many election timeouts before it logs which members hold the level back. */
#define TELL_ELECTIONS 10

struct level_watch {
	struct instant tell_at; /* when to log which members hold the level back */
	char *told; /* what was last logged about that; NULL: nothing */
};

void level_raise_init(struct replica *r)
{
	r->level_watch = xcalloc(1, sizeof(*r->level_watch));
}

void level_raise_fini(struct replica *r)
{
	free(r->level_watch->told);
}

/* The highest level that all members have announced. */
static unsigned common_level(const struct replica *r)
{
	const struct raft_config *c = raft_config(r->raft);
	unsigned level = r->o.level_most;
	struct raft_member m;

	for (size_t i = 0; i < c->count; i++)
		if (raft_config_find(c, c->members[i], &m) && level_announced(r, &m) < level)
			level = level_announced(r, &m);
	return level;
}

/* Has the member announced another level than its configuration says? The new level is written to the Raft log, so
 * that later leaders know it even if the member is away. */
static bool says_another(const struct replica *r, const struct raft_member *m, unsigned *level)
{
	const struct node *a = node_find(r, m->incarnation);

	if (m->incarnation == r->identity.incarnation)
		*level = r->o.level_most;
	else if (a != NULL && a->start >= m->start)
		*level = a->level;
	else
		return false; /* not heard from since its last restart */
	return *level != m->level;
}

static bool propose_announced_level(struct replica *r)
{
	const struct raft_config *c = raft_config(r->raft);
	struct raft_pos pos;
	struct raft_member m;
	unsigned level;

	for (size_t i = 0; i < c->count; i++) {
		if (!raft_config_find(c, c->members[i], &m) || !says_another(r, &m, &level))
			continue;
		m.level = level;
		if (raft_change(r->raft, RAFT_DESCRIBE, &m, r->now, &pos) == ERR_OK)
			log_info("member %.*s now supports feature level %u", (int)m.id.size,
			    (const char *)m.id.data, level);
		return true; /* one change at a time; the rest follows at the next call */
	}
	return false;
}

static void raise_to(struct replica *r, unsigned level)
{
	struct raft_member wanted = { .level = level };
	struct raft_pos pos;

	if (raft_change(r->raft, RAFT_RAISE, &wanted, r->now, &pos) == ERR_OK)
		log_info(
		    "all members support feature level %u, so the cluster is switching to it index=%" PRIu64,
		    level, pos.index);
}

/* Logged once for each set of members, and only after they have had time to say hello to a new leader. */
static void tell_missing(struct replica *r)
{
	struct buf missing = { 0 };
	const char *text;

	if (!instant_passed(r->level_watch->tell_at, r->now))
		return;
	level_put_missing(r, r->o.level_most, &missing);
	text = buf_text(&missing);
	if (r->level_watch->told == NULL || strcmp(r->level_watch->told, text) != 0) {
		log_info("the feature level stays at %u until all members support %u (%s): %s", level_now(r),
		    r->o.level_most, feature_text(r->o.level_most), text);
		free(r->level_watch->told);
		r->level_watch->told = xstrdup(text);
	}
	buf_free(&missing);
}

void level_raise_tick(struct replica *r)
{
	unsigned level;

	/* At level 0 a configuration has no field for the members' levels. Only one configuration can change at a time,
	 * so raising the level may have to wait. */
	if (level_now(r) > 0 && propose_announced_level(r))
		return;
	if (level_now(r) >= r->o.level_most)
		return;
	level = common_level(r);
	if (level > level_now(r))
		raise_to(r, level);
	else
		tell_missing(r);
}

void level_raise_leader_changed(struct replica *r)
{
	r->level_watch->tell_at = instant_add(r->now, span_times(r->o.election, TELL_ELECTIONS));
}
