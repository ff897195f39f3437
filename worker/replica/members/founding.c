#include "worker/replica/members/founding.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

#include "common/report/etcd_words.h"
#include "common/report/log.h"
#include "worker/replica/base/nodes.h"

/* How long to listen for other nodes first. They dial a node that is down about once a second. */
#define LISTEN_MS 1500
/* A running member of etcd dials the others several times a second. */
#define ETCD_CALL_COUNTS span_ms(3000)

/* A node that has the data of a cluster. It may have been stopped for a recovery, so it counts until it comes back empty. */
struct survivor {
	char *id;
	char *peer;
	uint64_t incarnation; /* 0: it is damaged */
};

struct founding {
	unsigned evidence;
	bool has_barred;
	struct survivor survivors[RAFT_MEMBERS_MAX];
	size_t survivor_count;
	char *survivor_problem; /* names the first one */
	uint64_t cluster; /* of the last evidence that named one */
	char *other_list; /* explains EVIDENCE_OTHER_LIST */
	struct instant listens_until;
	struct instant adds_until; /* the cluster of the first claim may be just adding this node */
};

void founding_init(struct replica *r)
{
	r->founding = xcalloc(1, sizeof(*r->founding));
}

static void free_survivor(struct survivor *s)
{
	free(s->id);
	free(s->peer);
}

void founding_fini(struct replica *r)
{
	free(r->founding->other_list);
	for (size_t i = 0; i < r->founding->survivor_count; i++)
		free_survivor(&r->founding->survivors[i]);
	free(r->founding->survivor_problem);
}

/* The start may have taken long, and nobody could call meanwhile. */
void founding_listen(struct replica *r)
{
	const struct span length = r->o.listen_first.ns != 0 ? r->o.listen_first : span_ms(LISTEN_MS);
	const struct instant now = instant_passed(r->now, lane_now(r)) ? lane_now(r) : r->now;

	r->founding->listens_until = r->o.new_cluster ? r->now : instant_add(now, length);
}

struct instant founding_listens_until(const struct replica *r)
{
	return r->founding->listens_until;
}

bool founding_has_listened(const struct replica *r)
{
	return instant_passed(r->founding->listens_until, r->now);
}

static struct survivor *find_survivor(struct founding *f, struct bytes id)
{
	for (size_t i = 0; i < f->survivor_count; i++)
		if (bytes_equal(bytes_text(f->survivors[i].id), id))
			return &f->survivors[i];
	return NULL;
}

static void follow_survivors(struct replica *r)
{
	struct founding *f = r->founding;

	r->peers_due = true;
	free(f->survivor_problem);
	f->survivor_problem = NULL;
	if (f->survivor_count > 0)
		f->survivor_problem = xasprintf(
		    "this node has no data, and will not form a new cluster, because %s may still have the "
		    "data of the old one. Recover from that member. To abandon the old cluster instead, stop "
		    "its members, and then restart this node",
		    f->survivors[0].id);
}

void founding_record_survivor(struct replica *r, struct bytes id, struct bytes peer, uint64_t incarnation)
{
	struct founding *f = r->founding;
	struct survivor *s = find_survivor(f, id);

	if (s != NULL) {
		s->incarnation = incarnation != 0 ? incarnation : s->incarnation;
	} else if (f->survivor_count < RAFT_MEMBERS_MAX) {
		f->survivors[f->survivor_count++] =
		    (struct survivor){ bytes_dup_text(id), bytes_dup_text(peer), incarnation };
		follow_survivors(r);
	}
}

void founding_hear(struct replica *r, const struct peer_hello *hello, bool is_dialed)
{
	struct founding *f = r->founding;
	struct survivor *s = find_survivor(f, hello->id);

	if (hello->damaged != DAMAGE_NONE) {
		if (is_dialed)
			founding_record_survivor(r, hello->id, hello->peer, 0);
		return;
	}
	/* Under its own incarnation, it is a delayed hello from before the survivor had a cluster. */
	if (s != NULL && hello->cluster == 0 && hello->incarnation != s->incarnation) {
		free_survivor(s);
		*s = f->survivors[--f->survivor_count];
		follow_survivors(r);
	}
}

size_t founding_survivor_peers(
    const struct replica *r, const struct member_list *listed, struct bytes *addresses)
{
	const struct founding *f = r->founding;
	size_t count = 0;

	for (size_t i = 0; i < f->survivor_count && founding_survivor_problem(r) != NULL; i++)
		if (member_list_find(listed, f->survivors[i].id) == NULL)
			addresses[count++] = bytes_text(f->survivors[i].peer);
	return count;
}

const char *founding_survivor_problem(const struct replica *r)
{
	const bool counts =
	    r->identity.phase == IDENTITY_UNFORMED && r->founder_count > 1 && !r->o.new_cluster;

	return counts ? r->founding->survivor_problem : NULL;
}

/* Its hello names no cluster, as that of an empty node does. */
static bool reaches_damaged_node(const struct replica *r)
{
	const struct node *n;

	for (size_t i = 0; (n = node_next(r, &i)) != NULL;)
		if (n->reachable && n->damaged_since.ns != 0)
			return true;
	return false;
}

