#include "worker/consensus/joining/join_lane.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "common/net/addr.h"
#include "common/net/web_client.h"
#include "common/os/lane_thread.h"
#include "common/random.h"
#include "common/report/etcd_words.h"
#include "common/report/log.h"
#include "worker/consensus/http_client.h"
#include "worker/raft/raft.h"

struct join_lane {
	const struct worker *worker;
	struct replica *replica;
	struct join_client client;
	char *body; /* of POST /v1/members */
	struct lane *lane; /* NULL: it was stopped */
	/* The request in progress, and its answer. They belong to the lane while `address` is not NULL. */
	struct job job;
	const char *address;
	enum join_request request;
	struct http_client_keys keys;
	struct http_client_answer asked;
};

static void submit_join_request(void *arg, const char *address, enum join_request request)
{
	struct join_lane *j = arg;

	if (j->lane == NULL)
		return;
	j->address = address;
	j->request = request;
	j->keys = http_client_keys_of(j->worker->conf);
	lane_submit(j->lane, &j->job);
}

/* Runs on the lane. */
static void send_join_request(void *arg, struct jobs *jobs)
{
	struct join_lane *j = arg;

	(void)jobs;
	if (j->request == JOIN_GET_STATUS)
		http_client_request(&j->asked, &j->keys, j->address, "/v1/status", NULL);
	else
		http_client_request(&j->asked, &j->keys, j->address, "/v1/members", j->body);
}

/* --- answers --- */

static const char *string_in(const json_t *object, const char *name)
{
	return json_string_value(json_object_get(object, name));
}

static uint64_t hex_in(const json_t *object, const char *name)
{
	return string_in(object, name) == NULL ? 0 : strtoull(string_in(object, name), NULL, 16);
}

static enum join_outcome classify_join_answer(const struct http_client_answer *a, const char *code)
{
	if (a->status == 0)
		return a->failed_in_tls ? JOIN_TLS_FAILED : JOIN_NO_ANSWER;
	if (a->denial != NULL)
		return JOIN_DENIED;
	if (code == NULL)
		return a->status == 200 ? JOIN_OK : a->status == 429 ? JOIN_ERROR : JOIN_NOT_HOLDFAST;
	if (strcmp(code, "no_leader") == 0)
		return JOIN_NO_LEADER;
	return strcmp(code, "id_in_use") == 0 ? JOIN_ID_IN_USE : JOIN_ERROR;
}

/* The caller frees the text. */
static char *explain_join_answer(const struct join_lane *j, const char *sentence)
{
	const struct http_client_answer *a = &j->asked;
	const char *why = a->problem != NULL ? a->problem : a->denial != NULL ? a->denial : sentence;

	if (why == NULL)
		return xasprintf("it responded with status %ld, but not as a Holdfast node", a->status);
	/* This node closes the leader's connection if it refuses its certificate, and the leader does not learn why. */
	if (j->request == JOIN_POST_MEMBER && j->worker->conf->peer_tls_certificate.path[0] != '\0' &&
	    strstr(why, "closed by the other side") != NULL)
		return xstrdup(etcd_words_printf(
		    "%s; does this node's [peer] tls_names cover the leader's certificate?", why)
			.text);
	return xstrdup(why == a->denial ? etcd_words_of(why).text : why);
}

/* Borrows from the document. */
static void read_join_document(const json_t *document, struct join_answer *a)
{
	const json_t *members = json_object_get(document, "members");

	a->cluster = hex_in(document, "cluster");
	a->parent = hex_in(document, "restored_from");
	if (string_in(document, "peer") != NULL)
		a->peer = bytes_text(string_in(document, "peer"));
	for (size_t i = 0; i < json_array_size(members) && a->count < RAFT_MEMBERS_MAX; i++) {
		const json_t *member = json_array_get(members, i);

		if (string_in(member, "peer") == NULL)
			continue;
		a->incarnations[a->count] = hex_in(member, "incarnation");
		a->peers[a->count++] = bytes_text(string_in(member, "peer"));
	}
}

static void on_join_done(void *arg, struct job *job)
{
	struct join_lane *j = arg;
	json_t *document = json_loadb((const char *)j->asked.body.data, j->asked.body.size, 0, NULL);
	char *why = explain_join_answer(j, string_in(document, "error"));
	struct join_answer a = { classify_join_answer(&j->asked, string_in(document, "code")), .why = why };

	(void)job;
	j->address = NULL;
	http_client_keys_free(&j->keys);
	if (a.outcome == JOIN_OK)
		read_join_document(document, &a);
	/* A node that is stopping must not begin to found or to visit a cluster. */
	if (j->lane != NULL)
		replica_on_join_answer(j->replica, &a, loop_now(j->worker->loop));
	free(why);
	json_decref(document);
}

/* --- the start and the end --- */

/* The caller frees it. The leader takes the HTTP address from the hello. One in the body may be outdated when the leader gets to it,
 * and would then be kept as an operator's. */
