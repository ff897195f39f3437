#include <string.h>

#include "common/ipc/promotion.h"
#include "common/net/addr.h"
#include "ctl/doctor/diagnose.h"

/* The other members that answer, by whether they have a connection to one node. */
struct witnesses {
	int connected, cut;
};

static bool is_fellow(const struct census *c, const struct site *s)
{
	return s->status != NULL && s->member != NULL && !site_is_foreign(c, s);
}

static struct witnesses ask_witnesses(const struct census *c, const struct site *about)
{
	struct witnesses w = { 0 };

	for (const struct site *s = c->sites; s < c->sites + c->count; s++) {
		const json_t *row = census_member(s->status, about->name);

		if (is_fellow(c, s) && s->member != about->member && row != NULL)
			++*(doc_is(row, "connected") ? &w.connected : &w.cut);
	}
	return w;
}

static bool is_port_open(const struct patient *p)
{
	return p->knock != NULL && p->knock->fault == FAULT_NONE;
}

static enum finding explain_silence(const struct census *c, const struct patient *p)
{
	const struct site *s = p->site;
	struct trip *t = s->trip;

	if (trip_is_denied(s->trip))
		return FINDING_DENIED;
	if (t->fault == FAULT_CERTIFICATE && strstr(trip_problem(t), "expired") != NULL)
		return FINDING_CERTIFICATE_EXPIRED;
	if (trip_is_misnamed(t))
		return FINDING_MISNAMED;
	if (t->fault == FAULT_CERTIFICATE || t->fault == FAULT_TLS)
		return FINDING_TLS;
	if (t->status == 503 && strstr(trip_problem(t), STANDBY_TEXT) != NULL)
		return strstr(trip_problem(t), STANDBY_FAILURE_TEXT) != NULL ? FINDING_STANDBY_STUCK
									     : FINDING_STANDBY;
	if (t->status >= 500 || (t->sent && t->fault == FAULT_SILENCE))
		return FINDING_HUNG;
	if (s->member == NULL)
		return t->sent ? FINDING_WRONG_ENDPOINT : FINDING_DOWN;
	return ask_witnesses(c, s).connected > 0 || is_port_open(p) ? FINDING_HTTP_UNREACHABLE : FINDING_DOWN;
}

/* Members have no name between a restore by etcdutl and their first start, so one site stands for them all. */
static void diagnose_nameless(const struct census *c, json_t *found)
{
	const json_t *m;

	for (size_t i = 0; (m = doc_at(c->view, "members", i)) != NULL; i++)
		if (*doc_text(m, "id") == '\0')
			findings_add(found, FINDING_NAMELESS, doc_text(m, "peer"),
			    "is listed without a name, and has never started");
}

static void diagnose_silent(const struct census *c, const struct patient *p, json_t *found)
{
	const struct site *s = p->site;

	if (s->member != NULL && *s->name == '\0')
		diagnose_nameless(c, found);
	else if (s->member != NULL && *doc_text(s->member, "http") == '\0')
		findings_add(found, FINDING_UNSTARTED, s->name, "is listed at %s, but has never started",
		    doc_text(s->member, "peer"));
	else if (p->knock == NULL)
		findings_add(found, explain_silence(c, p), s->name, "gives no status (%s)", site_problem(s));
	else
		findings_add(found, explain_silence(c, p), s->name,
		    "gives no status at %s (%s); its peer port %s is %s", s->url, site_problem(s), p->peer,
		    is_port_open(p) ? "open" : "unreachable too");
}

/* Returns its true address if that is not the one at which the others look for it; otherwise NULL. */
static const char *find_true_address(const struct patient *p)
{
	const char *own = doc_text(p->site->status, "peer"), *listen = patient_option(p, "peer", "listen");
	struct addr bound, known;

	if (listen != NULL && addr_parse(bytes_text(listen), &bound) &&
	    addr_parse(bytes_text(p->peer), &known) &&
	    (strcmp(bound.port, known.port) != 0 ||
		(addr_is_loopback(&bound) && !addr_includes(&bound, &known))))
		return listen;
	return strcmp(own, p->peer) != 0 ? own : NULL;
}

/* A port that is closed only to this machine is a firewall at work, and no finding. */
static void diagnose_peer_port(const struct exam *x, const struct patient *p, json_t *found)
{
	struct witnesses w = ask_witnesses(&x->census, p->site);
	const char *name = p->site->name;

	if (w.cut == 0 || p->knock == NULL)
		return;
	/* A broken link has two ends. The node with the most broken links is the likelier cause. */
	for (const struct site *s = x->census.sites; s < x->census.sites + x->census.count; s++)
		if (is_fellow(&x->census, s) && ask_witnesses(&x->census, s).cut > w.cut)
			return;
	if (find_true_address(p) != NULL)
		findings_add(found, FINDING_WRONG_ADDRESS, name, "is at %s, but the others look for it at %s",
		    find_true_address(p), p->peer);
	else if (!is_port_open(p))
		findings_add(found, FINDING_PEER_UNREACHABLE, name,
		    "runs, but %d of the others and this machine cannot reach its peer port %s (%s)", w.cut,
		    p->peer, trip_problem(p->knock));
	else
		findings_add(found, FINDING_PEER_REFUSED, name,
		    "has no connection with %d of the others, though this machine reaches its peer port %s",
		    w.cut, p->peer);
}

