#include "common/text/escape.h"
#include "common/text/json_string.h"
#include "common/text/url.h"
#include "worker/api/native/answer.h"
#include "common/report/status_json.h"
#include "worker/api/native/native.h"
#include "worker/api/native/probe_etcd.h"

/* The probes of load balancers and of kubelet: /livez, /readyz, /health and /leader. They take etcd's parameters too. */

/* --- the checks --- */

/* These checks need a linearizable read, for which the node asks its leader. */
#define CHECKS_OF_READS (CHECK_LEADER | CHECK_STATE | CHECK_READS)

struct probe_check {
	enum check_bit bit;
	const char *name, *good, *bad;
	bool (*holds)(const struct status_node *n);
	struct bytes (*says)(const struct status_node *n); /* replaces `bad` if the text varies */
};

static bool has_place(const struct status_node *n)
{
	return n->foreign.size == 0;
}

static struct bytes say_place(const struct status_node *n)
{
	return n->foreign;
}

static bool serves_reads(const struct status_node *n)
{
	return n->served != 0;
}

/* This check and the next explain why reads are not served. They must not fail while reads are served: otherwise a
 * change of leaders would take every node out of a load balancer. */
static bool knows_leader(const struct status_node *n)
{
	return n->leader != 0 || serves_reads(n);
}

static bool is_caught_up(const struct status_node *n)
{
	return n->caught_up != 0 || serves_reads(n);
}

static bool does_count(const struct status_node *n)
{
	return n->counts != 0;
}

static bool has_space(const struct status_node *n)
{
	return n->full == 0;
}

static bool is_trusted(const struct status_node *n)
{
	return n->quarantined.size == 0;
}

static bool is_agreed_upon(const struct status_node *n)
{
	return n->disputed == 0;
}

/* Causes come before their effects, because the first check that fails is shown as the reason. */
static const struct probe_check checks[] = {
	{ CHECK_PLACE, "place", "this node has its place in the cluster",
	    "this node has no place in the cluster; see /readyz?verbose", has_place, say_place },
	{ CHECK_TRUST, "trust", "its state is trusted",
	    "this node is quarantined: its state is not trusted and waits to be replaced", is_trusted, NULL },
	{ CHECK_AGREEMENT, "agreement", "the state is not in dispute",
	    "the states of the voters differ, and no majority of them has the same: no writes are accepted",
	    is_agreed_upon, NULL },
	{ CHECK_LEADER, "leader", "a leader is known, or was moments ago", "no leader is known", knows_leader,
	    NULL },
	{ CHECK_MEMBER, "member", "this node counts in its cluster",
	    "this node is not a full member: it is joining, catching up, or was removed", does_count, NULL },
	{ CHECK_STATE, "state", "all committed entries are applied, or were moments ago",
	    "this node has not applied all committed entries yet", is_caught_up, NULL },
	{ CHECK_READS, "reads", "a linearizable read is served",
	    "no read could be confirmed for two election timeouts", serves_reads, NULL },
	{ CHECK_ROOM, "room", "there is room on the filesystem",
	    "the filesystem is full: no writes are accepted", has_space, NULL },
};

#define CHECK_COUNT countof(checks)

/* The names of etcd's alarms and checks, and the checks that stand for them here. */
static const struct {
	const char *name;
	unsigned checks;
} etcd_checks[] = {
	{ "NOSPACE", CHECK_ROOM },
	{ "CORRUPT", CHECK_TRUST | CHECK_AGREEMENT },
	{ "data_corruption", CHECK_TRUST | CHECK_AGREEMENT },
	{ "serializable_read", CHECK_ANSWER },
	{ "linearizable_read", CHECKS_OF_READS },
	{ "non_learner", CHECK_MEMBER },
};

