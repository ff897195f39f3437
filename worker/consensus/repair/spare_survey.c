#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "common/conf/etcd_mode.h"
#include "common/net/addr.h"
#include "common/net/web_client.h"
#include "common/report/etcd_words.h"
#include "common/wire.h"
#include "worker/consensus/http_client.h"
#include "worker/consensus/repair/spare_survey.h"
#include "worker/raft/config.h"

#define ADDRESSES_MAX 64

struct surveyed {
	char *address;
	bool was_asked; /* in the last round */
	json_t *said; /* its answer in the last round; NULL: none */
	char *problem;
	bool is_hearsay; /* only a caller has named it */
};

struct survey {
	const struct spare_check *q;
	struct http_client_keys keys;
	struct surveyed list[ADDRESSES_MAX];
	size_t count;
	size_t denials; /* in the last round */
};

/* --- the addresses --- */

static void add_survey_address(struct survey *o, struct bytes address, bool is_hearsay)
{
	struct surveyed *x = o->list;
	bytes_skip(&address, bytes_text("http://"));
	if (address.size == 0 || o->count == ADDRESSES_MAX ||
	    endpoint_same(address, bytes_text(o->q->conf->http_advertise)))
		return;
	while (x < o->list + o->count && !bytes_equal(address, bytes_text(x->address)))
		x++;
	if (x == o->list + o->count)
		o->list[o->count++] =
		    (struct surveyed){ .address = bytes_dup_text(address), .is_hearsay = true };
	x->is_hearsay &= is_hearsay;
}

static void add_address(struct survey *o, struct bytes address)
{
	add_survey_address(o, address, false);
}

void spare_survey_add_caller(void *arg, struct bytes http)
{
	add_survey_address(arg, http, true);
}

static void add_known(struct survey *o)
{
	struct raft_members all = raft_members_of(blob_bytes(o->q->members));
	struct bytes more = bytes_text(o->q->conf->cluster_join), address;
	struct raft_member m;

	while (raft_members_next(&all, &m))
		if ((m.roles & RAFT_GONE) == 0 && !bytes_equal(m.id, bytes_text(o->q->conf->node_id)))
			add_address(o, m.http);
	while (addr_next(&more, &address))
		add_address(o, address);
	for (more = bytes_text(o->q->others); addr_next(&more, &address);)
		add_address(o, address);
}

static const char *text_in(const json_t *object, const char *name)
{
	const char *text = json_string_value(json_object_get(object, name));

	return text == NULL ? "" : text;
}

static bool is_text(const json_t *object, const char *name, const char *wanted)
{
	return strcmp(text_in(object, name), wanted) == 0;
}

static bool is_hex(const json_t *object, const char *name, uint64_t wanted)
{
	char hex[17];

	snprintf(hex, sizeof(hex), "%016" PRIx64, wanted);
	return is_text(object, name, hex);
}

/* --- a round of questions --- */

static void ask_one(struct survey *o, size_t i, struct http_client_answer *asked)
{
	struct surveyed *x = &o->list[i];
	size_t n;
	json_t *m;

	x->was_asked = true;
	http_client_request(asked, &o->keys, x->address, "/v1/status?timeout=1s", NULL);
	x->said = asked->status != 200
		      ? NULL
		      : json_loadb((const char *)asked->body.data, asked->body.size, 0, NULL);
	o->denials += asked->denial != NULL;
	free(x->problem);
	x->problem =
	    x->said != NULL         ? NULL
	    : asked->denial != NULL ? xstrdup(etcd_words_of(asked->denial).text)
	    : asked->problem != NULL
		? xstrdup(asked->problem)
		: xasprintf("it responded with status %ld, but not as a Holdfast node", asked->status);
	json_array_foreach(json_object_get(x->said, "members"), n, m)
	    add_address(o, bytes_text(text_in(m, "http")));
}

static bool is_of_cluster(const struct survey *o, const json_t *said)
{
	return said != NULL && (o->q->cluster == 0 || is_hex(said, "cluster", o->q->cluster));
}

static const json_t *find_answer_with_members(const struct survey *o)
{
	for (size_t i = 0; i < o->count; i++)
		if (is_of_cluster(o, o->list[i].said) && *text_in(o->list[i].said, "cluster") != '\0')
			return o->list[i].said;
	return NULL;
}

