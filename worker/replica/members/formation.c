#include "worker/replica/members/formation.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/ipc/member_address.h"
#include "common/report/etcd_words.h"
#include "common/report/log.h"
#include "worker/kv/access/first_admins.h"
#include "worker/replica/base/nodes.h"
#include "worker/replica/members/first_log.h"
#include "worker/replica/members/late_call.h"
#include "worker/replica/members/removal.h"
#include "worker/replica/members/static_list.h"
#include "worker/replica/requests/attempt.h"

#define ASK_MS 200
/* How long to wait for an answer. The node that was asked dials this one once a second. */
#define ANSWER_MS 5000

struct formation {
	struct static_list listed;
	struct first_log log;
	/* A member of an existing cluster was asked, and can't reach this node; NULL: it can, or was not asked. */
	char *unanswered;
	struct instant unanswered_since;
	bool wanted; /* a write or a change of members waits for a cluster */
	bool awaited; /* requests wait while the node listens */
	uint64_t misnamed; /* the last listed node that was logged for having another id */
	struct instant again; /* when to try again to form a cluster */
};

void formation_init(struct replica *r)
{
	r->formation = xcalloc(1, sizeof(*r->formation));
	r->formation->again = INSTANT_NEVER;
}

static bool is_me(const struct replica *r, const struct listed_member *l)
{
	return strcmp(l->id, r->identity.id) == 0;
}

/* A node that starts with a cluster skips the state of its way. */
static void take_way(struct replica *r, enum formation_state way)
{
	const bool is_list_of_one = way == FORMATION_ALONE && r->o.first_admins[0] != '\0';

	r->way = way;
	if (r->identity.phase == IDENTITY_UNFORMED)
		formation_move(r, is_list_of_one ? FORMATION_LISTED : way, NULL);
}

void formation_allow_founding(struct replica *r)
{
	take_way(r, formation_list(r)->count > 1 ? FORMATION_LISTED : FORMATION_ALONE);
	r->formation->wanted |= r->o.first_admins[0] != '\0';
	founding_judge(r, FOUNDERS_TOO_FEW);
}

static bool may_found(const struct replica *r)
{
	return r->way == FORMATION_ALONE || r->way == FORMATION_LISTED;
}

enum err formation_open(struct replica *r)
{
	enum err e = static_list_load(r, &r->formation->listed);

	if (e != ERR_OK)
		return e;
	if (r->o.initial.members == NULL)
		r->founder_count = formation_list(r)->count;
	if (r->o.initial.members != NULL)
		take_way(r, FORMATION_ETCD);
	else if (r->o.joins)
		take_way(r, FORMATION_JOINING);
	else
		formation_allow_founding(r);
	r->formation->again = r->identity.phase == IDENTITY_UNFORMED ? r->opened : INSTANT_NEVER;
	return ERR_OK;
}

void formation_fini(struct replica *r)
{
	static_list_free(&r->formation->listed);
	first_log_free(&r->formation->log);
	free(r->formation->unanswered);
}

bool formation_is_open(const struct replica *r)
{
	return r->identity.phase == IDENTITY_UNFORMED && !r->formation->log.creating;
}

bool formation_holds(struct replica *r, enum request_kind kind)
{
	if (formation_state(r) != FORMATION_ALONE || founding_has_listened(r) ||
	    (kind != REQUEST_READ && kind != REQUEST_PROBE && kind != REQUEST_BACKUP))
		return false;
	r->formation->awaited = true;
	wake_parts(r, WAKE_ALL);
	return true;
}

void formation_compare(struct replica *r)
{
	if (formation_is_open(r))
		static_list_compare(r, &r->formation->listed);
	else
		static_list_forget_difference(&r->formation->listed);
	founding_observe(
	    r, EVIDENCE_LISTS_DIFFER, r->way != FORMATION_ETCD && r->formation->listed.difference != NULL);
}

/* ---- evidence of other clusters ---- */

static void take_claim(
    struct replica *r, enum founding_evidence evidence, uint64_t cluster, const struct node *by)
{
	if (!formation_is_open(r) || cluster == 0)
		return;
	r->formation->again = r->now;
	r->peers_due |= r->way == FORMATION_ETCD;
	founding_record(r, evidence, cluster);
	if (by != NULL)
		founding_record_survivor(r, bytes_text(by->id), bytes_text(by->peer), by->incarnation);
}

