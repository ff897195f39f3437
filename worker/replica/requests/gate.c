#include "worker/replica/requests/gate.h"

#include "common/report/log.h"
#include "worker/kv/access/first_admins.h"
#include "worker/kv/access/permit.h"
#include "worker/kv/history/events.h"
#include "worker/replica/base/read_barrier.h"
#include "worker/replica/requests/answer.h"
#include "worker/replica/requests/attempt.h"
#include "worker/replica/base/founding.h"

#define GRACE_DEFAULT_MS 10000
#define QUESTIONS_IN_GRACE 10

struct gate {
	struct read_barrier barrier;
	struct instant next_question; /* unless requests wait */
	struct instant current_until;
	struct instant switched_on; /* as this run of the node saw it */
	bool has_state; /* holds_own_admission() was true once */
	bool doubts_logins;
	struct buf needs;
};

void gate_init(struct replica *r)
{
	r->gate = xcalloc(1, sizeof(*r->gate));
	r->principals = principals_new();
	if (r->o.access_grace.ns == 0)
		r->o.access_grace = span_ms(GRACE_DEFAULT_MS);
}

void gate_fini(struct replica *r)
{
	principals_free(r->principals);
	buf_free(&r->gate->needs);
}

/* --- the loop's copy of the principals --- */

static bool is_enforced(const struct replica *r)
{
	return principals_enforced(r->principals) != 0;
}

static void note_principals(struct replica *r, bool was_on)
{
	r->principals_version++;
	metric_set(r->metrics->access_enabled, is_enforced(r));
	metric_set(r->metrics->principals, principals_count(r->principals));
	metric_set(r->metrics->etcd_debugging_auth_revision, principals_revision(r->principals));
	if (is_enforced(r) == was_on)
		return;
	r->gate->switched_on = r->now;
	log_info(
	    "access control is %s principals=%zu", was_on ? "off" : "on", principals_count(r->principals));
}

void gate_take_principals(struct replica *r, struct principals *all)
{
	bool was_on = is_enforced(r);

	principals_free(r->principals);
	r->principals = all;
	note_principals(r, was_on);
}

void gate_take_changes(struct replica *r, struct bytes copy)
{
	bool was_on = is_enforced(r);

	/* The state machine has decoded these rows. */
	(void)principals_take_rows(r->principals, copy);
	note_principals(r, was_on);
}

void gate_foresee_founding(struct replica *r)
{
	const struct raft_config *c = raft_config_committed(r->raft);
	const struct kv_first_admins first = founding_first_admins(blob_bytes(r->identity.founding));
	struct buf rows = { 0 };

	if (r->meta.applied_index > 0 || r->quarantined != NULL ||
	    !raft_config_has(c, r->identity.incarnation))
		return;
	first_admins_put_rows(r->principals, &first, 1, &rows);
	gate_take_changes(r, buf_bytes(&rows));
	buf_free(&rows);
}

/* --- a node without state --- */

/* If access control was on when this node was added, a state that has reached that entry says so. For the founders, who are
 * in entry 1, gate_foresee_founding() has said so. */
static bool holds_own_admission(const struct replica *r)
{
	const struct raft_config *c = raft_config_committed(r->raft);

	if (r->meta.applied_index == 0 && r->quarantined != NULL)
		return false;
	return (raft_config_has(c, r->identity.incarnation) &&
		   (c->index == 1 || c->index <= r->meta.applied_index)) ||
	       (formation_state(r) == FORMATION_REMOVED && r->meta.applied_index > 0);
}

/* A node that is to form a cluster alone knows that it is off. */
bool gate_can_judge(const struct replica *r)
{
	if (r->raft == NULL)
		return formation_state(r) == FORMATION_ALONE;
	return r->gate->has_state || is_enforced(r) || holds_own_admission(r);
}

/* Would this request show what may be protected? An empty state has no keys to show. But [access] first_admin promises
 * that no stranger starts an admin's job either. */
static bool must_not_guess(const struct replica *r, enum request_kind kind, enum read_level level)
{
	bool shows_keys = kind == REQUEST_BACKUP || (kind == REQUEST_READ && level == LEVEL_STALE);
	bool is_job = kind == REQUEST_BACKUP || kind == REQUEST_PURGE || kind == REQUEST_DEFRAGMENT;

	return (kind == REQUEST_INSPECT || kind == REQUEST_HOT || (is_job && r->o.first_admins[0] != '\0') ||
		   (shows_keys && r->meta.applied_index > 0)) &&
	       !gate_can_judge(r);
}

