#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "common/net/addr.h"
#include "common/buf.h"
#include "common/os/lane_thread.h"
#include "common/report/log.h"
#include "common/random.h"
#include "worker/consensus/http_client.h"
#include "worker/consensus/joining/join.h"
#include "worker/raft/quorum.h"

#define PAUSE_LEAST_MS 100
#define PAUSE_MOST_MS 5000
#define COMPARE_PAUSE_MOST_MS 60000
#define OBSTACLE_BYTES_MOST 400

/* An address to ask. */
struct seed {
	char *address; /* HOST:PORT, perhaps with a scheme */
	char *told; /* the last answer that was logged; NULL: none */
	bool hinders; /* `told` is an obstacle (is_join_obstacle()) */
	bool agrees; /* the node there has said that it belongs to this node's cluster */
};

struct join {
	struct job job; /* the only one; it belongs to the lane while `asking` */
	struct lane *lane;
	const struct worker *worker;
	struct http_client_keys keys; /* of the request in progress */
	struct loop_timer *timer;
	struct random random;
	struct join_wish wish;
	struct seed *seeds;
	size_t count, next;
	char *id, *body;
	int64_t pause_ms;
	bool asking, ending;
	bool leaderless; /* join_set_leaderless() */
	bool looks; /* the request is GET /v1/status, else POST /v1/members */
	/* The answer, written by the lane. */
	struct http_client_answer asked;
};

/* --- on the lane --- */

static void on_turn(void *arg, struct jobs *jobs)
{
	struct join *j = arg;
	const char *address = j->seeds[j->next].address;

	(void)jobs; /* j->job is the only one */
	if (j->looks)
		http_client_request(&j->asked, &j->keys, address, "/v1/status", NULL);
	else
		http_client_request(&j->asked, &j->keys, address, "/v1/members", j->body);
}

/* --- answers --- */

static json_t *document_of(const struct http_client_answer *a)
{
	return json_loadb((const char *)a->body.data, a->body.size, 0, NULL);
}

static uint64_t hex_in(const json_t *object, const char *name)
{
	const char *text = json_string_value(json_object_get(object, name));

	return text == NULL ? 0 : strtoull(text, NULL, 16);
}

/* Returns the reason for a refusal or a failure. The caller frees it. */
static char *explain_join_answer(const struct join *j)
{
	json_t *document = document_of(&j->asked);
	const char *sentence = json_string_value(json_object_get(document, "error"));
	char *text;

	if (j->asked.problem != NULL)
		text = xstrdup(j->asked.problem);
	else if (j->asked.denial != NULL)
		text = xstrdup(j->asked.denial);
	else if (sentence != NULL)
		text = xstrdup(sentence);
	else
		text = xasprintf("it answered with status %ld, but not as a Holdfast node", j->asked.status);
	json_decref(document);
	return text;
}

/* Does the answer list this node's incarnation? If not, another node with the same id answers at the address that
 * this one advertises, and was added instead. */
static bool names_me(const struct join *j)
{
	json_t *document = document_of(&j->asked), *member;
	bool found = false;
	size_t i;

	json_array_foreach(json_object_get(document, "members"), i, member)
	{
		found = found || hex_in(member, "incarnation") == j->wish.incarnation;
	}
	json_decref(document);
	return found;
}

/* `code` NULL: any code of an error. */
static bool has_code(const struct join *j, const char *code)
{
	json_t *document = document_of(&j->asked);
	const char *said = json_string_value(json_object_get(document, "code"));
	bool equal = said != NULL && (code == NULL || strcmp(said, code) == 0);

	json_decref(document);
	return equal;
}

/* This node closes the leader's connection if it refuses its certificate, and the leader does not learn why. */
static char *explain_join_refusal(const struct join *j)
{
	char *why = explain_join_answer(j), *longer;

	if (j->worker->conf->peer_tls_certificate.path[0] == '\0' ||
	    strstr(why, "closed by the other side") == NULL)
		return why;
	longer = xasprintf("%s; does this node's [peer] tls_names cover the leader's certificate?", why);
	free(why);
	return longer;
}