/* Only an operator may add this node to a cluster that was formed with another list. */
static void note_other_list(
    struct replica *r, uint64_t cluster, const char *who, const char *where, const char *list)
{
	struct buf text = { 0 };

	buf_append_text(
	    &text, etcd_words_printf(
		       "this node does not join the cluster %016" PRIx64
		       ", which was formed with another list than its own [cluster] members: %s at %s ",
		       cluster, who, where)
		       .text);
	member_list_put_difference(&text, formation_list(r), list);
	buf_append_text(
	    &text, etcd_words_printf(
		       "; add this node with POST /v1/members, start it with --join, or correct its list")
		       .text);
	founding_record_other_list(r, buf_text(&text));
	buf_free(&text);
}

/* Only the deciding node's option counts, and only if all founders know the feature. So each founder checks the result. */
static bool check_first_admins(struct replica *r, struct bytes founding)
{
	if (r->o.first_admins[0] == '\0' || raft_founding_of(founding).first_admins.size > 0)
		return true;
	founding_record(r, EVIDENCE_UNPROTECTED, 0);
	return false;
}

/* The members of a cluster say in their hello who founded it. */
static void look_at_founders(struct replica *r, const struct peer_hello *hello, const struct bytes *dialed)
{
	struct node *a = node_find(r, hello->incarnation);

	if (formation_is_open(r) && may_found(r) && dialed != NULL && a->cluster != 0 &&
	    static_list_differs(&r->formation->listed, a->list))
		note_other_list(r, a->cluster, a->id, a->dialed, a->list);
}

/* A node without a cluster has the id of a member. It has lost its data, and was started with its old command line;
 * or it is just being added again. It is told, so that it doesn't form a cluster of its own. */
static void claim(struct replica *r, const struct peer_hello *hello)
{
	struct peer_claim m = { r->identity.cluster };
	const struct raft_config *c;
	struct raft_member known;

	if (r->raft == NULL)
		return;
	c = raft_config(r->raft);
	for (size_t i = 0; i < c->count; i++)
		if (raft_config_find(c, c->members[i], &known) && bytes_equal(known.id, hello->id) &&
		    known.incarnation != hello->incarnation) {
			wire_put_u8(&r->frame, PEER_CLAIM);
			peer_claim_put(&r->frame, &m);
			send_frame(r, hello->incarnation);
			return;
		}
}

void formation_hello(struct replica *r, const struct peer_hello *hello, const struct bytes *dialed)
{
	nodes_learn(r, hello, dialed);
	if (dialed == NULL) {
		r->peers_due = true;
		node_find(r, hello->incarnation)->has_called_roll = late_call_names_me(r, hello);
	}
	if (removal_is_gone(r, hello->incarnation))
		removal_tell(r, hello->incarnation);
	else if (dialed != NULL && hello->cluster == 0)
		claim(r, hello);
	else if (dialed == NULL && late_call_names_me(r, hello))
		take_claim(r, EVIDENCE_ROLL, hello->cluster, NULL);
	look_at_founders(r, hello, dialed);
	formation_compare(r);
	if (!formation_is_open(r))
		return;
	founding_hear(r, hello, dialed != NULL);
	r->formation->again = r->now;
}

/* Its claim cannot arrive. But a member dials only members and newcomers, and this node dials only where its options point. */
void formation_hear_refused(struct replica *r, const struct peer_hello *hello, bool is_dialed)
{
	if (!formation_is_open(r))
		return;
	founding_hear(r, hello, is_dialed);
	take_claim(r, EVIDENCE_CLAIM, hello->cluster, NULL);
	if (hello->cluster != 0)
		founding_record_survivor(r, hello->id, hello->peer, hello->incarnation);
}

/* From here on this node belongs to the cluster. */
static void form(struct replica *r, uint64_t cluster, struct bytes founding)
{
	assert(formation_is_open(r));
	r->formation->again = INSTANT_NEVER;
	first_log_create(r, &r->formation->log, cluster, founding);
}

