#include "worker/replica/members/join.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/random.h"
#include "common/report/etcd_words.h"
#include "common/report/log.h"
#include "worker/replica/members/addresses.h"
#include "worker/replica/members/formation.h"
#include "worker/replica/members/other_clusters.h"
#include "worker/replica/members/visit.h"

#define PAUSE_LEAST_MS 100
#define PAUSE_MOST_MS 5000
#define COMPARE_PAUSE_MOST_MS 60000
#define OBSTACLE_BYTES_MOST 400

enum join_stage {
	JOIN_IDLE,
	/* Step 1 of join.h. */
	JOIN_LOOKING,
	/* Step 2, and its question for the members. */
	JOIN_ADDING,
	JOIN_REFUSED,
	/* Step 3. */
	JOIN_COMPARING,
};

/* What is known of an address. */
struct seed {
	const char *address;
	char *told; /* the last answer that was logged; NULL: none */
	bool hinders; /* `told` is an obstacle (is_join_obstacle()) */
	bool agrees; /* the node there has said that it belongs to this node's cluster */
};

struct join {
	const struct join_client *client; /* NULL: this node asks nobody */
	enum join_stage stage;
	enum join_stage asked_in; /* of the request in progress; JOIN_IDLE: there is none */
	struct seed *seeds;
	size_t count, next;
	struct instant due; /* for the next request */
	int64_t pause_ms;
	struct random random;
	bool leaderless; /* addresses_are_lost() at the last tick */
};

void join_init(struct replica *r)
{
	r->join = xcalloc(1, sizeof(*r->join));
}

static void free_seeds(struct join *j)
{
	for (size_t i = 0; i < j->count; i++)
		free(j->seeds[i].told);
	free(j->seeds);
}

void join_fini(struct replica *r)
{
	free_seeds(r->join);
}

static void begin_asking(struct replica *r, enum join_stage stage, struct join_list list)
{
	struct join *j = r->join;

	free_seeds(j);
	j->seeds = xcalloc(list.count + 1, sizeof(*j->seeds));
	for (j->count = 0; j->count < list.count; j->count++)
		j->seeds[j->count].address = list.addresses[j->count];
	j->stage = stage;
	j->next = 0;
	j->pause_ms = PAUSE_LEAST_MS;
	j->due = r->now;
}

bool join_start(struct replica *r, const struct join_client *client)
{
	struct join *j = r->join;

	j->client = client;
	j->random.state = client->seed;
	if (r->raft == NULL && client->repairs)
		begin_asking(r, JOIN_ADDING, client->repair);
	else if (r->raft == NULL)
		begin_asking(r, client->bootstrap ? JOIN_LOOKING : JOIN_ADDING, client->join);
	return j->stage != JOIN_ADDING || j->count > 0;
}

/* ---- requests ---- */

static bool must_begin_comparing(const struct replica *r)
{
	return r->raft != NULL && r->join->stage != JOIN_COMPARING;
}

/* The node was free to found a cluster, but has met one since. */
static bool must_resume_adding(const struct replica *r)
{
	return r->join->stage == JOIN_IDLE && r->way == FORMATION_JOINING;
}

static struct instant next_request_due(const struct join *j)
{
	return j->stage != JOIN_IDLE && j->asked_in == JOIN_IDLE ? j->due : INSTANT_NEVER;
}

struct instant join_deadline(const struct replica *r)
{
	const struct join *j = r->join;

	if (j->client == NULL)
		return INSTANT_NEVER;
	return must_begin_comparing(r) || must_resume_adding(r) || j->leaderless != addresses_are_lost(r)
		   ? r->now
		   : next_request_due(j);
}

void join_tick(struct replica *r)
{
	struct join *j = r->join;

	if (j->client == NULL)
		return;
	if (must_begin_comparing(r))
		begin_asking(r, JOIN_COMPARING, takes_part(r) ? j->client->join : (struct join_list){ 0 });
	if (must_resume_adding(r))
		begin_asking(r, JOIN_ADDING, j->client->join);
	if (addresses_are_lost(r) && !j->leaderless) {
		j->pause_ms = PAUSE_LEAST_MS;
		j->due = r->now;
	}
	j->leaderless = addresses_are_lost(r);
	if (!instant_passed(next_request_due(j), r->now))
		return;
	j->due = INSTANT_NEVER;
	if (j->next < j->count) {
		j->asked_in = j->stage;
		j->client->ask(j->client->arg, j->seeds[j->next].address,
		    j->stage == JOIN_ADDING ? JOIN_POST_MEMBER : JOIN_GET_STATUS);
	} else if (j->stage == JOIN_LOOKING) {
		j->stage = JOIN_IDLE;
		/* A cluster may have barred it meanwhile. Then the next tick asks to be added. */
		if (formation_state(r) != FORMATION_JOINING)
			return;
		log_info("no address in [cluster] join belongs to a cluster: this node may form a new one, "
			 "because bootstrap is set");
		formation_allow_founding(r);
	}
}