/* Returns NULL if this node is being added, else the reason why not, which the caller frees. Sets *in_use if another
 * node has its id. */
static char *judge_join_answer(const struct join *j, bool *in_use)
{
	*in_use = false;
	if (j->asked.status != 200) {
		*in_use = has_code(j, "id_in_use");
		return explain_join_refusal(j);
	}
	if (names_me(j))
		return NULL;
	*in_use = true;
	return xasprintf("another node named %s answers at the peer address that this one advertises: give "
			 "this node an id and addresses of its own",
	    j->id);
}

/* Returns the body of POST /v1/members. The caller frees it. */
static char *request_body(const struct conf *c)
{
	char *http = endpoint_url(c->http_advertise);
	json_t *document =
	    json_pack("{s:s, s:s, s:s}", "id", c->node_id, "peer", c->peer_advertise, "http", http);
	char *text;

	if (document != NULL && c->cluster_replace)
		json_object_set_new(document, "replace", json_true());
	text = document == NULL ? NULL : json_dumps(document, JSON_COMPACT);
	json_decref(document);
	free(http);
	if (text == NULL)
		fatalx(EX_CONFIG, "[node] id of a node that joins must be UTF-8");
	return text;
}

static void free_join(struct join *j)
{
	lane_free(j->lane);
	loop_timer_free(j->timer);
	for (size_t i = 0; i < j->count; i++) {
		free(j->seeds[i].address);
		free(j->seeds[i].told);
	}
	free(j->seeds);
	free(j->id);
	free(j->body);
	buf_free(&j->asked.body);
	free(j);
}

static void on_time(void *arg)
{
	struct join *j = arg;

	if (j->ending) {
		free_join(j);
		return;
	}
	if (j->count == 0) {
		j->wish.hooks->alone(j->wish.arg);
		return;
	}
	j->asking = true;
	j->keys = http_client_keys_of(j->worker->conf);
	lane_submit(j->lane, &j->job);
}

static void ask_in(struct join *j, int64_t ms)
{
	loop_timer_set(j->timer, instant_add(loop_now(j->worker->loop), span_ms(ms)));
}

/* Half of the pause is random, so that nodes that were started together don't all ask at the same time. */
static void rest_between_asking(struct join *j, int64_t most_ms)
{
	ask_in(j, j->pause_ms / 2 + (int64_t)random_below(&j->random, (uint64_t)j->pause_ms / 2 + 1));
	j->pause_ms = j->pause_ms * 2 < most_ms ? j->pause_ms * 2 : most_ms;
}

/* Is this another answer than the last one of this address? Remembers it. */
static bool is_news_from(struct seed *s, const char *said)
{
	if (s->told != NULL && strcmp(s->told, said) == 0)
		return false;
	free(s->told);
	s->told = xstrdup(said);
	return true;
}

/* --- JOIN_ADD --- */

static void log_join_answer(struct seed *s, const char *why)
{
	if (!is_news_from(s, why != NULL ? why : ""))
		return;
	if (why == NULL)
		log_info("the cluster of %s adds this node", s->address);
	else
		log_warnx(
		    "%s does not add this node to its cluster, and is asked again: %s", s->address, why);
}

/* Asks all addresses one after the other, and pauses only after the last. */
static void go_on_joining(struct join *j, bool added)
{
	j->looks = false;
	j->next = (j->next + 1) % j->count;
	if (added)
		j->pause_ms = PAUSE_MOST_MS; /* by then the leader should have contacted this node */
	if (added || j->next == 0)
		rest_between_asking(j, PAUSE_MOST_MS);
	else
		ask_in(j, 0);
}

/* A node that is down, or has no cluster either, is no obstacle: another address may add this node. The error of such
 * a node also quotes its own obstacle, so two of them would quote each other without end. */
static bool is_join_obstacle(const struct join *j)
{
	if (j->asked.status == 0)
		return j->asked.failed_in_tls;
	return !has_code(j, "no_leader");
}

/* The size of the part of a seed's text that is passed on. It ends between two characters of UTF-8. */
static int quoted_obstacle_size(const char *text)
{
	size_t size = strnlen(text, OBSTACLE_BYTES_MOST);

	while (size > 0 && (text[size] & 0xc0) == 0x80)
		size--;
	return (int)size;
}

