#include <stdlib.h>
#include <string.h>

#include "common/report/status.h"
#include "tests/sim/universe.h"
#include "worker/replica/base/formation_state.h"

/* The time that a request has at the node that was asked, and the time that its client waits. */
#define REQUEST_MS 2000
#define PATIENCE span_ms(2500)

static const struct event_kind join_request_kind, join_answer_kind, join_kill_kind;

static bool join_fault_strikes(struct node *n, uint64_t in_million)
{
	struct universe *u = n->universe;

	if (!u->plan.faults[FAULT_JOIN] || u->healed || !dice_chance(&n->joiner.dice, in_million))
		return false;
	nemesis_count(u, FAULT_JOIN);
	return true;
}

static struct span join_latency(struct node *n)
{
	return dice_span(&n->joiner.dice, n->universe->plan.latency_least, n->universe->plan.latency_most);
}

/* `data` is a status with JOIN_OK, and else a sentence. Of several answers to one request, the first counts. */
static void answer_joiner(struct node *n, struct span delay, enum join_outcome outcome, struct bytes data)
{
	universe_add(
	    n->universe, delay, &join_answer_kind, n->number, n->joiner.number, outcome, blob_new(data));
}

/* Returns the node that waits for the answer to this request; NULL if it has given up or has died. */
static struct node *find_joiner(struct universe *u, uint64_t number)
{
	struct node *n = &u->nodes[number % NODES_MAX];

	return node_up(n) && n->joiner.waits && n->joiner.number == number ? n : NULL;
}

/* ---- the way there ---- */

static void send_join_request(void *arg, const char *address, enum join_request request)
{
	struct node *n = arg;
	struct universe *u = n->universe;
	struct joiner *j = &n->joiner;
	const struct member_change change = {
		.kind = MEMBER_ADD, .id = bytes_text(n->id), .peer = bytes_text(n->address)
	};
	struct buf operation = { 0 };

	if (j->waits)
		universe_fail(u, "n%d sends two requests to join at once", n->number + 1);
	for (j->asked = u->nodes; strcmp(j->asked->http, address) != 0;)
		j->asked++;
	j->number += NODES_MAX;
	j->waits = true;
	j->request = request;
	story_tell(u, n->number, "asks n%d %s", j->asked->number + 1,
	    request == JOIN_POST_MEMBER ? "to add it" : "for its cluster");
	answer_joiner(
	    n, node_up(j->asked) ? PATIENCE : join_latency(n), JOIN_NO_ANSWER, bytes_text("no answer"));
	if (replica_view(n->replica).cluster == 0 && join_fault_strikes(n, 100000))
		universe_add(u, dice_span_skewed(&j->dice, span_us(10), span_ms(500)), &join_kill_kind,
		    n->number, 0, 0, NULL);
	if (u->net.cut[n->number][j->asked->number] || join_fault_strikes(n, 100000))
		return;
	if (request == JOIN_POST_MEMBER)
		member_change_put(&operation, &change);
	universe_add(u, join_latency(n), &join_request_kind, j->asked->number, j->number, 0,
	    blob_new(buf_bytes(&operation)));
	buf_free(&operation);
}

/* The request arrives even if its node has died. */
static void on_join_request(struct universe *u, const struct event *e)
{
	struct node *n = &u->nodes[e->node], *joiner = find_joiner(u, e->a);
	const struct bytes operation = blob_bytes(e->data);
	const struct ipc_request q = { .id = e->a,
		.kind = operation.size > 0 ? REQUEST_CHANGE : REQUEST_STATUS,
		.operation = operation,
		.time_ms = REQUEST_MS,
		.credential = users_admin_credential(u) };

	if (joiner != NULL && join_fault_strikes(joiner, 100000)) {
		answer_joiner(joiner, join_latency(joiner), JOIN_ERROR, bytes_text("over a limit"));
	} else if (joiner != NULL && replica_view(n->replica).cluster != 0 &&
		   join_fault_strikes(joiner, 200000)) {
		answer_joiner(
		    joiner, join_latency(joiner), JOIN_DENIED, bytes_text("the token is not known"));
	} else if (q.kind == REQUEST_STATUS || node_serves(n)) {
		n->in_request = true;
		replica_request(n->replica, JOIN_CLIENT, &q, node_now(n));
		n->in_request = false;
		node_touch(n);
	} else if (joiner != NULL) {
		/* A spare machine has no options yet, and would found a cluster to add the node. */
		answer_joiner(joiner, join_latency(joiner), JOIN_NO_ANSWER, bytes_text("connection refused"));
	}
}

static void on_join_kill(struct universe *u, const struct event *e)
{
	struct node *n = &u->nodes[e->node];

	if (u->healed)
		return;
	u->deeds.cases[CASE_JOINER_KILLED]++;
	node_crash(n, dice_chance(&n->joiner.dice, 500000));
	node_restart_later(n, dice_span_skewed(&n->joiner.dice, span_ms(1), span_ms(1000)));
}

/* ---- the way back ---- */

static enum join_outcome outcome_of_error(enum err e)
{
	if (e == ERR_UNAUTHENTICATED || e == ERR_FORBIDDEN)
		return JOIN_DENIED;
	if (e == ERR_NO_LEADER)
		return JOIN_NO_LEADER;
	if (e == ERR_ID_IN_USE)
		return JOIN_ID_IN_USE;
	return e == ERR_OK ? JOIN_OK : JOIN_ERROR;
}