/* Half of the pause is random, so that nodes that were started together don't all ask at the same time. */
static void rest_between_asking(struct replica *r, int64_t most_ms)
{
	struct join *j = r->join;
	const int64_t half_ms = j->pause_ms / 2;

	j->due =
	    instant_add(r->now, span_ms(half_ms + (int64_t)random_below(&j->random, (uint64_t)half_ms + 1)));
	j->pause_ms = MIN(j->pause_ms * 2, most_ms);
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

static void log_untold_cluster(struct seed *s, const struct join_answer *a)
{
	if (is_news_from(s, a->why))
		log_warnx("cannot find out which cluster %s belongs to, retrying: %s", s->address, a->why);
}

/* ---- step 1: is there a cluster? ---- */

static void hear_while_looking(struct replica *r, struct seed *s, const struct join_answer *a)
{
	/* Only a cluster can have access control. */
	if (a->cluster != 0 || a->outcome == JOIN_DENIED) {
		log_info("%s belongs to a cluster: joining it instead of forming a new one", s->address);
		r->join->stage = JOIN_ADDING;
	} else if (a->outcome == JOIN_ERROR || a->outcome == JOIN_NO_LEADER || a->outcome == JOIN_ID_IN_USE) {
		/* A limit or a timeout may hide a denial. */
		log_untold_cluster(s, a);
		rest_between_asking(r, PAUSE_MOST_MS);
	} else {
		r->join->next++;
	}
}

/* ---- step 2: asking to be added ---- */

/* Asks all addresses one after the other, and pauses only after the last. */
static void go_on_joining(struct replica *r, bool added)
{
	struct join *j = r->join;

	j->stage = JOIN_ADDING;
	j->next = (j->next + 1) % j->count;
	if (added)
		j->pause_ms = PAUSE_MOST_MS; /* by then the leader should have contacted this node */
	if (added || j->next == 0)
		rest_between_asking(r, PAUSE_MOST_MS);
}

static bool names_me(const struct replica *r, const struct join_answer *a)
{
	for (size_t i = 0; i < a->count; i++)
		if (a->incarnations[i] == r->identity.incarnation)
			return true;
	return false;
}

/* A node that is down, or has no cluster either, is no obstacle: another address may add this node. The error of such
 * a node also quotes its own obstacle, so two of them would quote each other without end. */
static bool is_join_obstacle(const struct join_answer *a)
{
	return a->outcome != JOIN_NO_ANSWER && a->outcome != JOIN_NO_LEADER;
}

static void hear_while_adding(struct replica *r, struct seed *s, const struct join_answer *a)
{
	char *why;

	if (names_me(r, a)) {
		if (is_news_from(s, ""))
			log_info("the cluster at %s is adding this node", s->address);
		s->hinders = false;
		go_on_joining(r, true);
		return;
	}
	why = a->outcome != JOIN_OK ? xstrdup(a->why)
				    : xasprintf("another node named %s responds at this node's advertised "
						"peer address: give this node its own id and addresses",
					  r->identity.id);
	if (is_news_from(s, why))
		log_warnx("%s does not add this node to its cluster, retrying: %s", s->address, why);
	free(why);
	s->hinders = is_join_obstacle(a);
	if (a->outcome == JOIN_OK || a->outcome == JOIN_ID_IN_USE)
		r->join->stage = JOIN_REFUSED;
	else
		go_on_joining(r, false);
}

static void hear_while_refused(struct replica *r, const struct seed *s, const struct join_answer *a)
{
	if (a->cluster != 0)
		visit_begin(r, a, s->told);
	go_on_joining(r, false);
}

/* The size of the part of a seed's text that is passed on. It ends between two characters of UTF-8. */
static int quoted_obstacle_size(const char *text)
{
	size_t size = strnlen(text, OBSTACLE_BYTES_MOST);

	while (size > 0 && ((uint8_t)text[size] & 0xc0U) == 0x80)
		size--;
	return (int)size;
}

#define NOT_ADDED "this node has not yet been added to the cluster it is configured to join: "

char *join_describe_wait(const struct replica *r)
{
	for (size_t i = 0; i < r->join->count; i++) {
		const struct seed *s = &r->join->seeds[i];

		if (s->hinders)
			return xasprintf(
			    NOT_ADDED "%s: %.*s", s->address, quoted_obstacle_size(s->told), s->told);
	}
	return xstrdup(etcd_words_printf(NOT_ADDED
	    "no node in [cluster] join responds and has a leader; if there is no cluster yet, start the "
	    "first node, and only that one, once with --bootstrap, or restore a backup on it")
		.text);
}

/* ---- step 3: comparing clusters ---- */

static void hear_while_comparing(struct replica *r, struct seed *s, const struct join_answer *a)
{
	struct join *j = r->join;

	s->agrees = a->cluster == r->identity.cluster;
	if (a->outcome == JOIN_OK)
		other_clusters_found(
		    r, etcd_words_of("[cluster] join").text, s->address, a->cluster, a->parent);
	if (s->agrees) {
		/* The answering node comes first, because its list of members may be as outdated as this node's. */
		addresses_take_hints(r, &a->peer, 1);
		addresses_take_hints(r, a->peers, a->count);
	} else if (a->outcome == JOIN_DENIED) {
		log_untold_cluster(s, a);
	}
	j->due = INSTANT_NEVER;
	for (size_t i = 0; i < j->count; i++) {
		j->next = (j->next + 1) % j->count;
		if (j->leaderless || !j->seeds[j->next].agrees) {
			rest_between_asking(r, j->leaderless ? PAUSE_MOST_MS : COMPARE_PAUSE_MOST_MS);
			return;
		}
	}
}

void join_hear(struct replica *r, const struct join_answer *a)
{
	struct join *j = r->join;
	/* The node may have got its cluster while it waited for the answer. */
	const enum join_stage stage = j->asked_in == j->stage ? j->stage : JOIN_IDLE;

	j->asked_in = JOIN_IDLE;
	j->due = r->now;
	switch (stage) {
	case JOIN_IDLE:
		break;
	case JOIN_LOOKING:
		hear_while_looking(r, &j->seeds[j->next], a);
		break;
	case JOIN_ADDING:
		hear_while_adding(r, &j->seeds[j->next], a);
		break;
	case JOIN_REFUSED:
		hear_while_refused(r, &j->seeds[j->next], a);
		break;
	case JOIN_COMPARING:
		hear_while_comparing(r, &j->seeds[j->next], a);
		break;
	}
}