#define STATELESS                                                                                            \
	"this node does not have the state of its cluster yet, so it cannot tell who may see this: see "     \
	"/v1/status, or ask for /v1/config and /v1/log with the token in its [cluster] token_file"

/* --- catching up --- */

static bool can_catch_up(const struct replica *r)
{
	return takes_part(r) && r->quarantined == NULL;
}

void gate_doubt_logins(struct replica *r)
{
	r->gate->doubts_logins = true;
}

bool gate_doubts_logins(const struct replica *r)
{
	return r->gate->doubts_logins;
}

bool gate_is_current(const struct replica *r)
{
	return !is_enforced(r) || !instant_passed(r->gate->current_until, r->now);
}

bool gate_ends_watches(const struct replica *r)
{
	return !gate_is_current(r) &&
	       instant_passed(instant_add(r->gate->switched_on, r->o.access_grace), r->now);
}

static struct instant question_due(const struct replica *r)
{
	const struct gate *g = r->gate;
	bool waited_for = pending_first(r->pendings, STAGE_GATED) != NULL;

	if (!(waited_for || is_enforced(r) || g->doubts_logins) || !can_catch_up(r) ||
	    raft_view(r->raft).leader == 0)
		return INSTANT_NEVER;
	return waited_for || g->barrier.question != 0 ? read_barrier_due(r, &g->barrier) : g->next_question;
}

struct instant gate_deadline(const struct replica *r)
{
	return read_barrier_is_passed(r, &r->gate->barrier) ? r->now : question_due(r);
}

bool gate_is_busy(const struct replica *r)
{
	return !r->gate->has_state || r->gate->barrier.question != 0 ||
	       pending_first(r->pendings, STAGE_GATED) != NULL;
}

void gate_question(struct replica *r)
{
	if (instant_passed(question_due(r), r->now))
		read_barrier_ask(r, &r->gate->barrier);
}

void gate_read_done(struct replica *r, const struct raft_read_done *done)
{
	read_barrier_take(&r->gate->barrier, done);
}

void gate_release(struct replica *r)
{
	struct gate *g = r->gate;
	struct pending *p;

	if (r->raft != NULL && !g->has_state)
		g->has_state = holds_own_admission(r);
	if (!can_catch_up(r))
		gate_leader_changed(r);
	if (!read_barrier_is_passed(r, &g->barrier))
		return;
	if (g->doubts_logins)
		wake_parts(r, WAKE_ALL);
	g->doubts_logins = false;
	/* Requests and questions take their numbers from one counter. */
	while ((p = pending_first(r->pendings, STAGE_GATED)) != NULL && p->number < g->barrier.question) {
		p->caught_up = true;
		attempt_again(r, p);
	}
	g->current_until = instant_add(g->barrier.asked, r->o.access_grace);
	g->next_question =
	    instant_add(g->barrier.asked, (struct span){ r->o.access_grace.ns / QUESTIONS_IN_GRACE });
	read_barrier_clear(&g->barrier);
}

void gate_leader_changed(struct replica *r)
{
	read_barrier_clear(&r->gate->barrier);
	attempt_all(r, STAGE_GATED, STAGE_NEW);
}

/* --- verdicts --- */

static enum err permit_credential(struct replica *r, struct bytes credential, struct permit *out)
{
	return permit_for_credential(r->principals, credential, &r->gate->needs, out);
}

static bool is_for_admins(enum request_kind kind)
{
	return kind == REQUEST_CHANGE || kind == REQUEST_TRANSFER || kind == REQUEST_BACKUP ||
	       kind == REQUEST_HOT || kind == REQUEST_INSPECT || kind == REQUEST_PURGE ||
	       kind == REQUEST_DEFRAGMENT;
}

/* Access control is on, and the caller was identified with the present principals. */
static enum err judge_request(struct replica *r, const struct pending *p)
{
	struct reader reader = reader_of(blob_bytes(p->data));
	struct kv_command command;
	struct permit permit;
	enum err e;

	/* The state lane checks a read, at the index at which it runs. */
	if (p->kind == REQUEST_READ && !p->stranger)
		return ERR_OK;
	if ((e = permit_credential(r, buf_bytes(&p->credential), &permit)) != ERR_OK)
		return e;
	if (p->kind != REQUEST_WRITE)
		return is_for_admins(p->kind) ? permit_admin(&permit) : permit_status(&permit);
	kv_command_get(&reader, &command);
	return permit_txn(&permit, command.txn, false);
}