static struct founding_facts gather_founding_facts(const struct replica *r, enum founders founders)
{
	const struct instant called = r->env.transport->etcd_called;
	struct founding_facts f = {
		.way = r->way,
		.is_alone = r->founder_count <= 1,
		.is_forced = r->o.new_cluster,
		.has_listened = r->way == FORMATION_JOINING ? instant_passed(r->founding->adds_until, r->now)
							    : founding_has_listened(r),
		.evidence = r->founding->evidence,
		.founders = founders,
	};

	if (called.ns != 0 && !instant_passed(instant_add(called, ETCD_CALL_COUNTS), r->now))
		f.evidence |= EVIDENCE_ETCD_CALL;
	if (reaches_damaged_node(r))
		f.evidence |= EVIDENCE_MEMBER;
	/* Several founders may be emptied one after the other, and the last one has claimed the others by then. So only survivors count. */
	if (!f.is_alone && r->founding->survivor_count == 0)
		f.evidence &= ~(unsigned)EVIDENCE_CLAIM;
	else if (!f.is_alone)
		f.evidence |= EVIDENCE_CLAIM;
	return f;
}

bool founding_has(const struct replica *r, unsigned evidence)
{
	const struct founding_facts f = gather_founding_facts(r, FOUNDERS_TOO_FEW);

	return (founding_evidence_of(&f) & evidence) != 0;
}

uint64_t founding_claimant(const struct replica *r)
{
	return founding_has(r, EVIDENCE_CLAIM | EVIDENCE_ROLL) ? r->founding->cluster : 0;
}

static char *explain_lost_data(const struct replica *r, const char *why)
{
	const char *how = r->o.joins ? "it asks the others to add it"
				     : "set [cluster] join to the HTTP addresses of the others, in place of "
				       "[cluster] members, and restart it";

	return xasprintf(
	    "this node has no data, and %s of the cluster %016" PRIx64
	    "; it serves no keys until it has joined again: %s. Joining needs a leader; if the "
	    "quorum is permanently lost, see \"Lost quorum\" in: man holdfast-cluster. Only if that "
	    "cluster is given up, start it with --new-cluster, which starts an empty cluster",
	    why, r->founding->cluster, etcd_words_of(how).text);
}

/* NULL if the verdict does not bar the node. */
static char *explain_bar(const struct replica *r, enum founding_verdict verdict)
{
	switch (verdict) {
	case FOUNDING_WAITS:
	case FOUNDING_FOUNDS:
	case FOUNDING_JOINS:
		break;
	case FOUNDING_HAS_LOST_DATA:
		return explain_lost_data(r, "its id is that of a member");
	case FOUNDING_IS_LEFT_OUT:
		return explain_lost_data(r, "another listed node is a member");
	case FOUNDING_HAS_OTHER_LIST:
		return xstrdup(r->founding->other_list);
	case FOUNDING_IS_UNPROTECTED:
		return xstrdup(
		    "this node takes no part in a new cluster without access control: give all listed nodes "
		    "this version and its [access] first_admin, and start them on empty data directories");
	}
	return NULL;
}

enum founding_verdict founding_judge(struct replica *r, enum founders founders)
{
	const struct founding_facts facts = gather_founding_facts(r, founders);
	const enum founding_verdict verdict = founding_verdict_of(&facts);
	char *why = founding_has_barred(r) ? NULL : explain_bar(r, verdict);

	assert(!founding_has_barred(r) || verdict != FOUNDING_FOUNDS);
	if (why == NULL)
		return verdict;
	r->founding->has_barred = true;
	log_warnx("%s", why);
	if (formation_state(r) == FORMATION_VISITING)
		free(why);
	else
		formation_move(r, FORMATION_BARRED, why);
	/* The addresses in [cluster] join were down when this node looked for a cluster. join_tick() asks them again. */
	if (r->o.joins && r->way != FORMATION_ETCD && verdict != FOUNDING_IS_UNPROTECTED)
		r->way = FORMATION_JOINING;
	return verdict;
}

bool founding_has_barred(const struct replica *r)
{
	return r->founding->has_barred;
}

void founding_record(struct replica *r, enum founding_evidence evidence, uint64_t cluster)
{
	struct founding *f = r->founding;

	if (f->cluster == 0)
		f->adds_until = instant_add(r->now, span_ms(LISTEN_MS));
	/* A forgotten member must not lead this node away from a cluster that has a leader. */
	if (cluster != 0 && (evidence != EVIDENCE_CLAIM || founding_claimant(r) == 0))
		f->cluster = cluster;
	f->evidence |= evidence;
	founding_judge(r, FOUNDERS_TOO_FEW);
}

void founding_record_other_list(struct replica *r, const char *explanation)
{
	free(r->founding->other_list);
	r->founding->other_list = xstrdup(explanation);
	founding_record(r, EVIDENCE_OTHER_LIST, 0);
}

void founding_observe(struct replica *r, enum founding_evidence evidence, bool holds)
{
	assert(evidence == EVIDENCE_MEMBER || evidence == EVIDENCE_LISTS_DIFFER);
	r->founding->evidence = (r->founding->evidence & ~(unsigned)evidence) | (holds ? evidence : 0);
}