void joins_on_answer(struct node *n, const struct ipc_answer *a)
{
	struct universe *u = n->universe;
	struct node *joiner = find_joiner(u, a->id);

	if (joiner == NULL || u->net.cut[n->number][joiner->number])
		return;
	if (join_fault_strikes(joiner, 200000))
		u->deeds.cases[CASE_JOIN_ANSWER_LOST] +=
		    a->error == ERR_OK && joiner->joiner.request == JOIN_POST_MEMBER;
	else
		answer_joiner(joiner, join_latency(joiner), outcome_of_error((enum err)a->error),
		    a->error == ERR_OK ? a->result : a->text);
}

static void read_join_status(struct universe *u, struct bytes data, struct join_answer *a)
{
	struct reader reader = reader_of(data);
	struct status_node status;
	struct status_member m;

	if (!status_node_get(&reader, &status))
		universe_fail(u, "a status is malformed");
	a->cluster = status.cluster;
	a->peer = status.peer;
	for (reader = reader_of(status.members); reader.left > 0 && status_member_get(&reader, &m);
	    a->count++) {
		a->incarnations[a->count] = m.incarnation;
		a->peers[a->count] = m.peer;
	}
}

static void on_join_answer(struct universe *u, const struct event *e)
{
	struct node *n = find_joiner(u, e->a);
	struct join_answer a = { .outcome = (enum join_outcome)e->b };
	char *why;

	if (n == NULL)
		return;
	a.why = why = bytes_dup_text(a.outcome == JOIN_OK ? bytes_text("") : blob_bytes(e->data));
	if (a.outcome == JOIN_OK)
		read_join_status(u, blob_bytes(e->data), &a);
	if (a.outcome == JOIN_NO_ANSWER && n->joiner.asked == n->joiner.witness)
		a.outcome = JOIN_ERROR;
	n->joiner.waits = false;
	replica_on_join_answer(n->replica, &a, node_now(n));
	free(why);
	node_touch(n);
}

static const struct event_kind join_request_kind = { "join request", on_join_request },
			       join_answer_kind = { "join answer", on_join_answer },
			       join_kill_kind = { "join kill", on_join_kill };

/* ---- the command line ---- */

/* Every operator wrote the addresses in an order of their own. */
static void configure_joiner(struct node *n)
{
	struct universe *u = n->universe;
	struct joiner *j = &n->joiner;
	const int others = u->plan.nodes - 1, first = (int)random_below(&j->dice, (uint64_t)others);

	for (int i = 0; i < others; i++)
		j->addresses[i] = u->nodes[(n->number + 1 + (first + i) % others) % u->plan.nodes].http;
	j->client = (struct join_client){
		.join = { j->addresses, (size_t)others }, .ask = send_join_request, .arg = n
	};
	j->joins = true;
	j->witness = NULL;
}

void joins_bootstrap(struct node *n)
{
	configure_joiner(n);
	n->joiner.client.bootstrap = true;
}

void joins_start(struct universe *u)
{
	for (int i = 0; i < u->plan.nodes; i++) {
		u->nodes[i].joiner.dice.state = (u->plan.seed * NODES_MAX + (uint64_t)i) ^ 0x6a6f696e73U;
		u->nodes[i].joiner.number = (uint64_t)i;
	}
	if (!u->plan.faults[FAULT_JOIN] || u->plan.members > 1 || u->plan.restored)
		return;
	joins_bootstrap(&u->nodes[0]);
}

void joins_restart(struct node *n)
{
	struct universe *u = n->universe;
	const struct node *witness = &u->nodes[random_below(&n->joiner.dice, (uint64_t)u->plan.nodes)];

	if (node_up(n)) {
		node_crash(n, false);
		node_restart_later(n, dice_span_skewed(&n->joiner.dice, span_ms(1), span_ms(1000)));
	}
	configure_joiner(n);
	if (!node_up(witness) || !laws_member(u, witness) || replica_view(witness->replica).cluster == 0)
		return;
	n->joiner.witness = witness;
	n->joiner.client.bootstrap = true;
	u->deeds.cases[CASE_BOOTSTRAP_LEFT_ON]++;
}

bool joins_is_barred(const struct node *n)
{
	return n->joiner.joins && formation_state(n->replica) == FORMATION_BARRED;
}

void joins_on_start(struct node *n)
{
	struct joiner *j = &n->joiner;

	j->waits = false;
	if (!j->joins)
		return;
	j->client.seed = random_next(&j->dice);
	if (!replica_join(n->replica, &j->client, node_now(n)))
		universe_fail(n->universe, "n%d finds no address to ask", n->number + 1);
}

void joins_on_turn(struct node *n)
{
	struct joiner *j = &n->joiner;
	const enum formation_state state = formation_state(n->replica);

	if (j->witness != NULL && (state == FORMATION_ALONE || state == FORMATION_LISTED))
		universe_fail(n->universe, "n%d may found a cluster, although n%d has one", n->number + 1,
		    j->witness->number + 1);
	if (state != FORMATION_MEMBER || !j->client.bootstrap)
		return;
	/* The witness may leave from now on, and the disk may be set back. */
	n->universe->deeds.cases[CASE_BOOTSTRAPPED] += j->witness == NULL;
	j->client.bootstrap = false;
	j->witness = NULL;
}