static struct raft_member founder_me(const struct replica *r, const char *peer)
{
	return (struct raft_member){ r->identity.incarnation, RAFT_VOTER, bytes_text(r->identity.id),
		bytes_text(peer), bytes_text(r->o.http), r->identity.start, r->o.level_most, { 0 } };
}

static struct raft_member founder_other(const struct node *a, const char *peer)
{
	return (struct raft_member){ a->incarnation, RAFT_VOTER, bytes_text(a->id), bytes_text(peer),
		bytes_text(a->http), a->start, a->level, { 0 } };
}

/* A new cluster begins at the highest feature level that all its founders know. */
static void found_cluster(struct replica *r, const struct raft_member *founders, size_t count)
{
	struct buf founding = { 0 };
	const uint64_t cluster = identity_new_cluster();
	const struct bytes admins = bytes_text(r->o.first_admins);
	struct raft_founding wish = { admins, first_admins_choose_settings(admins) };
	unsigned level = r->o.level_most;

	for (size_t i = 0; i < count; i++)
		level = founders[i].level < level ? founders[i].level : level;
	if (r->way == FORMATION_ETCD)
		wish.settings = r->o.etcd_settings & cluster_settings_known(level);
	raft_config_begin(&founding, level);
	for (size_t i = 0; i < count; i++)
		raft_config_put_founder(
		    &founding, level, &founders[i], i == 0 ? wish : (struct raft_founding){ 0 });
	r->formation->log.is_alone = count == 1 && !r->o.new_cluster;
	if (r->formation->log.is_alone)
		late_call_expect(r, cluster);
	if (check_first_admins(r, buf_bytes(&founding)))
		form(r, cluster, buf_bytes(&founding));
	buf_free(&founding);
}

void formation_found(
    struct replica *r, const struct raft_member *founders, size_t count, enum founders agreed)
{
	assert(formation_is_open(r) && count == (r->founder_count > 0 ? r->founder_count : 1));
	assert(r->o.initial.takeover == NULL && (r->way != FORMATION_ETCD || !r->o.initial.exists));
	if (founding_judge(r, agreed) == FOUNDING_FOUNDS)
		found_cluster(r, founders, count);
}

/* Logged only once for each node, because this is checked several times a second. */
static void log_misnamed(struct replica *r, const struct listed_member *l, const struct node *a)
{
	if (r->formation->misnamed == a->incarnation)
		return;
	r->formation->misnamed = a->incarnation;
	log_warnx("the node at %s calls itself %s, not %s as [cluster] members says", l->peer, a->id, l->id);
}

/* The node with the lowest id decides for all. */
static bool is_founder(const struct replica *r)
{
	return is_me(r, &formation_list(r)->nodes[0]);
}

static void form_with_all(struct replica *r)
{
	struct raft_member founders[RAFT_MEMBERS_MAX];

	for (size_t i = 0; i < formation_list(r)->count; i++) {
		const struct listed_member *l = &formation_list(r)->nodes[i];
		struct node *a = is_me(r, l) ? NULL : node_at(r, bytes_text(l->peer));

		if (is_me(r, l)) {
			founders[i] = founder_me(r, l->peer);
			continue;
		}
		if (a == NULL || a->cluster != 0)
			return; /* not ready yet, or a member already */
		if (strcmp(a->id, l->id) != 0) {
			log_misnamed(r, l, a);
			return;
		}
		founders[i] = founder_other(a, l->peer);
	}
	formation_found(r, founders, formation_list(r)->count, FOUNDERS_ALL);
}

/* A member of the existing cluster answers by dialing this node's advertised address. If no answer comes, another
 * node may have that address. */
static void note_silence(struct replica *r, const struct node *a)
{
	if (r->formation->unanswered_since.ns == 0)
		r->formation->unanswered_since = r->now;
	if (r->formation->unanswered != NULL ||
	    instant_between(r->formation->unanswered_since, r->now).ns < span_ms(ANSWER_MS).ns)
		return;
	r->formation->unanswered =
	    xasprintf("%s at %s belongs to the cluster %016" PRIx64
		      " already, but does not respond to this node at its advertised peer address %s: is "
		      "this node a copy of another node that uses that address?",
		a->id, a->peer, a->cluster, r->o.peer);
	log_warnx("%s", r->formation->unanswered);
}