/* A wiped node has the name of a member, but not its vote. */
static bool can_vote(const struct exam *x, const json_t *member)
{
	for (const struct patient *p = x->patients; p < x->patients + x->census.count; p++)
		if (p->site->member == member &&
		    (p->site->status != NULL ? strcmp(doc_text(p->site->status, "incarnation"),
						   doc_text(member, "incarnation")) == 0
					     : is_port_open(p)))
			return true;
	return doc_is(member, "connected");
}

static void diagnose_quorum(const struct exam *x, json_t *found)
{
	const json_t *view = x->census.view, *m;
	struct buf missing = { 0 };
	int voters = 0, present = 0;

	for (size_t i = 0; (m = doc_at(view, "members", i)) != NULL; i++) {
		if (strcmp(doc_text(m, "role"), "voter") != 0)
			continue;
		voters++;
		if (can_vote(x, m))
			present++;
		else
			buf_printf(&missing, " %s", doc_text(m, "id"));
	}
	if (voters > 0 && present <= voters / 2)
		findings_add(found, FINDING_NO_QUORUM, NULL,
		    "a leader needs %d of the %d voters, and these are missing:%s", voters / 2 + 1, voters,
		    buf_text(&missing));
	else if (view != NULL && !doc_has(view, "leader"))
		findings_add(found, FINDING_NO_LEADER, NULL, "there is no leader");
	if (voters > 0 && voters % 2 == 0)
		findings_add(found, FINDING_EVEN_VOTERS, NULL, "%d voters survive no more failures than %d",
		    voters, voters - 1);
	buf_free(&missing);
}

/* While the member of that name is connected, this node is a clone, and must not take its place. */
static bool has_lost_its_data(const struct census *c, const struct site *s)
{
	return s->member != NULL && doc_has(c->view, "cluster") && !doc_has(s->status, "cluster") &&
	       !doc_is(s->member, "connected") &&
	       strcmp(doc_text(s->status, "incarnation"), doc_text(s->member, "incarnation")) != 0;
}

void diagnose_links(const struct exam *x, json_t *found)
{
	const struct census *c = &x->census;

	for (const struct patient *p = x->patients; p < x->patients + c->count; p++) {
		const struct site *s = p->site;

		if (s->status == NULL)
			diagnose_silent(c, p, found);
		else if (strstr(doc_text(s->status, "problem"), "has stopped serving") != NULL)
			findings_add(found, FINDING_STOPPED, s->name, "%s", doc_text(s->status, "problem"));
		else if (site_is_foreign(c, s))
			findings_add(found, FINDING_WRONG_CLUSTER, s->name,
			    "belongs to cluster %s, but %s to %s", doc_text(s->status, "cluster"),
			    doc_text(c->view, "node"), doc_text(c->view, "cluster"));
		else if (has_lost_its_data(c, s) &&
			 strstr(doc_text(s->status, "problem"), "[peer] advertise =") != NULL)
			findings_add_at(
			    found, FINDING_NAME_UNSET, s->name, p->peer, doc_text(s->status, "problem"));
		else if (has_lost_its_data(c, s))
			findings_add_at(found, FINDING_WIPED, s->name, doc_text(s->status, "peer"),
			    doc_has(s->status, "problem") ? doc_text(s->status, "problem")
							  : "has not joined the cluster");
		else if (strstr(doc_text(s->status, "problem"), "certificate") != NULL)
			findings_add(found, FINDING_UNTRUSTED, s->name, "%s", doc_text(s->status, "problem"));
		else if (doc_has(s->status, "problem"))
			findings_add(found, FINDING_NO_PLACE, s->name, "%s", doc_text(s->status, "problem"));
		else if (s->member == NULL || (doc_has(c->view, "cluster") && !doc_has(s->status, "cluster")))
			findings_add(found, FINDING_NO_PLACE, s->name, "has not joined the cluster");
		else
			diagnose_peer_port(x, p, found);
		if (is_fellow(c, s) && doc_has(c->view, "leader") && !doc_has(s->status, "leader"))
			findings_add(found, FINDING_NO_LEADER, s->name, "does not hear the leader");
	}
	diagnose_quorum(x, found);
}