/* If the credential now stands for another caller, routes the request again and returns true. */
static bool identify_again(struct replica *r, struct pending *p)
{
	struct kv_caller before = p->caller;

	if (p->credential.size == 0 || p->identified_at == r->principals_version)
		return false;
	p->identified_at = r->principals_version;
	p->stranger = !principals_identify(r->principals, buf_bytes(&p->credential), &p->caller);
	if (before.principal == p->caller.principal && before.generation == p->caller.generation)
		return false;
	attempt_again(r, p);
	return true;
}

static bool shows_own_state(const struct pending *p)
{
	return p->kind == REQUEST_BACKUP || p->kind == REQUEST_HOT ||
	       (p->kind == REQUEST_READ && p->level == LEVEL_STALE);
}

static bool shows_doubted_login(const struct replica *r, const struct pending *p)
{
	return r->gate->doubts_logins && p->credential.size > 0 &&
	       (p->credential.data[0] == CREDENTIAL_LOGIN || p->credential.data[0] == CREDENTIAL_ENDED_LOGIN);
}

static bool must_catch_up(const struct replica *r, const struct pending *p, enum err verdict)
{
	bool needs_no_leader = shows_own_state(p) || p->kind == REQUEST_STATUS || p->kind == REQUEST_PROBE ||
			       p->kind == REQUEST_INSPECT || p->kind == REQUEST_PURGE ||
			       p->kind == REQUEST_DEFRAGMENT;

	if (p->caught_up || (verdict == ERR_OK && !is_for_admins(p->kind) && !shows_doubted_login(r, p)) ||
	    !can_catch_up(r))
		return false;
	return !needs_no_leader || raft_view(r->raft).leader != 0;
}

/* The state remembers the caller of an idempotent write, a lease or a waiter, also while access control is off. If a lagging
 * node took a new token for anonymous, a repetition at another node would be applied again. */
static bool must_know_stranger(const struct replica *r, const struct pending *p)
{
	struct reader reader = reader_of(blob_bytes(p->data));
	struct kv_command c;

	if (!p->stranger || p->caught_up || p->kind != REQUEST_WRITE || !can_catch_up(r))
		return false;
	kv_command_get(&reader, &c);
	return c.token.size > 0 || kv_txn_check(c.txn, true, FEATURE_LEVEL_LEASES - 1) != ERR_OK;
}

static void hold_at_gate(struct replica *r, struct pending *p)
{
	pending_move(r->pendings, p, STAGE_GATED);
	wake_parts(r, WAKE_ALL);
}

bool gate_passes(struct replica *r, struct pending *p)
{
	/* A former leader may have begun a change of members. */
	enum applied applied = p->kind == REQUEST_CHANGE && p->term != 0 ? APPLIED_UNKNOWN : APPLIED_NO;
	enum err e;

	if (identify_again(r, p))
		return false;
	if (must_know_stranger(r, p)) {
		hold_at_gate(r, p);
		return false;
	}
	if (must_not_guess(r, p->kind, p->level)) {
		if (!p->caught_up && can_catch_up(r) && raft_view(r->raft).leader != 0)
			hold_at_gate(r, p);
		else
			answer_error(r, p, ERR_NO_LEADER, APPLIED_NO, STATELESS);
		return false;
	}
	/* A quarantined node cannot judge an admin, so the leader does. */
	if (!is_enforced(r) || (r->quarantined != NULL && !leads(r) &&
				   (p->kind == REQUEST_CHANGE || p->kind == REQUEST_TRANSFER)))
		return true;
	e = shows_own_state(p) && !gate_is_current(r) ? ERR_NO_LEADER : judge_request(r, p);
	if (must_catch_up(r, p, e))
		hold_at_gate(r, p);
	else if (e != ERR_OK)
		answer_error(
		    r, p, e, applied, e == ERR_NO_LEADER ? GATE_OUTDATED : buf_text(&r->gate->needs));
	else
		return true;
	return false;
}

bool gate_is_open(struct replica *r, const struct ipc_request *q)
{
	struct permit permit;

	if (must_not_guess(r, (enum request_kind)q->kind, (enum read_level)q->level))
		return q->open;
	if (is_for_admins((enum request_kind)q->kind))
		return !is_enforced(r);
	return q->open ||
	       (permit_credential(r, q->credential, &permit) == ERR_OK && permit_status(&permit) == ERR_OK);
}