static bool ask_a_formed_one(struct replica *r)
{
	for (size_t i = 0; i < formation_list(r)->count; i++) {
		struct node *a = node_at(r, bytes_text(formation_list(r)->nodes[i].peer));

		if (a == NULL || a->cluster == 0)
			continue;
		wire_put_u8(&r->frame, PEER_FORM_ASK);
		send_frame(r, a->incarnation);
		note_silence(r, a);
		return true;
	}
	return false;
}

static void form_alone(struct replica *r)
{
	struct raft_member me = founder_me(r, r->o.peer);

	formation_found(r, &me, 1, FOUNDERS_ALL);
}

void formation_tick(struct replica *r)
{
	if (r->formation->awaited && (founding_has_listened(r) || founding_has_barred(r))) {
		r->formation->awaited = false;
		attempt_all(r, STAGE_ROUTE, STAGE_NEW);
	}
	if (!formation_is_open(r) || founding_has_barred(r) || !instant_passed(r->formation->again, r->now))
		return;
	r->formation->again = instant_add(r->now, span_ms(ASK_MS));
	if (r->way == FORMATION_ETCD)
		return;
	if (r->way == FORMATION_ALONE && !founding_has_listened(r))
		r->formation->again = founding_listens_until(r);
	founding_observe(r, EVIDENCE_MEMBER, ask_a_formed_one(r));
	if (formation_list(r)->count > 0 && is_founder(r))
		form_with_all(r);
	else if (formation_list(r)->count == 0 && r->formation->wanted)
		form_alone(r);
	else
		founding_judge(r, FOUNDERS_TOO_FEW);
}

/* Returns false if this node is a founder according to a list that is not its own. If an operator has added it, it is
 * not among the founders. */
static bool is_founded_for_me(
    struct replica *r, const struct raft_config *founders, uint64_t cluster, uint64_t from)
{
	const struct node *a = node_find(r, from);
	char *list = member_list_text_of(founders);
	bool mine = !raft_config_has(founders, r->identity.incarnation) ||
		    !static_list_differs(&r->formation->listed, list);

	if (!mine)
		note_other_list(
		    r, cluster, a != NULL ? a->id : "a node", a != NULL ? a->peer : "unknown", list);
	free(list);
	return mine && (!raft_config_has(founders, r->identity.incarnation) ||
			   check_first_admins(r, blob_bytes(founders->data)));
}

void formation_adopt(struct replica *r, uint64_t incarnation)
{
	struct peer_adopt m = { r->identity.cluster, blob_bytes(r->identity.founding) };

	wire_put_u8(&r->frame, PEER_ADOPT);
	peer_adopt_put(&r->frame, &m);
	send_frame(r, incarnation);
}

void on_adopt(struct replica *r, uint64_t from, const struct peer_adopt *m)
{
	struct blob *founding;
	struct raft_config c;

	if (!formation_is_open(r) || m->cluster == 0 || formation_is_held_by_etcd(r))
		return;
	founding = blob_new(m->founding);
	if (raft_config_get(&c, 1, founding)) {
		if (is_founded_for_me(r, &c, m->cluster, from)) {
			log_info(
			    "this node was added to cluster %016" PRIx64 " by=%016" PRIx64, m->cluster, from);
			form(r, m->cluster, m->founding);
		}
		raft_config_free(&c);
	}
	blob_unref(founding);
}

/* Could this node's options have founded the cluster of that node? */
static bool is_founded_like_me(const struct replica *r, const struct node *a)
{
	if (r->way == FORMATION_ETCD)
		return a->listed_cluster == r->founds;
	return !static_list_differs(&r->formation->listed, a->list);
}

/* A claim proves only the name, and the address of another cluster's member may still lead here. */
static bool has_dialed_my_address(const struct replica *r, const struct node *a)
{
	return a->dialed_me != NULL &&
	       member_is_at(bytes_text(r->o.peer), bytes_text(r->o.peer_urls), bytes_text(a->dialed_me));
}