static void ask_all(struct survey *o)
{
	struct http_client_answer asked = { 0 };

	o->denials = 0;
	for (size_t i = 0; i < o->count; i++) {
		json_decref(o->list[i].said);
		o->list[i].said = NULL;
		o->list[i].was_asked = false;
	}
	/* The list grows during the loop, because each answer may name further members. */
	for (size_t i = 0; i < o->count; i++)
		if (!o->list[i].is_hearsay || find_answer_with_members(o) == NULL)
			ask_one(o, i, &asked);
	buf_free(&asked.body);
}

/* --- the facts --- */

static enum judge_role role_in_status(const json_t *said)
{
	if (is_text(said, "role", "leader") && json_is_true(json_object_get(said, "confirmed")))
		return JUDGE_LEADS;
	return json_is_object(json_object_get(said, "leader")) ? JUDGE_FOLLOWS : JUDGE_HAS_NO_LEADER;
}

/* Has this member itself answered that it belongs to the leader's cluster, knows a leader, and is not quarantined?
 * What other members say about it may be outdated. */
static bool is_reliable(const struct survey *o, const json_t *leader, const char *incarnation)
{
	for (size_t i = 0; i < o->count; i++) {
		const json_t *said = o->list[i].said;

		if (said != NULL && is_text(said, "incarnation", incarnation) &&
		    is_text(said, "cluster", text_in(leader, "cluster")) &&
		    json_is_object(json_object_get(said, "leader")) &&
		    json_is_null(json_object_get(said, "quarantined")))
			return true;
	}
	return false;
}

/* By incarnation, because an id is listed twice while its node rejoins. */
static const json_t *find_listed(const json_t *said, uint64_t incarnation)
{
	const json_t *m;
	size_t n;

	json_array_foreach(
	    json_object_get(said, "members"), n, m) if (is_hex(m, "incarnation", incarnation)) return m;
	return NULL;
}

/* `m` has this node's id. If both are listed, the learner is the later one. */
static bool is_successor(const struct survey *o, const json_t *leader, const json_t *m)
{
	const json_t *own = find_listed(leader, o->q->incarnation);

	return o->q->incarnation != 0 && m != own && (own == NULL || is_text(m, "role", "learner"));
}

/* A status does not tell the terms of a log's entries, so only the committed ones are known to be this node's.
 * While the voters change, it lists the old and the new ones alike. */
static struct repair_facts read_repair_facts(const struct survey *o, const json_t *said, bool *has_successor)
{
	const json_t *judge = find_listed(said, strtoull(text_in(said, "incarnation"), NULL, 16)), *m;
	struct repair_facts f = {
		.keeps_log = o->q->keeps_log,
		.role = role_in_status(said),
		.is_trusted_voter = is_text(judge, "role", "voter") && !is_text(said, "role", "unformed") &&
				    json_is_null(json_object_get(said, "quarantined")),
		.reaches_log =
		    (uint64_t)json_integer_value(json_object_get(said, "commit")) >= o->q->log_base.index,
	};
	size_t n;

	*has_successor = false;
	json_array_foreach(json_object_get(said, "members"), n, m)
	{
		const bool me = is_text(m, "id", o->q->conf->node_id), votes = is_text(m, "role", "voter");

		*has_successor |= me && is_successor(o, said, m);
		f.is_member |= me;
		f.runs_twice |= me && json_is_true(json_object_get(m, "connected"));
		f.voters += votes;
		f.sound_voters += votes && !me && is_reliable(o, said, text_in(m, "incarnation"));
	}
	f.is_member &= !*has_successor;
	return f;
}

/* --- the outcome --- */

static void explain_answers(const struct survey *o, const char *summary, struct buf *why)
{
	if (o->count == 0)
		summary = o->q->seems_alone && o->q->conf->etcd_peer_urls[0] == '\0'
			      ? SPARE_SEEMS_ALONE
			      : "it knows of no other node to ask";
	buf_append_text(why, summary);
	for (size_t i = 0; i < o->count; i++)
		if (o->list[i].was_asked)
			buf_printf(why, "%s %s: %s", i == 0 ? ";" : ",", o->list[i].address,
			    o->list[i].problem != NULL ? o->list[i].problem
						       : text_in(o->list[i].said, "role"));
}

