#include "worker/consensus/checkup/checkup.h"

#include <math.h>
#include <stdlib.h>

#include "common/diagnosis/diagnose.h"
#include "common/diagnosis/diagnose_backup.h"
#include "common/diagnosis/withhold.h"
#include "worker/consensus/checkup/state_facts.h"
#include "worker/consensus/checkup/vitals.h"
#include "worker/kv/access/principals.h"
#include "worker/raft/config.h"

#define ROUND_MS 1000
/* Time is counted in rounds, so that a node that was frozen itself does not blame the others. */
#define SEND_ROUNDS 3
#define SILENT_ROUNDS_MOST 8
#define ROLL_AGE_MS_MAX 60000
#define VITALS_BYTES_MAX (128 * 1024)

_Static_assert(RAFT_MEMBERS_MAX < PATIENTS_MOST, "each member has a patient");

struct fellow {
	uint64_t incarnation; /* 0: the place is free */
	struct buf heard;
	json_t *vitals; /* parsed from that when the rules first need it */
	uint64_t heard_round, heard_ms;
	uint64_t connected_round; /* the last in which it was a member with a connection */
};

struct checkup {
	struct worker *worker;
	struct replica *replica;
	struct loop_timer *timer;
	uint64_t round;
	struct sync_watch syncs;
	struct fellow fellows[RAFT_MEMBERS_MAX];
	struct roll roll;
	uint64_t roll_version; /* of the principals in it */
	uint64_t examined_round; /* in which these two were made */
	struct buf for_admins, for_others;
};

/* --- the other members --- */

/* The silence of a new one counts from now. NULL if there is no room. */
static struct fellow *find_or_add_fellow(struct checkup *c, uint64_t incarnation)
{
	struct fellow *vacant = NULL;

	for (struct fellow *f = c->fellows; f < c->fellows + RAFT_MEMBERS_MAX; f++)
		if (f->incarnation == incarnation)
			return f;
		else if (f->incarnation == 0)
			vacant = f;
	if (vacant != NULL)
		*vacant = (struct fellow){ .incarnation = incarnation, .heard_round = c->round };
	return vacant;
}

void checkup_hear(struct checkup *c, uint64_t incarnation, struct bytes json)
{
	struct fellow *f = find_or_add_fellow(c, incarnation);

	if (f == NULL || json.size > (size_t)VITALS_BYTES_MAX)
		return;
	json_decref(f->vitals);
	f->vitals = NULL;
	buf_clear(&f->heard);
	buf_append(&f->heard, json);
	f->heard_round = c->round;
	f->heard_ms = clock_wall_ms();
}

static struct fellow *find_reporting_fellow(struct checkup *c, uint64_t incarnation)
{
	return replica_expects_vitals(c->replica, incarnation) ? find_or_add_fellow(c, incarnation) : NULL;
}

static void follow_fellows(struct checkup *c, const struct status_node *status)
{
	struct status_member m;
	struct fellow *f;

	for (struct reader r = reader_of(status->members); r.left > 0 && status_member_get(&r, &m);)
		if (m.connected && (f = find_reporting_fellow(c, m.incarnation)) != NULL)
			f->connected_round = c->round;
	for (f = c->fellows; f < c->fellows + RAFT_MEMBERS_MAX; f++)
		if (f->connected_round != c->round) {
			json_decref(f->vitals);
			buf_free(&f->heard);
			*f = (struct fellow){ 0 };
		}
}

static void admit_fellow(struct checkup *c, const json_t *member, struct patient *p)
{
	struct fellow *f = find_reporting_fellow(c, strtoull(doc_text(member, "incarnation"), NULL, 16));

	*p = (struct patient){ .name = doc_text(member, "id"),
		.member = member,
		.clock_s = NAN,
		.silence = FINDING_DOWN,
		.silence_text = "has no connection with this node" };
	if (!doc_is(member, "connected"))
		return;
	p->silence = FINDING_UNREPORTED;
	p->silence_text = "has not reported its health: it has just started";
	if (f == NULL)
		return;
	if (f->vitals == NULL && f->heard.size > 0)
		f->vitals = doc_parse(buf_bytes(&f->heard));
	if (c->round - f->heard_round > SILENT_ROUNDS_MOST) {
		p->silence = FINDING_HUNG;
		p->silence_text = "is still connected, but does not report its health";
	} else if (doc_has(f->vitals, "status")) {
		vitals_read(f->vitals, f->heard_ms, p);
	}
}

static void admit_members(struct checkup *c, const json_t *own_vitals, struct evidence *x)
{
	struct patient self = { .name = doc_text(x->view, "node") };
	bool has_nameless = false;
	const json_t *m;

	self.member = status_find_member(x->view, self.name);
	vitals_read(own_vitals, clock_wall_ms(), &self);
	/* The members tell such a node nothing. */
	if (self.member == NULL) {
		x->patients[x->count++] = self;
		return;
	}
	for (size_t i = 0; (m = doc_at(x->view, "members", i)) != NULL; i++) {
		const bool is_nameless = *doc_text(m, "id") == '\0';

		if (m == self.member)
			x->patients[x->count++] = self;
		else if (!is_nameless || !has_nameless) /* one patient stands for all of those */
			admit_fellow(c, m, &x->patients[x->count++]);
		has_nameless |= is_nameless;
	}
}

