#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/conf/etcd_mode.h"
#include "common/net/addr.h"
#include "common/report/etcd_words.h"
#include "common/wire.h"
#include "worker/consensus/http_client.h"
#include "worker/consensus/repair/spare_call.h"
#include "worker/consensus/repair/spare_check.h"
#include "worker/raft/config.h"

#define ADDRESSES_MAX 64
#define PAUSE_MS 500
#define ALONE_MS 3000

struct surveyed {
	char *address;
	char *by_peer; /* the same port at the host of the member's peer address; NULL: none */
	const char *asked; /* the one of these two that the last round has used */
	json_t *said; /* its answer in the last round; NULL: none */
	char *problem;
};

struct survey {
	bool out; /* this node is no longer a member, so asking again is useless */
	const struct spare_check *q;
	struct http_client_keys keys;
	struct surveyed list[ADDRESSES_MAX];
	size_t count;
	size_t denials; /* in the last round */
};

/* --- the addresses --- */

/* `peer` is the peer address of the same node, or empty. */
static void add_address(struct survey *o, struct bytes address, struct bytes peer)
{
	struct surveyed *x = o->list;
	struct bytes scheme = bytes_text("http://");

	if (bytes_begins(address, scheme))
		address = bytes_of(address.data + scheme.size, address.size - scheme.size);
	if (address.size == 0 || o->count == ADDRESSES_MAX ||
	    endpoint_same(address, bytes_text(o->q->conf->http_advertise)))
		return;
	while (x < o->list + o->count && !bytes_equal(address, bytes_text(x->address)))
		x++;
	if (x == o->list + o->count)
		o->list[o->count++] = (struct surveyed){ .address = bytes_dup_text(address) };
	if (x->by_peer == NULL)
		x->by_peer = endpoint_at_peer_host(address, peer);
}