/* Adds the checks that a name stands for to *set. Returns false if the name is unknown. */
static bool add_named_checks(struct bytes name, unsigned *set)
{
	for (size_t i = 0; i < CHECK_COUNT; i++)
		if (bytes_equal(name, bytes_text(checks[i].name))) {
			*set |= checks[i].bit;
			return true;
		}
	for (size_t i = 0; i < countof(etcd_checks); i++)
		if (bytes_equal(name, bytes_text(etcd_checks[i].name))) {
			*set |= etcd_checks[i].checks;
			return true;
		}
	return false;
}

/* --- requests --- */

/* As in etcd, `exclude` may name an unknown check: a probe that is refused would restart a healthy node. */
enum err native_parse_probe(const struct request *q, struct bytes rest, struct operation *op)
{
	unsigned *excluded = &op->note.excluded_checks;

	(void)rest;
	for (struct bytes query = q->query, name, value; text_query_next(&query, &name, &value);)
		if (bytes_equal(name, bytes_text("exclude")))
			add_named_checks(value, excluded);
	/* Liveness probes ask this, so a node must pass while it waits for others or catches up. */
	if (op->parameters.serializable)
		*excluded |= CHECKS_OF_READS | CHECK_PLACE | CHECK_MEMBER;
	/* Without a majority, the answer to REQUEST_PROBE takes two election timeouts. */
	op->kind = (~*excluded & CHECKS_OF_READS) != 0 ? REQUEST_PROBE : REQUEST_STATUS;
	return ERR_OK;
}

enum err native_parse_check(const struct request *q, struct bytes rest, struct operation *op)
{
	unsigned wanted = 0;

	if (!add_named_checks(rest, &wanted))
		return operation_refuse(
		    op, ERR_NOT_FOUND, "there is no such check; /readyz?verbose lists them");
	op->note.excluded_checks = ~wanted;
	return native_parse_probe(q, rest, op);
}

/* --- answers --- */

static void finish_text(const struct answer *a, int status, struct response *out)
{
	out->status = status;
	native_headers(a, out);
	response_header(out, "Content-Type", "text/plain; charset=utf-8");
	if (status == 503)
		response_header(out, "Retry-After", "1");
	response_own_body(out);
}

void native_render_livez(const struct answer *a, struct response *out)
{
	if (a->about->etcd_probes && a->note->verbose && (a->note->excluded_checks & CHECK_ANSWER) == 0)
		buf_append_text(&out->own, "[+]serializable_read ok\n");
	buf_append_text(&out->own, a->about->etcd_probes ? "ok\n" : "live\n");
	finish_text(a, 200, out);
}

/* The sentence may have the names of other nodes. */
static void put_report_line(struct buf *to, const char *head, struct bytes sentence)
{
	buf_append_text(to, head);
	escape_text(to, sentence, "");
	buf_append_text(to, "\n");
}

/* Warnings do not make a node unready. */
static void put_warnings(struct buf *out, const struct status_node *n)
{
	struct bytes left = n->warnings, sentence;

	while (status_next_warning(&left, &sentence))
		put_report_line(out, "warn cluster: ", sentence);
}

static struct bytes describe_failure(const struct probe_check *c, const struct status_node *n)
{
	return c->says != NULL ? c->says(n) : bytes_text(c->bad);
}

/* Strangers may see this, and a text that varies names nodes and addresses. */
static struct bytes describe_to_stranger(const struct probe_check *c, const struct status_node *n)
{
	return n->access != 0 ? bytes_text(c->bad) : describe_failure(c, n);
}

static bool is_check_wanted(const struct probe_check *c, const struct answer *a)
{
	return (a->note->excluded_checks & c->bit) == 0;
}

/* Returns NULL if every wanted check holds. */
static const struct probe_check *first_failure(const struct answer *a)
{
	for (size_t i = 0; i < CHECK_COUNT; i++)
		if (is_check_wanted(&checks[i], a) && !checks[i].holds(&a->status))
			return &checks[i];
	return NULL;
}