static void pass_on_obstacle(const struct join *j)
{
	char *obstacle = NULL;

	for (const struct seed *s = j->seeds; obstacle == NULL && s < j->seeds + j->count; s++)
		if (s->hinders)
			obstacle = xasprintf("%s: %.*s", s->address, quoted_obstacle_size(s->told), s->told);
	j->wish.hooks->hindered(j->wish.arg, obstacle);
	free(obstacle);
}

static void on_word(struct join *j)
{
	bool in_use;
	char *why = judge_join_answer(j, &in_use);

	log_join_answer(&j->seeds[j->next], why);
	j->seeds[j->next].hinders = why != NULL && is_join_obstacle(j);
	pass_on_obstacle(j);
	if (in_use) {
		j->looks = true; /* ask the same node for the members */
		ask_in(j, 0);
	} else {
		go_on_joining(j, why == NULL);
	}
	free(why);
}

/* on_word() has just stored the reason for the refusal in `told` of this address. */
static void pass_on_refusal(struct join *j)
{
	json_t *document = document_of(&j->asked), *member;
	struct replica_refusal refusal = { .cluster = hex_in(document, "cluster"),
		.why = j->seeds[j->next].told };
	struct bytes peers[RAFT_MEMBERS_MAX];
	size_t i;

	json_array_foreach(json_object_get(document, "members"), i, member)
	{
		const char *peer = json_string_value(json_object_get(member, "peer"));

		if (peer != NULL && refusal.count < RAFT_MEMBERS_MAX)
			peers[refusal.count++] = bytes_text(peer);
	}
	refusal.peers = peers;
	if (refusal.cluster != 0)
		j->wish.hooks->refused(j->wish.arg, &refusal);
	json_decref(document);
	go_on_joining(j, false);
}

/* --- JOIN_FOUND and JOIN_COMPARE --- */

static uint64_t cluster_said(const struct join *j)
{
	json_t *document = document_of(&j->asked);
	uint64_t cluster = j->asked.status == 200 ? hex_in(document, "cluster") : 0;

	json_decref(document);
	return cluster;
}

static void log_untold_cluster(struct join *j)
{
	struct seed *s = &j->seeds[j->next];
	char *why = explain_join_answer(j);

	if (is_news_from(s, why))
		log_warnx("%s does not tell its cluster, and is asked again: %s", s->address, why);
	free(why);
}

static void on_place_to_found(struct join *j)
{
	/* Only a cluster can have access control. */
	if (cluster_said(j) != 0 || j->asked.denial != NULL) {
		log_info("%s belongs to a cluster: this node joins that one and founds none",
		    j->seeds[j->next].address);
		j->wish.purpose = JOIN_ADD;
		j->looks = false;
		ask_in(j, 0);
	} else if (j->asked.status == 429 || has_code(j, NULL)) {
		/* A limit or a timeout may hide a denial. */
		log_untold_cluster(j);
		rest_between_asking(j, PAUSE_MOST_MS);
	} else if (++j->next < j->count) {
		ask_in(j, 0);
	} else {
		j->wish.hooks->alone(j->wish.arg);
	}
}

/* Returns false if no address is left to ask. */
static bool find_next_to_compare(struct join *j)
{
	for (size_t i = 0; i < j->count; i++) {
		j->next = (j->next + 1) % j->count;
		if (j->leaderless || !j->seeds[j->next].agrees)
			return true;
	}
	return false;
}

/* The address of the answering node comes first, because its list of members may be as outdated as this node's. */
static void pass_on_peers(struct join *j)
{
	json_t *document = document_of(&j->asked), *member;
	struct bytes peers[RAFT_MEMBERS_MAX + 1];
	const char *peer = json_string_value(json_object_get(document, "peer"));
	size_t count = 0, i;

	if (peer != NULL)
		peers[count++] = bytes_text(peer);
	json_array_foreach(json_object_get(document, "members"), i, member)
	{
		peer = json_string_value(json_object_get(member, "peer"));
		if (peer != NULL && count < sizeof(peers) / sizeof(peers[0]))
			peers[count++] = bytes_text(peer);
	}
	j->wish.hooks->told(j->wish.arg, peers, count);
	json_decref(document);
}