static char *make_join_body(const struct conf *c)
{
	json_t *document = json_pack("{s:s, s:s}", "id", c->node_id, "peer", c->peer_advertise);
	char *text;

	if (document != NULL && c->cluster_replace)
		json_object_set_new(document, "replace", json_true());
	text = document == NULL ? NULL : json_dumps(document, JSON_COMPACT);
	json_decref(document);
	if (text == NULL)
		fatalx(EX_CONFIG, "[node] id of a node that joins must be UTF-8");
	return text;
}

static bool is_own_http(const struct conf *c, const char *own, struct bytes address)
{
	struct bytes list = bytes_text(c->http_listen), listener;

	while (addr_next(&list, &listener))
		if (endpoint_same(address, listener))
			return true;
	return endpoint_same(address, bytes_text(own));
}

static struct join_list list_other_addresses(const struct conf *c, const char *own, const char *text)
{
	struct bytes left = bytes_text(text), address;
	struct join_list list = { 0 };

	while (addr_next(&left, &address)) {
		if (is_own_http(c, own, address))
			continue;
		list.addresses =
		    (char **)xreallocarray((void *)list.addresses, list.count + 1, sizeof(*list.addresses));
		list.addresses[list.count++] = bytes_dup_text(address);
	}
	return list;
}

static void say_members(const struct replica *r, uint64_t cluster)
{
	const struct raft_config *config = raft_config(replica_raft(r));
	struct raft_member m;
	struct buf names = { 0 };

	for (size_t i = 0; i < config->count; i++)
		if (raft_config_find(config, config->members[i], &m))
			buf_printf(&names, "%s%.*s", names.size > 0 ? ", " : "", (int)m.id.size, m.id.data);
	log_info(
	    "this node belongs to the cluster %016" PRIx64 " with members %s", cluster, buf_text(&names));
	buf_free(&names);
}

/* The last of the log lines in which a node introduces itself at its start. */
static void say_cluster(const struct conf *conf, const struct replica *r, bool repairs)
{
	const struct replica_view v = replica_view(r);

	if (v.cluster != 0)
		say_members(r, v.cluster);
	else if (repairs)
		log_info("this node belongs to no cluster yet, and will rejoin its old one to repair itself");
	else if (conf->etcd_take_over[0] != '\0')
		log_info("this node belongs to no cluster yet, and will migrate the etcd cluster in place");
	else if (conf->etcd_peer_urls[0] != '\0')
		log_info("this node belongs to no cluster yet; its initial cluster is %s",
		    conf->etcd_initial_cluster);
	else if (conf->cluster_join[0] != '\0')
		log_info(
		    "this node belongs to no cluster yet, and will join the one at %s", conf->cluster_join);
	else if (conf->cluster_members[0] != '\0')
		log_info("this node belongs to no cluster yet, and will form one with all of %s",
		    conf->cluster_members);
	else
		log_info("this node belongs to no cluster yet, and will form a single-node cluster%s",
		    conf->access_first_admin[0] == '\0' ? " at its first write" : "");
}

struct join_lane *join_lane_start(const struct worker *w, struct replica *r, const char *repair_join)
{
	const struct conf *c = w->conf;
	const struct replica_view v = replica_view(r);
	const bool repairs = repair_join != NULL && repair_join[0] != '\0' && v.cluster == 0;
	/* A name that the node has chosen by its certificate may stand for the others too. */
	const char *given = c->listener_url != NULL ? c->listener_url : c->http_advertise;
	struct join_lane *j;

	if (!v.removed)
		say_cluster(c, r, repair_join != NULL);
	/* With a list of several members, it only allows what that list alone would do. */
	if (c->cluster_bootstrap && v.cluster != 0 && strchr(c->cluster_members, ',') == NULL)
		log_warnx("bootstrap is ignored: this node belongs to the cluster %016" PRIx64 " already",
		    v.cluster);
	if (v.removed || (c->cluster_join[0] == '\0' && !repairs))
		return NULL;
	j = xcalloc(1, sizeof(*j));
	*j = (struct join_lane){ .worker = w, .replica = r, .body = make_join_body(c) };
	j->client = (struct join_client){ .join = list_other_addresses(c, given, c->cluster_join),
		.bootstrap = c->cluster_bootstrap,
		.repairs = repairs,
		.repair = list_other_addresses(c, c->http_advertise, repairs ? repair_join : ""),
		.seed = random_secret(),
		.ask = submit_join_request,
		.arg = j };
	if (!replica_join(r, &j->client, loop_now(w->loop)))
		fatalx(EX_CONFIG, "[cluster] join lists only this node; list members of the cluster, or "
				  "start its first node once with --bootstrap");
	web_client_init();
	j->lane = lane_thread_new(w->loop, "join", (struct lane_work){ send_join_request, on_join_done, j });
	lane_thread_waits_outside(j->lane);
	if (v.cluster == 0)
		log_info("looking for a cluster at %s", repairs ? repair_join : c->cluster_join);
	else
		log_info("this node already belongs to the cluster %016" PRIx64
			 ", and only checks that the addresses in [cluster] join belong to it, too",
		    v.cluster);
	return j;
}

void join_lane_stop(struct join_lane *j)
{
	if (j == NULL)
		return;
	/* Freeing a lane waits for its request, so a busy one is left to the end of the process. */
	if (j->address == NULL)
		lane_free(j->lane);
	j->lane = NULL;
}
