#include <string.h>

#include "common/net/addr.h"
#include "common/diagnosis/diagnose.h"

/* The other members that answer, by whether they have a connection to one node. */
struct witnesses {
	int connected, cut;
};

static bool is_fellow(const struct evidence *x, const struct patient *p)
{
	return p->status != NULL && p->member != NULL && !patient_is_foreign(x, p);
}

static struct witnesses ask_witnesses(const struct evidence *x, const struct patient *about)
{
	struct witnesses w = { 0 };

	for (const struct patient *p = x->patients; p < x->patients + x->count; p++) {
		const json_t *row = status_find_member(p->status, about->name);

		if (is_fellow(x, p) && p->member != about->member && row != NULL)
			++*(doc_is(row, "connected") ? &w.connected : &w.cut);
	}
	return w;
}

static bool is_port_open(const struct patient *p)
{
	return p->peer_port == TRIAL_WORKS;
}

bool diagnose_is_reached(const struct evidence *x, const struct patient *p)
{
	return ask_witnesses(x, p).connected > 0 || is_port_open(p);
}

bool diagnose_has_too_old(const struct evidence *x)
{
	for (const struct patient *p = x->patients; p < x->patients + x->count; p++)
		if (doc_has(p->status, "too_old"))
			return true;
	return false;
}

/* Members have no name between a restore by etcdutl and their first start, so one patient stands for them all. */
static void diagnose_nameless(const struct evidence *x, json_t *found)
{
	const json_t *m;

	for (size_t i = 0; (m = doc_at(x->view, "members", i)) != NULL; i++)
		if (*doc_text(m, "id") == '\0')
			findings_add(found, FINDING_NAMELESS, doc_text(m, "peer"),
			    "is listed without a name, and has never started");
}

static void diagnose_silent(const struct evidence *x, const struct patient *p, json_t *found)
{
	if (p->member != NULL && *p->name == '\0')
		diagnose_nameless(x, found);
	else if (p->member != NULL && *doc_text(p->member, "http") == '\0')
		findings_add(found, FINDING_UNSTARTED, p->name, "is listed at %s, but has never started",
		    doc_text(p->member, "peer"));
	else
		findings_add(found, p->silence, p->name, "%s", p->silence_text);
}

/* Returns its true address if that is not the one at which the others look for it; otherwise NULL. */
static const char *find_true_address(const struct patient *p)
{
	const char *own = doc_text(p->status, "peer"), *listen = patient_option(p, "peer", "listen");
	struct addr bound, known;

	if (listen != NULL && addr_parse(bytes_text(listen), &bound) &&
	    addr_parse(bytes_text(patient_peer(p)), &known) &&
	    (strcmp(bound.port, known.port) != 0 ||
		(addr_is_loopback(&bound) && !addr_includes(&bound, &known))))
		return listen;
	return strcmp(own, patient_peer(p)) != 0 ? own : NULL;
}

/* A port that is closed only to this machine is a firewall at work, and no finding. */
static void diagnose_peer_port(const struct evidence *x, const struct patient *p, json_t *found)
{
	struct witnesses w = ask_witnesses(x, p);
	const char *name = p->name;

	if (w.cut == 0 || *patient_peer(p) == '\0')
		return;
	/* A broken link has two ends. The node with the most broken links is the likelier cause. */
	for (const struct patient *other = x->patients; other < x->patients + x->count; other++)
		if (is_fellow(x, other) && ask_witnesses(x, other).cut > w.cut)
			return;
	if (find_true_address(p) != NULL)
		findings_add(found, FINDING_WRONG_ADDRESS, name,
		    "is at %s, but the other nodes expect it at %s", find_true_address(p), patient_peer(p));
	else if (p->peer_port == TRIAL_NONE)
		findings_add(
		    found, FINDING_PEER_REFUSED, name, "has no connection to %d of the other nodes", w.cut);
	else if (!is_port_open(p))
		findings_add(found, FINDING_PEER_UNREACHABLE, name,
		    "is running, but %d of the other nodes and this machine cannot reach its peer port %s "
		    "(%s)",
		    w.cut, patient_peer(p), p->peer_problem);
	else
		findings_add(found, FINDING_PEER_REFUSED, name,
		    "has no connection to %d of the other nodes, although this machine can reach its peer "
		    "port %s",
		    w.cut, patient_peer(p));
}

/* A wiped node has the name of a member, but not its vote. */
static bool can_vote(const struct evidence *x, const json_t *member)
{
	for (const struct patient *p = x->patients; p < x->patients + x->count; p++)
		if (p->member == member && doc_is(p->status, "lost_writes"))
			return false;
	for (const struct patient *p = x->patients; p < x->patients + x->count; p++)
		if (p->member == member && (p->status != NULL ? strcmp(doc_text(p->status, "incarnation"),
								    doc_text(member, "incarnation")) == 0
							      : is_port_open(p)))
			return true;
	return doc_is(member, "connected");
}

/* While the member of that name is connected, this node is a clone, and must not take its place. */
static bool has_lost_its_data(const struct evidence *x, const struct patient *p)
{
	return p->member != NULL && doc_has(x->view, "cluster") && !doc_has(p->status, "cluster") &&
	       !doc_is(p->member, "connected") &&
	       strcmp(doc_text(p->status, "incarnation"), doc_text(p->member, "incarnation")) != 0;
}

static bool is_member_wiped(const struct evidence *x, const json_t *member)
{
	for (const struct patient *p = x->patients; p < x->patients + x->count; p++)
		if (p->member == member && p->status != NULL && has_lost_its_data(x, p))
			return true;
	return false;
}