static void on_place_to_compare(struct join *j)
{
	struct seed *s = &j->seeds[j->next];
	uint64_t cluster = cluster_said(j);

	s->agrees = cluster == j->wish.cluster;
	if (s->agrees)
		pass_on_peers(j);
	else if (cluster != 0)
		j->wish.hooks->other_cluster(j->wish.arg, s->address, cluster);
	else if (j->asked.denial != NULL)
		log_untold_cluster(j);
	if (find_next_to_compare(j))
		rest_between_asking(j, j->leaderless ? PAUSE_MOST_MS : COMPARE_PAUSE_MOST_MS);
}

static void on_join_done(void *arg, struct job *job)
{
	struct join *j = arg;

	(void)job;
	j->asking = false;
	http_client_keys_free(&j->keys);
	if (j->ending) {
		ask_in(j, 0); /* on_time() frees it: a lane must not be freed from its own callback */
		return;
	}
	switch (j->wish.purpose) {
	case JOIN_ADD:
		if (j->looks)
			pass_on_refusal(j);
		else
			on_word(j);
		break;
	case JOIN_FOUND:
		on_place_to_found(j);
		break;
	case JOIN_COMPARE:
		on_place_to_compare(j);
		break;
	}
}

/* --- the start and the end --- */

static bool is_own_http(const struct conf *c, struct bytes address)
{
	struct bytes list = bytes_text(c->http_listen), listener;

	while (addr_next(&list, &listener))
		if (endpoint_same(address, listener))
			return true;
	return endpoint_same(address, bytes_text(c->http_advertise));
}

static void take_seeds(struct join *j, const struct conf *c)
{
	struct bytes list = bytes_text(j->wish.addresses), address;

	while (addr_next(&list, &address)) {
		if (is_own_http(c, address))
			continue;
		j->seeds = xreallocarray(j->seeds, j->count + 1, sizeof(*j->seeds));
		j->seeds[j->count++] = (struct seed){ .address = bytes_dup_text(address) };
	}
}

static void check_seeds(const struct join *j)
{
	if (j->count == 0 && j->wish.purpose == JOIN_ADD)
		fatalx(EX_CONFIG,
		    "[cluster] join names this node alone; name members of the cluster, or start its "
		    "first node with --bootstrap, once");
}

struct join *join_start(const struct worker *w, const struct join_wish *wish)
{
	const struct conf *c = w->conf;
	struct join *j = xcalloc(1, sizeof(*j));

	http_client_init();
	j->worker = w;
	j->wish = *wish;
	j->random.state = wish->seed;
	j->pause_ms = PAUSE_LEAST_MS;
	j->looks = wish->purpose != JOIN_ADD;
	j->id = xstrdup(c->node_id);
	j->body = request_body(c);
	take_seeds(j, c);
	check_seeds(j);
	j->wish.addresses = NULL;
	j->timer = loop_timer_new(w->loop, on_time, j);
	j->lane = lane_thread_new(w->loop, "join", (struct lane_work){ on_turn, on_join_done, j });
	lane_thread_waits_outside(j->lane);
	if (wish->purpose != JOIN_COMPARE)
		log_info("looking for a cluster at %s", wish->addresses);
	/* Without an address to ask, JOIN_FOUND still has to call alone(). */
	if (j->count > 0 || wish->purpose == JOIN_FOUND)
		ask_in(j, 0);
	return j;
}

void join_set_leaderless(struct join *j, bool leaderless)
{
	if (j->leaderless == leaderless || j->wish.purpose != JOIN_COMPARE || j->count == 0)
		return;
	j->leaderless = leaderless;
	if (!leaderless)
		return;
	j->pause_ms = PAUSE_LEAST_MS;
	if (!j->asking)
		ask_in(j, 0);
}

void join_end(struct join *j)
{
	if (j == NULL)
		return;
	j->ending = true;
	if (!j->asking)
		ask_in(j, 0);
}