static void put_checks(const struct answer *a, struct buf *to)
{
	const struct status_node *n = &a->status;
	const struct about *about = a->about;

	for (size_t i = 0; i < CHECK_COUNT; i++) {
		const struct probe_check *c = &checks[i];
		bool holds = c->holds(n);
		struct bytes text = holds ? bytes_text(c->good) : describe_failure(c, n);

		if (!is_check_wanted(c, a))
			continue;
		buf_printf(to, "%s %s", holds ? "ok  " : "FAIL", c->name);
		put_report_line(to, ": ", text);
	}
	put_warnings(to, n);
	if (n->alarm != 0)
		buf_append_text(to, "warn quota: the alarm NOSPACE is on, so no write may add bytes\n");
	if (about->audit_stuck)
		buf_append_text(
		    to, "warn audit: the audit log cannot be written; see the log of this node\n");
	if (about->exposure != NULL)
		buf_printf(to, "warn security: %s\n", about->exposure);
}

void native_render_readyz(const struct answer *a, struct response *out)
{
	const struct probe_check *failed = first_failure(a);
	struct bytes why = failed != NULL ? describe_to_stranger(failed, &a->status) : bytes_text("");

	if (a->about->etcd_probes) {
		finish_text(a, probe_etcd_readyz(a, &out->own), out);
		return;
	}
	if (a->note->verbose)
		put_checks(a, &out->own);
	else if (failed != NULL)
		put_report_line(&out->own, "not ready: ", why);
	if (failed == NULL)
		buf_append_text(&out->own, "ready\n");
	finish_text(a, failed == NULL ? 200 : 503, out);
}

/* Prints etcd's format, in which "true" is a string. */
static void put_health(bool healthy, struct bytes reason, struct buf *to)
{
	buf_printf(to, "{\"health\":\"%s\"", healthy ? "true" : "false");
	if (!healthy) {
		buf_append_text(to, ",\"reason\":");
		if (!text_put_json(to, reason))
			buf_append_text(to, "\"\"");
	}
	buf_append_text(to, "}");
}

/* As in etcd, the alarm does not count for /readyz. It is on at all nodes, and only a delete that reaches one can end it. */
void native_render_health(const struct answer *a, struct response *out)
{
	const struct probe_check *failed = first_failure(a);
	const bool is_alarmed = a->status.alarm != 0 && (a->note->excluded_checks & CHECK_ROOM) == 0;
	const bool healthy = failed == NULL && !is_alarmed;

	if (a->about->etcd_probes) {
		native_finish_json(a, probe_etcd_health(a, &out->own), out);
		return;
	}
	put_health(healthy,
	    failed != NULL ? describe_to_stranger(failed, &a->status) : bytes_text("ALARM NOSPACE"),
	    &out->own);
	if (!healthy)
		response_header(out, "Retry-After", "1");
	native_finish_json(a, healthy ? 200 : 503, out);
}

/* An error of the node, such as a timeout, means that it is not healthy. An error in the request does not. */
void native_health_error(const struct answer *a, struct response *out)
{
	struct bytes reason = bytes_text(err_text(a->error));

	if (err_http(a->error) < 500) {
		native_error(a, out);
		return;
	}
	if (a->text.size > 0)
		reason = a->text;
	else if (a->error == ERR_TIMEOUT)
		reason = bytes_text("this node did not report its status in time");
	put_health(false, reason, &out->own);
	response_header(out, "Retry-After", "1");
	native_finish_json(a, 503, out);
}

void native_render_leader(const struct answer *a, struct response *out)
{
	const struct status_node *n = &a->status;
	bool leads = n->role == ROLE_LEADER && n->confirmed != 0;

	buf_append_text(&out->own, n->accepts != 0 ? "leader\n"
				   : leads ? "this leader accepts no writes now: it is transferring its "
					     "leadership, or is out of disk space; see /readyz?verbose\n"
					   : "not the leader\n");
	finish_text(a, n->accepts != 0 ? 200 : 503, out);
}
