#include "worker/replica/status.h"

#include <stdlib.h>

#include "common/ipc/member.h"
#include "common/report/status.h"
#include "worker/replica/base/feature_level.h"
#include "worker/replica/base/nodes.h"
#include "worker/kv/access/principals.h"
#include "worker/replica/state/state.h"
#include "worker/replica/members/addresses.h"
#include "worker/replica/members/formation.h"
#include "worker/replica/members/listed_changes.h"
#include "worker/replica/members/member_list.h"
#include "worker/replica/members/old_peers.h"
#include "worker/replica/members/other_clusters.h"
#include "worker/replica/members/outage.h"
#include "worker/replica/replica.h"
#include "worker/replica/agreement.h"
#include "worker/replica/requests/answer.h"
#include "worker/replica/requests/admin/health.h"
#include "worker/replica/base/space.h"
#include "worker/replica/log/log_files.h"

enum node_role status_role(const struct replica *r, const struct raft_view *v)
{
	if (r->raft == NULL || formation_is_barred(r))
		return ROLE_UNFORMED;
	if (formation_state(r) == FORMATION_REMOVED)
		return ROLE_REMOVED;
	if (!quorum_has(&raft_config(r->raft)->quorum, r->identity.incarnation))
		return ROLE_LEARNER;
	switch (v->role) {
	case RAFT_FOLLOWER:
		return ROLE_FOLLOWER;
	case RAFT_PRE_CANDIDATE:
	case RAFT_CANDIDATE:
		return ROLE_CANDIDATE;
	case RAFT_LEADER:
		return ROLE_LEADER;
	}
	return ROLE_FOLLOWER;
}

static uint64_t age_ms(struct instant heard, struct instant now)
{
	return heard.ns == 0 ? UINT64_MAX : (uint64_t)span_to_ms(instant_between(heard, now));
}

static void put_member(struct replica *r, struct buf *out, uint64_t incarnation, const struct raft_view *v)
{
	struct node *known = node_find(r, incarnation);
	struct status_member s = { .incarnation = incarnation, .contact_ms = UINT64_MAX };
	struct raft_peer_view peer;
	struct raft_member m;

	if (!raft_config_find(raft_config(r->raft), incarnation, &m))
		return;
	s.id = m.id;
	s.peer = m.peer;
	s.http = m.http;
	s.voter = (m.roles & RAFT_LEARNER) == 0;
	s.level_most = (uint16_t)level_announced(r, &m);
	s.connected = known != NULL && known->reachable;
	if (known != NULL)
		s.build = bytes_text(known->build);
	if (raft_peer_view(r->raft, incarnation, &peer)) {
		s.match = peer.match;
		s.contact_ms = age_ms(peer.heard, r->now);
	}
	if (incarnation == r->identity.incarnation) {
		s.connected = 1;
		s.build = bytes_text(r->o.build);
		s.contact_ms = 0;
		s.match = v->role == RAFT_LEADER ? v->durable : 0;
	}
	status_member_put(out, &s);
}

/* A member that was added as a voter in etcd's way is listed as one, although it gets its vote only when it has caught up. */
static void put_listing(struct buf *out, const struct raft_member *m)
{
	bool learner = (m->roles & RAFT_LEARNER) != 0;

	status_listing_put(
	    out, &(struct status_listing){ .member_id = raft_member_id(m),
		     .id = m->id,
		     .peer = m->peer,
		     .http = m->http,
		     .peer_urls = m->listing.peer_urls,
		     .client_urls = m->listing.client_urls,
		     .learner = learner && !(raft_member_has_urls(m) && (m->roles & RAFT_WANTED)),
		     .nameless = learner && m->listing.unstarted });
}

static void put_listings(const struct replica *r, struct buf *out)
{
	const struct node self = node_of_self(r);
	struct listed_members all = { .count = 0 };

	if (r->raft != NULL)
		all = listed_members_of(raft_config(r->raft));
	else if (formation_state(r) == FORMATION_ALONE)
		all.list[all.count++] =
		    node_in_place_of(&self, &(struct raft_member){ .peer = bytes_text(self.peer) });
	/* etcd serves only once its new name is listed. */
	for (size_t i = 0; r->raft != NULL && i < all.count; i++)
		addresses_anticipate(r, &all.list[i]);
	for (size_t i = 0; i < all.count; i++)
		if (formation_state(r) != FORMATION_REMOVED || all.list[i].incarnation != self.incarnation)
			put_listing(out, &all.list[i]);
}