bool gate_takes_result(struct replica *r, struct pending *p, struct bytes encoded)
{
	struct reader reader = reader_of(encoded);
	struct kv_step_result lack;
	struct kv_result result;
	bool refused = kv_result_get(&reader, &result) && permit_is_refusal((enum err)result.error);

	/* The request may have passed as anonymous, before this node knew its principal. A list may then be too short. */
	if ((refused || p->kind == REQUEST_READ) && identify_again(r, p))
		return true;
	if (!refused)
		return false;
	reader = reader_of(result.steps);
	kv_step_result_get(&reader, &lack);
	answer_by(r, p,
	    &(struct ipc_answer){
		.id = p->id, .error = result.error, .revision = result.revision, .text = lack.records });
	return true;
}

bool gate_permits_watch(struct replica *r, struct bytes credential, const struct kv_watch *watch)
{
	struct permit permit;

	return permit_credential(r, credential, &permit) == ERR_OK && permit_watch(&permit, watch) == ERR_OK;
}

bool gate_hides_authors(struct replica *r, struct bytes credential)
{
	struct permit permit;

	return permit_credential(r, credential, &permit) != ERR_OK || permit.hides_authors;
}

struct blob *gate_narrow_watch(struct replica *r, struct bytes credential, struct bytes encoded)
{
	struct reader reader = reader_of(encoded);
	struct buf parts = { 0 }, narrowed = { 0 };
	struct blob *result;
	struct permit permit;
	struct kv_watch watch;

	if (!kv_watch_get(&reader, &watch) || (watch.flags & WATCH_READABLE) == 0 ||
	    watch_count_ranges(&watch) != 1)
		return NULL;
	if (permit_credential(r, credential, &permit) == ERR_OK)
		permit_readable(&permit, &watch, &parts);
	/* Without any part it keeps its range, for which its first read is refused. */
	watch.keys = parts.size > 0 ? buf_bytes(&parts) : watch.keys;
	watch.flags &= (uint8_t)~WATCH_READABLE;
	kv_watch_put(&narrowed, &watch);
	result = watch_is_valid(buf_bytes(&narrowed)) ? blob_new(buf_bytes(&narrowed)) : NULL;
	buf_free(&parts);
	buf_free(&narrowed);
	return result;
}

enum err gate_judge_admin(struct replica *r, struct bytes credential)
{
	struct permit permit;
	enum err e = permit_credential(r, credential, &permit);

	return e != ERR_OK ? e : permit_admin(&permit);
}

/* --- between nodes --- */

struct bytes gate_believe(const struct replica *r, uint64_t from, struct bytes credential)
{
	if (credential.size == 0 || credential.data[0] == CREDENTIAL_TOKEN ||
	    (r->raft != NULL && is_known_member(r, from)))
		return credential;
	return (struct bytes){ NULL, 0 };
}

/* Is the client nobody else without it? An ended login comes only with steps for public leases. */
static bool is_needless_credential(const struct replica *r, struct bytes credential)
{
	struct kv_caller caller;

	return !is_enforced(r) || credential.data[0] == CREDENTIAL_ENDED_LOGIN ||
	       (principals_identify(r->principals, credential, &caller) && caller.principal == 0);
}

bool gate_admits_remote(struct replica *r, struct pending *p, bool relays)
{
	const bool is_needless = is_needless_credential(r, blob_bytes(p->unvouched));

	/* This node may not know yet that access control is on, or that the certificate is linked. The asker makes it ERR_UNVOUCHED. */
	if (!is_needless)
		answer_error(r, p, ERR_FOREIGN, APPLIED_NO, err_text(ERR_UNVOUCHED));
	else if (p->caught_up)
		return true;
	else if (can_catch_up(r) && !relays)
		hold_at_gate(r, p);
	else
		answer_error(r, p, ERR_NOT_LEADER, APPLIED_NO, "");
	return false;
}

/* The leader may have applied less than this node, and not know a new admin yet. */
struct bytes gate_vouch(const struct replica *r, const struct pending *p)
{
	return p->caught_up && can_catch_up(r) ? CREDENTIAL_OF_NODE : buf_bytes(&p->credential);
}

enum err gate_check_admin(struct replica *r, uint64_t from, struct bytes credential)
{
	const struct bytes believed = gate_believe(r, from, credential);

	if (r->quarantined != NULL)
		return ERR_NOT_LEADER;
	if (believed.size != credential.size && !is_needless_credential(r, credential))
		return ERR_FOREIGN;
	return gate_judge_admin(r, believed);
}