/* Under the program etcd a node joins through the peer port, whoever has given the verdict. */
static void list_members(const struct survey *o, const json_t *said, struct spare_answer *out)
{
	const json_t *members = json_object_get(said, "members"), *m;
	const bool by_peers =
	    etcd_mode_has(o->q->conf, ETCD_MODE_REPAIR_BY_PEER_PORT) && o->q->conf->etcd_peer_urls[0] != '\0';
	struct buf *list = by_peers ? &out->peers : &out->http;
	struct survey found = { .q = o->q };
	size_t n;

	json_array_foreach(members, n, m)
	{
		const char *address = text_in(m, by_peers ? "peer" : "http");

		if (!is_text(m, "id", o->q->conf->node_id))
			add_address(&found, bytes_text(address));
	}
	for (size_t i = 0; i < found.count; i++) {
		buf_printf(list, "%s%s", i > 0 ? ", " : "", found.list[i].address);
		free(found.list[i].address);
	}
}

static enum repair_verdict judge_for_member(
    const struct survey *o, const json_t *said, struct spare_answer *out)
{
	bool has_successor;
	const struct repair_facts facts = read_repair_facts(o, said, &has_successor);
	const enum repair_verdict verdict = repair_verdict_of(&facts, &out->why);

	if (verdict == REPAIR_GRANTED)
		list_members(o, said, out);
	else if (verdict == REPAIR_NO_MEMBER && has_successor)
		buf_append_text(&out->why, SPARE_HAS_SUCCESSOR);
	else if (verdict == REPAIR_NO_MEMBER)
		buf_printf(&out->why, "it is no longer a member of cluster %s", text_in(said, "cluster"));
	return verdict;
}

static const json_t *find_answer_of_leader(const struct survey *o)
{
	for (const struct surveyed *x = o->list; x < o->list + o->count; x++)
		if (is_of_cluster(o, x->said) && role_in_status(x->said) == JUDGE_LEADS)
			return x->said;
	return NULL;
}

enum repair_verdict spare_survey_ask_leader(struct survey *o, struct spare_answer *out)
{
	const json_t *leader;

	ask_all(o);
	if ((leader = find_answer_of_leader(o)) == NULL)
		return REPAIR_NO_VERDICT;
	buf_clear(&out->why);
	return judge_for_member(o, leader, out);
}

enum repair_verdict spare_survey_judge(struct survey *o, struct spare_answer *out)
{
	const json_t *leader;

	ask_all(o);
	if ((leader = find_answer_of_leader(o)) != NULL)
		return judge_for_member(o, leader, out);
	for (const struct surveyed *x = o->list; x < o->list + o->count; x++) {
		const enum repair_verdict verdict =
		    is_of_cluster(o, x->said) ? judge_for_member(o, x->said, out) : REPAIR_NO_VERDICT;

		if (verdict == REPAIR_GRANTED)
			return verdict;
		if (verdict != REPAIR_NO_VERDICT)
			buf_printf(&out->why, " (%s); ", x->address);
	}
	explain_answers(o, "no leader responded", &out->why);
	return REPAIR_NO_VERDICT;
}

bool spare_survey_find_members(struct survey *o, struct spare_answer *out)
{
	ask_all(o);
	list_members(o, find_answer_with_members(o), out);
	if (out->http.size > 0)
		return true;
	explain_answers(o, "it would be unable to rejoin, because no member responded over HTTP", &out->why);
	return false;
}

bool spare_survey_is_futile(const struct survey *o)
{
	return o->denials == o->count;
}

struct survey *spare_survey_new(const struct spare_check *q)
{
	struct survey *o = xcalloc(1, sizeof(*o));

	web_client_init();
	o->q = q;
	o->keys = http_client_keys_of(q->conf);
	add_known(o);
	return o;
}

void spare_survey_free(struct survey *o)
{
	for (size_t i = 0; i < o->count; i++) {
		free(o->list[i].address);
		free(o->list[i].problem);
		json_decref(o->list[i].said);
	}
	http_client_keys_free(&o->keys);
	free(o);
}