static void put_placement(struct buf *out, const struct node *n)
{
	status_placement_put(
	    out, &(struct status_placement){ n->incarnation, (uint8_t)n->priority, bytes_text(n->zone) });
}

static void put_placements(const struct replica *r, struct buf *out)
{
	const struct node self = node_of_self(r), *n;

	put_placement(out, &self);
	for (size_t i = 0; r->raft != NULL && (n = node_next(r, &i)) != NULL;)
		if (n->zone != NULL && is_known_member(r, n->incarnation))
			put_placement(out, n);
}

/* Returns what prevents this node from being a member, or an empty text. */
static const char *find_problem(const struct replica *r)
{
	const char *problem = r->formation_why != NULL ? r->formation_why : formation_problem(r);

	return problem != NULL ? problem : "";
}

static void put_myself(struct replica *r, struct buf *out)
{
	struct status_member s = {
		.incarnation = r->identity.incarnation,
		.id = bytes_text(r->identity.id),
		.peer = bytes_text(r->o.peer),
		.http = bytes_text(r->o.http),
		.voter = 1,
		.connected = 1,
		.build = bytes_text(r->o.build),
	};

	status_member_put(out, &s);
}

/* Looks at the committed configuration: a newer one may still be taken back, and a joint one is not final. */
static bool counts_as_wanted(const struct replica *r)
{
	const struct raft_config *c = raft_config_committed(r->raft);
	struct raft_member m;

	if (c->quorum.outgoing.count > 0 || !raft_config_find(c, r->identity.incarnation, &m))
		return false;
	return (m.roles & RAFT_VOTER) != 0 || (m.roles & RAFT_WANTED) == 0;
}

bool replica_is_established(const struct replica *r)
{
	return takes_part(r) && raft_view(r->raft).leader != 0 && counts_as_wanted(r);
}

/* A removed node may not have received the configuration that removed it, so it leaves itself out of the list. */
static void put_log(struct replica *r, const struct raft_view *v, struct status_node *s, struct buf *members)
{
	const struct raft_config *c = raft_config(r->raft);

	for (size_t i = 0; i < c->count; i++)
		if (formation_state(r) != FORMATION_REMOVED || c->members[i] != r->identity.incarnation)
			put_member(r, members, c->members[i], v);
	s->config = c->index;
	s->base_term = v->first > 1 ? raft_term_at(r->raft, v->first - 1) : 0;
	s->role = (uint8_t)status_role(r, v);
	s->term = v->term;
	s->commit = v->commit;
	s->first = v->first;
	s->last = v->last.index;
	s->last_term = v->last.term;
}

/* For members only. */
static void put_place(struct replica *r, const struct raft_view *v, struct status_node *s)
{
	s->leader = v->leader;
	s->leading_ms = r->seen.role == RAFT_LEADER ? age_ms(r->led_since, r->now) : 0;
	s->confirmed = raft_confirmed(r->raft, r->now);
	s->served = health_is_good(r);
	s->counts = counts_as_wanted(r);
	s->accepts = raft_accepts(r->raft, r->now) && r->disputed == 0 && r->quarantined == NULL;
	s->caught_up = v->leader != 0 && r->meta.applied_index >= v->commit;
}

static void put_alone(struct replica *r, struct status_node *s, struct buf *members)
{
	put_myself(r, members);
	s->role = ROLE_LEADER;
	s->leader = r->identity.incarnation;
	s->confirmed = s->served = s->counts = s->caught_up = 1;
	s->accepts = space_of(r)->left == RAFT_SPACE_ENOUGH;
}

static void put_purge(const struct replica *r, struct status_node *s)
{
	struct purger_view v = purger_view(r);

	s->compacted = r->meta.compacted;
	s->compacted_before = r->last_compaction.to == s->compacted ? r->last_compaction.from : s->compacted;
	s->purged = v.purged;
	s->purge_doing = bytes_text(v.doing != NULL ? v.doing : "");
	s->purge_done = v.done;
	s->purge_total = v.total;
}