static void diagnose_quorum(const struct evidence *x, json_t *found)
{
	const json_t *view = x->view, *m;
	struct buf missing = { 0 };
	int voters = 0, present = 0, wiped = 0;

	for (size_t i = 0; (m = doc_at(view, "members", i)) != NULL; i++) {
		if (strcmp(doc_text(m, "role"), "voter") != 0)
			continue;
		voters++;
		wiped += is_member_wiped(x, m);
		if (can_vote(x, m))
			present++;
		else
			buf_printf(&missing, " %s", doc_text(m, "id"));
	}
	/* Starting the voters that are down helps only if enough others still have their data. */
	if (voters > 0 && present <= voters / 2)
		findings_add(found, voters - wiped > voters / 2 ? FINDING_NO_QUORUM : FINDING_WIPED_QUORUM,
		    NULL, "a quorum needs %d of the %d voters, and these are missing:%s", voters / 2 + 1,
		    voters, buf_text(&missing));
	else if (view != NULL && !doc_has(view, "leader"))
		findings_add(found, FINDING_NO_LEADER, NULL, "there is no leader");
	if (voters > 0 && voters % 2 == 0)
		findings_add(found, FINDING_EVEN_VOTERS, NULL, "%d voters tolerate no more failures than %d",
		    voters, voters - 1);
	buf_free(&missing);
}

static bool claims_to_lead(const struct evidence *x, const struct patient *p)
{
	return doc_has(p->status, "cluster") && !patient_is_foreign(x, p) &&
	       strcmp(doc_text(p->status, "role"), "leader") == 0;
}

/* Leaders of different terms are normal for a moment, and one node may answer at two addresses. */
static void diagnose_leaders(const struct evidence *x, json_t *found)
{
	for (const struct patient *p = x->patients; p < x->patients + x->count; p++)
		for (const struct patient *q = x->patients; q < p && claims_to_lead(x, p); q++)
			if (claims_to_lead(x, q) &&
			    doc_number(p->status, "term") == doc_number(q->status, "term") &&
			    strcmp(doc_text(p->status, "incarnation"), doc_text(q->status, "incarnation")) !=
				0)
				findings_add(found, FINDING_TWO_LEADERS, NULL,
				    "split brain: %s and %s are both leader in the same term", q->name,
				    p->name);
}

void diagnose_links(const struct evidence *x, json_t *found)
{
	for (const struct patient *p = x->patients; p < x->patients + x->count; p++) {
		if (p->status == NULL)
			diagnose_silent(x, p, found);
		else if (doc_is(p->status, "lost_writes"))
			findings_add(
			    found, FINDING_LOST_WRITES, p->name, "%s", doc_text(p->status, "problem"));
		else if (strstr(doc_text(p->status, "problem"), "has stopped serving") != NULL)
			findings_add(found, FINDING_STOPPED, p->name, "%s", doc_text(p->status, "problem"));
		else if (patient_is_foreign(x, p))
			findings_add(found, FINDING_WRONG_CLUSTER, p->name,
			    "belongs to cluster %s, but %s belongs to %s", doc_text(p->status, "cluster"),
			    doc_text(x->view, "node"), doc_text(x->view, "cluster"));
		else if (has_lost_its_data(x, p) &&
			 strstr(doc_text(p->status, "problem"), "[peer] advertise =") != NULL)
			findings_add_at(found, FINDING_NAME_UNSET, p->name, patient_peer(p),
			    doc_text(p->status, "problem"));
		else if (has_lost_its_data(x, p))
			findings_add_at(found,
			    doc_has(x->view, "leader") ? FINDING_WIPED : FINDING_WIPED_LEADERLESS, p->name,
			    doc_text(p->status, "peer"),
			    doc_has(p->status, "problem") ? doc_text(p->status, "problem")
							  : "has not joined the cluster");
		else if (strcmp(doc_text(p->status, "role"), "removed") == 0 && doc_has(p->status, "problem"))
			findings_add(found, FINDING_REMOVED, p->name, "%s", doc_text(p->status, "problem"));
		else if (strstr(doc_text(p->status, "problem"), "certificate") != NULL)
			findings_add(found, FINDING_UNTRUSTED, p->name, "%s", doc_text(p->status, "problem"));
		else if (doc_has(p->status, "problem"))
			findings_add(found, FINDING_NO_PLACE, p->name, "%s", doc_text(p->status, "problem"));
		else if (p->member == NULL || (doc_has(x->view, "cluster") && !doc_has(p->status, "cluster")))
			findings_add(found, FINDING_NO_PLACE, p->name, "has not joined the cluster");
		else if (!diagnose_has_too_old(x))
			diagnose_peer_port(x, p, found);
		if (doc_has(p->status, "too_old"))
			findings_add(found, FINDING_TOO_OLD, p->name, "%s", doc_text(p->status, "too_old"));
		if (doc_has(p->status, "split_brain"))
			findings_add(
			    found, FINDING_SPLIT_BRAIN, p->name, "%s", doc_text(p->status, "split_brain"));
		if (is_fellow(x, p) && doc_has(x->view, "leader") && !doc_has(p->status, "leader") &&
		    !doc_is(p->status, "lost_writes"))
			findings_add(found, FINDING_NO_LEADER, p->name, "has no contact with the leader");
	}
	diagnose_leaders(x, found);
	diagnose_quorum(x, found);
}