static void blame_broken_links(struct evidence *x)
{
	for (struct patient *p = x->patients; p < x->patients + x->count; p++)
		if (p->silence == FINDING_DOWN && diagnose_is_reached(x, p)) {
			p->silence = FINDING_PEER_REFUSED;
			p->silence_text = "has no connection with this node, although others report one";
		}
}

/* --- the findings --- */

static void publish_findings(struct checkup *c, const struct evidence *x)
{
	json_t *found = json_array(), *shown;

	diagnose_all(x, found);
	shown = withhold_findings(x, found);
	buf_clear(&c->for_admins);
	buf_clear(&c->for_others);
	doc_put(found, &c->for_admins);
	doc_put(shown, &c->for_others);
	json_decref(shown);
	json_decref(found);
}

static void examine_cluster(struct checkup *c, const struct replica_facts *facts, const json_t *vitals)
{
	const json_t *view = json_object_get(vitals, "status");
	json_t *quotas = state_facts_quotas(&facts->quotas, doc_is(view, "alarm"));
	struct evidence x = { .view = view,
		.quotas = quotas,
		.unlisted_quotas = facts->quotas.unlisted,
		.roll = &c->roll,
		.has_loose_rights = (principals_settings(facts->principals) & CLUSTER_STRICT_RIGHTS) == 0,
		.takes_passwords = (principals_settings(facts->principals) & CLUSTER_REFUSE_PASSWORDS) == 0 };

	/* A token comes near its expiry without any change. */
	if (c->roll_version != facts->principals_version ||
	    (principals_need_time(facts->principals) && clock_wall_ms() - c->roll.now_ms > ROLL_AGE_MS_MAX))
		state_facts_roll(facts->principals, clock_wall_ms(), &c->roll);
	c->roll_version = facts->principals_version;
	admit_members(c, vitals, &x);
	blame_broken_links(&x);
	publish_findings(c, &x);
	metric_set(c->worker->metrics->backup_missing, backup_has_ended(&x));
	json_decref(quotas);
}

/* *status borrows from `encoded`. */
static struct replica_facts take_own_facts(struct checkup *c, struct buf *encoded, struct status_node *status)
{
	const struct replica_facts facts = replica_tell_facts(c->replica, encoded, loop_now(c->worker->loop));
	struct reader r = reader_of(buf_bytes(encoded));

	status_node_get(&r, status);
	return facts;
}

static void renew_findings(struct checkup *c)
{
	struct buf encoded = { 0 };
	struct status_node status;
	const struct replica_facts facts = take_own_facts(c, &encoded, &status);
	json_t *vitals = vitals_take(c->worker, &status, &c->syncs);

	examine_cluster(c, &facts, vitals);
	c->examined_round = c->round;
	json_decref(vitals);
	buf_free(&encoded);
}

/* --- a round --- */

static void send_own_vitals(struct checkup *c, const struct status_node *status)
{
	json_t *vitals = vitals_take(c->worker, status, &c->syncs);
	struct buf json = { 0 };

	doc_put(vitals, &json);
	replica_send_vitals(c->replica, buf_bytes(&json));
	buf_free(&json);
	json_decref(vitals);
}

/* Findings are made on demand. This one is also a metric, which must be current without anybody asking. */
static void watch_for_ended_backup(struct checkup *c, const struct status_node *status)
{
	const struct conf *conf = c->worker->conf;

	if (status->backup_record < BACKUP_SCHEDULED || conf->backup_target[0] != '\0' ||
	    (status->backup_record == BACKUP_SCHEDULED && conf->backup_directory[0] != '\0'))
		metric_set(c->worker->metrics->backup_missing, 0);
	else
		renew_findings(c);
}

static void on_checkup_due(void *arg)
{
	struct checkup *c = arg;
	struct buf encoded = { 0 };
	struct status_node status;
	const bool awaits_sync = take_own_facts(c, &encoded, &status).awaits_sync;

	c->round++;
	vitals_watch_syncs(&c->syncs, c->worker, awaits_sync && !status.full);
	follow_fellows(c, &status);
	if (c->round % SEND_ROUNDS == 0)
		send_own_vitals(c, &status);
	watch_for_ended_backup(c, &status);
	buf_free(&encoded);
	loop_timer_set(c->timer, instant_add(loop_now(c->worker->loop), span_ms(ROUND_MS)));
}

struct checkup *checkup_start(struct worker *w, struct replica *r)
{
	struct checkup *c = xcalloc(1, sizeof(*c));

	c->worker = w;
	c->replica = r;
	c->timer = loop_timer_new(w->loop, on_checkup_due, c);
	on_checkup_due(c);
	return c;
}

const char *checkup_findings(struct checkup *c, bool for_admin)
{
	if (c->examined_round != c->round)
		renew_findings(c);
	return buf_text(for_admin ? &c->for_admins : &c->for_others);
}