void status_put(struct replica *r, struct buf *out)
{
	char *waits = outage_describe_wait(r);
	struct status_node s = { .role = ROLE_UNFORMED };
	struct buf members = { 0 }, listings = { 0 }, placements = { 0 }, warnings = { 0 }, too_old = { 0 };
	struct state_hash agreed = agreement_last(r);
	struct kv_hash hash = kv_state_hash(&r->meta);
	struct raft_view v;

	if (r->raft != NULL) {
		v = raft_view(r->raft);
		put_log(r, &v, &s, &members);
		if (takes_part(r))
			put_place(r, &v, &s);
	} else if (formation_state(r) == FORMATION_ALONE) {
		put_alone(r, &s, &members);
	}
	s.id = bytes_text(r->identity.id);
	s.peer = bytes_text(r->o.peer);
	s.http = bytes_text(r->o.http);
	s.incarnation = r->identity.incarnation;
	s.cluster = r->identity.cluster;
	s.start = r->identity.start;
	s.applied = r->meta.applied_index;
	s.hash_high = hash.high;
	s.hash_low = hash.low;
	s.leader_age_ms = leader_age_ms(r);
	s.log_bytes = log_disk_bytes(r);
	s.requests = r->pendings->count;
	s.full = space_of(r)->left != RAFT_SPACE_ENOUGH;
	s.alarm = r->meta.quotas.alarm;
	s.alarm_member = r->meta.quotas.alarm_member;
	s.quota_bytes = r->meta.quotas.state_bytes;
	s.free_bytes = space_of(r)->seen.free;
	s.free_mark = space_of(r)->marks.full;
	s.ballast = space_of(r)->seen.held;
	s.ballast_whole = space_of(r)->marks.ballast;
	s.foreign = bytes_text(waits != NULL ? waits : find_problem(r));
	s.agreed = agreed.index;
	s.agreed_high = agreed.hash.high;
	s.agreed_low = agreed.hash.low;
	s.disputed = r->disputed;
	if (r->quarantined != NULL)
		s.quarantined = bytes_text(r->quarantined);
	s.level = (uint16_t)r->meta.level;
	s.level_most = (uint16_t)r->o.level_most;
	s.access = principals_enforced(r->principals) != 0;
	s.state_bytes = r->state_size.bytes;
	s.state_used_bytes = r->state_size.used_bytes;
	put_purge(r, &s);
	s.members = buf_bytes(&members);
	s.member_id = replica_member_id(r, s.incarnation);
	s.leader_id = replica_member_id(r, s.leader);
	put_listings(r, &listings);
	s.listings = buf_bytes(&listings);
	put_placements(r, &placements);
	s.placements = buf_bytes(&placements);
	s.lost_writes = r->has_lost_writes;
	s.parent = r->parent;
	s.remembers_backup = r->meta.level >= FEATURE_LEVEL_BACKUP_RECORD;
	s.backup_record = (uint8_t)principals_backup_record(r->principals);
	s.split_brain = bytes_text(other_clusters_split_brain(r));
	old_peers_describe(r, &too_old);
	s.too_old = buf_bytes(&too_old);
	if (too_old.size > 0)
		buf_printf(&warnings, "%.*s\n", (int)too_old.size, (const char *)too_old.data);
	other_clusters_put_warnings(r, &warnings);
	s.warnings = buf_bytes(&warnings);
	status_node_put(out, &s);
	buf_free(&members);
	buf_free(&listings);
	buf_free(&placements);
	buf_free(&warnings);
	buf_free(&too_old);
	free(waits);
}

char *status_describe_wait(const struct replica *r)
{
	char *waits = outage_describe_wait(r);

	if (waits == NULL && r->raft == NULL && !formation_is_barred(r) && !formation_needs_others(r) &&
	    !founding_has_listened(r))
		return xstrdup(FORMATION_LISTENS);
	if (waits == NULL && formation_problem(r) != NULL)
		waits = xstrdup(formation_problem(r));
	return waits;
}