/* With other options, an operator has asked for a new cluster. A forgotten member must not prevent that, so only a roll counts then. */
void on_claim(struct replica *r, uint64_t from, const struct peer_claim *m)
{
	const struct node *a = node_find(r, from);

	if (a == NULL || is_founded_like_me(r, a) || (r->o.initial.is_generic && has_dialed_my_address(r, a)))
		take_claim(r, EVIDENCE_CLAIM, m->cluster, a);
}

void formation_dial_back(struct replica *r, uint64_t incarnation)
{
	struct node *a = node_find(r, incarnation);

	if (a != NULL && a->visits != r->identity.cluster) {
		a->visits = r->identity.cluster;
		r->peers_due = true;
	}
}

void on_form_ask(struct replica *r, uint64_t from)
{
	struct peer_form m;

	if (r->identity.phase != IDENTITY_FORMED)
		return;
	formation_dial_back(r, from);
	m = (struct peer_form){ r->identity.cluster, blob_bytes(r->identity.founding) };
	wire_put_u8(&r->frame, PEER_FORM);
	peer_form_put(&r->frame, &m);
	send_frame(r, from);
}

/* The node that decides may have founded a second cluster before the survivor of the first reached it. */
static bool knows_older_cluster(const struct replica *r, uint64_t cluster)
{
	return founding_survivor_problem(r) != NULL && founding_claimant(r) != 0 &&
	       founding_claimant(r) != cluster;
}

void on_form(struct replica *r, uint64_t from, const struct peer_form *m)
{
	struct blob *founding;
	struct raft_config c;

	if (!formation_is_open(r) || formation_list(r)->count == 0 || m->cluster == 0)
		return;
	founding = blob_new(m->founding);
	if (raft_config_get(&c, 1, founding)) {
		/* The cluster was formed with another incarnation of this node, whose data is lost. */
		if (!raft_config_has(&c, r->identity.incarnation))
			founding_record(r, EVIDENCE_LEFT_OUT, m->cluster);
		else if (knows_older_cluster(r, m->cluster))
			r->formation->unanswered_since = (struct instant){ 0 };
		else if (is_founded_for_me(r, &c, m->cluster, from))
			form(r, m->cluster, m->founding);
		raft_config_free(&c);
	}
	blob_unref(founding);
}

bool formation_take_log(struct replica *r, struct wal_found *found)
{
	return first_log_take(&r->formation->log, found);
}

void formation_over(struct replica *r)
{
	free(r->formation->unanswered);
	r->formation->unanswered = NULL;
	formation_compare(r);
	if (raft_config_has(raft_config(r->raft), r->identity.incarnation))
		log_info("formed cluster %016" PRIx64 " members=%zu", r->identity.cluster,
		    raft_config(r->raft)->count);
}

void formation_want(struct replica *r)
{
	r->formation->wanted = true;
}

bool formation_is_held_by_etcd(const struct replica *r)
{
	const struct takeover *t = r->o.initial.takeover;

	return t != NULL && !t->is_over;
}

const struct member_list *formation_list(const struct replica *r)
{
	return &r->formation->listed.members;
}

const char *formation_list_text(const struct replica *r)
{
	return r->formation->listed.text;
}

const char *formation_problem(const struct replica *r)
{
	const struct formation *f = r->formation;

	if (f->listed.difference != NULL)
		return f->listed.difference;
	if (f->unanswered == NULL && formation_is_open(r) && r->way == FORMATION_LISTED)
		return founding_survivor_problem(r);
	return f->unanswered;
}

bool formation_is_answered(const struct replica *r)
{
	return r->formation->unanswered_since.ns != 0;
}

struct instant formation_deadline(const struct replica *r)
{
	const struct formation *f = r->formation;
	bool waits = f->listed.members.count > 0 || f->wanted ||
		     (r->raft == NULL && r->way != FORMATION_ETCD && founding_claimant(r) != 0);
	struct instant at = r->raft == NULL && !founding_has_barred(r) && waits ? f->again : INSTANT_NEVER;

	return f->awaited ? instant_least(at, founding_has_barred(r) ? r->now : founding_listens_until(r))
			  : at;
}