static void add_known(struct survey *o)
{
	struct raft_members all = raft_members_of(blob_bytes(o->q->members));
	struct bytes more = bytes_text(o->q->conf->cluster_join), address;
	struct raft_member m;

	while (raft_members_next(&all, &m))
		if ((m.roles & RAFT_GONE) == 0 && !bytes_equal(m.id, bytes_text(o->q->conf->node_id)))
			add_address(o, m.http, m.peer);
	while (addr_next(&more, &address))
		add_address(o, address, (struct bytes){ 0 });
	for (more = bytes_text(o->q->others); addr_next(&more, &address);)
		add_address(o, address, (struct bytes){ 0 });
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

/* A member of version 0.11 may advertise an address that its certificate does not cover. */
static void request_status(const struct survey *o, struct surveyed *x, struct http_client_answer *asked)
{
	const char *path = "/v1/status?timeout=1s";

	x->asked = x->address;
	http_client_request(asked, &o->keys, x->asked, path, NULL);
	if (!asked->has_other_name || x->by_peer == NULL)
		return;
	x->asked = x->by_peer;
	http_client_request(asked, &o->keys, x->asked, path, NULL);
}

static void ask_one(struct survey *o, size_t i, struct http_client_answer *asked)
{
	struct surveyed *x = &o->list[i];
	size_t n;
	json_t *m;

	request_status(o, x, asked);
	json_decref(x->said);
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
		: xasprintf("it answered with status %ld, but not as a Holdfast node", asked->status);
	json_array_foreach(json_object_get(x->said, "members"), n, m)
	    add_address(o, bytes_text(text_in(m, "http")), bytes_text(text_in(m, "peer")));
}

static void ask_all(struct survey *o)
{
	struct http_client_answer asked = { 0 };

	o->denials = 0;
	/* The list grows during the loop, because each answer may name further members. */
	for (size_t i = 0; i < o->count; i++)
		ask_one(o, i, &asked);
	buf_free(&asked.body);
}

/* --- the decision --- */

static bool is_of_cluster(const struct survey *o, const json_t *said)
{
	return said != NULL && (o->q->cluster == 0 || is_hex(said, "cluster", o->q->cluster));
}

static const json_t *find_confirmed_leader(const struct survey *o)
{
	for (size_t i = 0; i < o->count; i++)
		if (is_of_cluster(o, o->list[i].said) && is_text(o->list[i].said, "role", "leader") &&
		    json_is_true(json_object_get(o->list[i].said, "confirmed")))
			return o->list[i].said;
	return NULL;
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

/* Returns NULL if enough voters are available without this node, else why not. */
static char *count_voters(struct survey *o, const json_t *leader)
{
	const json_t *members = json_object_get(leader, "members"), *m;
	size_t n, voters = 0, there = 0;
	bool member = false;

	json_array_foreach(members, n, m)
	{
		bool me = is_text(m, "id", o->q->conf->node_id);

		o->out = me && is_successor(o, leader, m);
		if (o->out)
			return xstrdup("another incarnation of it is a member in its place");
		member |= me;
		voters += is_text(m, "role", "voter");
		there +=
		    is_text(m, "role", "voter") && !me && is_reliable(o, leader, text_in(m, "incarnation"));
	}
	o->out = !member;
	if (o->out)
		return xasprintf("it is no member of the cluster %s any more", text_in(leader, "cluster"));
	/* `voters` includes this node. So the others are a majority alone, and together hold every committed entry. */
	if (there < voters / 2 + 1)
		return xasprintf("of %zu voters, %zu are available without it, and %zu are needed", voters,
		    there, voters / 2 + 1);
	return NULL;
}

/* A node that keeps its log forgets no vote and no entry. It needs only one voter with a trusted state, and may be needed to elect it. */
static bool can_get_state(const struct survey *o)
{
	for (size_t i = 0; o->q->keeps_log && i < o->count; i++) {
		const json_t *said = o->list[i].said;

		if (is_of_cluster(o, said) && json_is_null(json_object_get(said, "quarantined")) &&
		    is_text(find_listed(said, strtoull(text_in(said, "incarnation"), NULL, 16)), "role",
			"voter") &&
		    is_text(find_listed(said, o->q->incarnation), "id", o->q->conf->node_id))
			return true;
	}
	return false;
}

/* Returns NULL if the others can do without this node, else the reason why not, which the caller frees. */
static char *judge_answers(struct survey *o)
{
	const json_t *leader = find_confirmed_leader(o);
	struct buf b = { 0 };
	char *text;

	if (leader != NULL)
		return count_voters(o, leader);
	if (can_get_state(o))
		return NULL;
	if (o->count == 0)
		return xstrdup(o->q->seems_alone && o->q->conf->etcd_peer_urls[0] == '\0'
				   ? SPARE_SEEMS_ALONE
				   : "it knows no other node to ask");
	buf_append_text(&b, "no leader has answered");
	for (size_t i = 0; i < o->count; i++)
		buf_printf(&b, "%s %s: %s", i == 0 ? ";" : ",", o->list[i].asked,
		    o->list[i].problem != NULL ? o->list[i].problem : text_in(o->list[i].said, "role"));
	text = xstrdup(buf_text(&b));
	buf_free(&b);
	return text;
}

static const char *working_address(const struct survey *o, const char *address)
{
	for (size_t i = 0; i < o->count; i++)
		if (o->list[i].said != NULL && strcmp(o->list[i].address, address) == 0)
			return o->list[i].asked;
	return address;
}

/* Under the program etcd a node joins through the peer port, whoever has given the verdict. Every version can add it there. */
static void list_members(const struct survey *o, struct spare_answer *out)
{
	const json_t *members = json_object_get(find_confirmed_leader(o), "members"), *m;
	const bool by_peers =
	    etcd_mode_has(o->q->conf, ETCD_MODE_REPAIR_BY_PEER_PORT) && o->q->conf->etcd_peer_urls[0] != '\0';
	struct buf *list = by_peers ? &out->peers : &out->http;
	struct survey found = { .q = o->q };
	size_t n;

	json_array_foreach(members, n, m)
	{
		const char *address = by_peers ? text_in(m, "peer") : working_address(o, text_in(m, "http"));

		if (!is_text(m, "id", o->q->conf->node_id))
			add_address(&found, bytes_text(address), (struct bytes){ 0 });
	}
	for (size_t i = 0; i < found.count; i++) {
		buf_printf(list, "%s%s", i > 0 ? ", " : "", found.list[i].address);
		free(found.list[i].address);
	}
}

static void free_others(struct survey *o)
{
	for (size_t i = 0; i < o->count; i++) {
		free(o->list[i].address);
		free(o->list[i].by_peer);
		free(o->list[i].problem);
		json_decref(o->list[i].said);
	}
	http_client_keys_free(&o->keys);
	free(o);
}

/* --- rounds --- */

static bool survey_client_ports(struct survey *o, struct spare_answer *out)
{
	char *why;

	ask_all(o);
	if ((why = judge_answers(o)) == NULL) {
		list_members(o, out);
		return true;
	}
	buf_append_text(&out->why, why);
	free(why);
	return false;
}

static void on_member_call(void *arg, struct bytes http, struct bytes peer)
{
	add_address(arg, http, peer);
}

static bool has_member_answered(const struct survey *o)
{
	for (size_t i = 0; i < o->count; i++)
		if (is_of_cluster(o, o->list[i].said))
			return true;
	return false;
}

static bool ask_over_http(struct survey *o, struct instant until, struct spare_answer *out)
{
	const struct timespec pause = { .tv_nsec = PAUSE_MS * 1000000L };

	if (o->count == 0)
		spare_call_listen(o->q, on_member_call, o);
	while (!survey_client_ports(o, out)) {
		/* Waiting does not help if there is nobody to ask, or if all deny access. */
		if (o->out || o->denials == o->count || instant_passed(until, clock_now()))
			return false;
		buf_clear(&out->why);
		/* One answer names all members. Without any, they may have changed their addresses while this node was down. */
		if (has_member_answered(o))
			nanosleep(&pause, NULL);
		else
			spare_call_listen(o->q, on_member_call, o);
	}
	return true;
}

/* Returns whether the check has passed. */
static bool follow_call(
    struct survey *o, enum spare_outcome outcome, struct bytes text, struct spare_answer *out)
{
	switch (outcome) {
	case SPARE_GRANTED:
		buf_append(&out->peers, text);
		return true;
	case SPARE_REPLACED:
		o->out = true;
		buf_append_text(&out->why,
		    "another incarnation of it is a member in its place; to take that place, "
		    "empty the data directory, and start with --initial-cluster-state=existing");
		break;
	case SPARE_NEEDED:
		buf_append(&out->why, text);
		break;
	case SPARE_NO_LEADER:
		buf_append_text(&out->why, "members have called at its peer URL, but no leader");
		break;
	case SPARE_OLD_CALL:
		buf_append_text(
		    &out->why, "a member of an earlier version can only be asked at its client URL, and ");
		return survey_client_ports(o, out);
	case SPARE_NO_CALL:
		buf_append_text(&out->why,
		    "no member has called at its peer URL (the others are down, or it is the only member, "
		    "or it was removed), and ");
		return survey_client_ports(o, out);
	}
	return false;
}

static bool wait_at_peer_port(struct survey *o, struct instant until, struct spare_answer *out)
{
	struct instant end = o->q->seems_alone ? instant_add(clock_now(), span_ms(ALONE_MS)) : until;
	struct buf text = { 0 };
	bool passes = false, was_called = false;

	do {
		enum spare_outcome outcome = spare_call_await(o->q, until, &text);

		/* A silent round says less than the last call. */
		if (outcome == SPARE_NO_CALL && was_called)
			continue;
		if (outcome != SPARE_NO_CALL) {
			was_called = true;
			end = until;
		}
		buf_clear(&out->why);
		passes = follow_call(o, outcome, buf_bytes(&text), out);
	} while (!passes && !o->out && !instant_passed(end, clock_now()));
	buf_free(&text);
	return passes;
}

bool spare_check_passes(const struct spare_check *q, struct span timeout, struct spare_answer *out)
{
	struct instant until = instant_add(clock_now(), timeout);
	struct survey *o = xcalloc(1, sizeof(*o));
	bool passes;

	*out = (struct spare_answer){ 0 };
	http_client_init();
	o->q = q;
	o->keys = http_client_keys_of(q->conf);
	add_known(o);
	passes = q->conf->etcd_peer_urls[0] != '\0' ? wait_at_peer_port(o, until, out)
						    : ask_over_http(o, until, out);
	free_others(o);
	return passes;
}
