#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/net/addr.h"
#include "common/report/etcd_words.h"
#include "common/report/log.h"
#include "common/tls/tls.h"
#include "worker/peer/outbound.h"
#include "worker/peer/peer_node.h"

/* The kernel repeats a SYN after one second, and then only after two more. An empty node does not listen for so long. */
#define DIAL_CHECKS_MOST 2
/* A listener on all addresses sees a caller of IPv4 with this prefix. */
#define MAPPED "::ffff:"

/* Waits for 80 to 120 % of the pause, so that nodes don't dial at the same time, and doubles it for the next time. */
static void wait_again(struct outbound *l)
{
	int64_t ns = l->retry.ns * 4 / 5;

	ns += (int64_t)random_below(&l->peer->random, (uint64_t)(l->retry.ns * 2 / 5) + 1);
	loop_timer_set(l->again, instant_add(loop_now(l->peer->loop), (struct span){ ns }));
	l->retry.ns *= 2;
	if (l->retry.ns > l->peer->options.retry_most.ns)
		l->retry = l->peer->options.retry_most;
}

/* After an attempt. There is no pause after one that has hung, or between the routes of one round. */
static void try_again_soon(struct outbound *l, bool has_timed_out)
{
	const bool has_hung = has_timed_out || l->dial_checks >= DIAL_CHECKS_MOST;

	l->dial_checks = 0;
	if (has_hung || (l->next >= l->route->addresses.count && l->route_number + 1 < l->route_count))
		loop_timer_set(l->again, loop_now(l->peer->loop));
	else
		wait_again(l);
}

/* Logs why an address can't be reached, but not the same reason twice in a row. */
static void log_unreachable(struct outbound *l, const char *why)
{
	struct bytes dialed = bytes_text(l->address);
	char **complaint = &l->complaints[l->route_number];
	bool allowed;

	l->is_unanswered = true;
	l->peer->events->unanswered(l->peer->arg, &dialed, why);
	if (l->lost == NULL && *complaint != NULL && strcmp(*complaint, why) == 0)
		return;
	free(*complaint);
	*complaint = xstrdup(why);
	allowed = log_limit_allows(&l->changes, loop_now(l->peer->loop), LOG_LIMIT_CHANGES);
	if (allowed && l->lost != NULL)
		log_warnx("lost the connection to node %s at %s: %s; reconnecting: %s", l->name,
		    l->route->text, l->lost, why);
	else if (allowed)
		(tls_is_refusal(why) ? log_warnx : log_info)(
		    "cannot reach %s, retrying: %s", l->route->text, why);
	free(l->lost);
	l->lost = NULL;
}

/* A reconnection to the same process is logged at debug level only. It has many harmless causes, above all during a
 * start. */
static void say_connected(struct outbound *l, const struct peer_hello *hello)
{
	bool again = l->lost != NULL && l->name != NULL && bytes_equal(bytes_text(l->name), hello->id) &&
		     l->start == hello->start;

	free(l->lost);
	l->lost = NULL;
	free(l->name);
	l->name = bytes_dup_text(hello->id);
	l->start = hello->start;
	if (l->tls_problem != NULL && log_limit_allows(&l->changes, l->up_since, LOG_LIMIT_CHANGES))
		log_warnx("the connection to node %s at %s is in plain text: %s", l->name, l->route->text,
		    l->tls_problem);
	if (l->reversed && log_limit_allows(&l->changes, l->up_since, LOG_LIMIT_CHANGES))
		log_warnx("cannot connect to node %s at %s%s, so this node sends on a connection opened by "
			  "that node",
		    l->name, l->address,
		    memchr(l->failed_over_tls, true, sizeof(l->failed_over_tls)) != NULL ? " over TLS" : "");
	else if (again)
		log_debug("connected to node %s at %s again", l->name, l->route->text);
	else if (log_limit_allows(&l->changes, l->up_since, LOG_LIMIT_CHANGES))
		log_info("connected to node %s at %s incarnation=%016" PRIx64 " start=%" PRIu64, l->name,
		    l->route->text, hello->incarnation, hello->start);
}

static void on_outbound_connected(void *arg, struct channel *c)
{
	struct outbound *l = arg;
	struct peer_hello hello = l->peer->hello;
	struct buf roll = { 0 };

	if (l->peer->events->roll != NULL)
		l->peer->events->roll(l->peer->arg, &roll);
	l->greeted = true;
	hello.dialed = bytes_text(l->address);
	hello.roll = buf_bytes(&roll);
	channel_greet(c, &hello);
	buf_free(&roll);
}

static void replace_outbound(struct peer *p, struct peer_node *n)
{
	struct outbound *old = n->outbound;

	n->outbound = NULL;
	old->node = NULL;
	outbound_retire(old, "another address leads to the same node");
	p->events->cannot_reach(p->arg, n->incarnation);
}

bool outbound_needs_reverse(const struct outbound *l)
{
	const struct peer_options *o = &l->peer->options;

	if (l->node == NULL || (o->bars_certificates && channel_is_protected(l->channel)))
		return false;
	return o->reverses && l->far_reverses && !l->reversed && l->node->inbound == NULL;
}

/* The other node dials at once if it can, and this pause is long enough for that. */
void outbound_expect_call(struct outbound *l)
{
	if (l != NULL && outbound_needs_reverse(l))
		loop_timer_set(
		    l->peer->dial_reverse, instant_add(loop_now(l->peer->loop),
					       (struct span){ l->peer->options.retry_most.ns / 4 }));
}

/* Of the node that was last accepted here. */
static enum peer_fit ask_fit(const struct outbound *l)
{
	const struct peer_hello hello = {
		.incarnation = l->incarnation, .id = bytes_text(l->name), .peer = bytes_text(l->claim)
	};

	return l->peer->events->fit(l->peer->arg, &hello, bytes_text(l->address));
}

static bool is_provisional(const struct outbound *l)
{
	return l->node != NULL && !l->reversed && (l->route->is_name || l->route_count > 1) &&
	       ask_fit(l) != FIT_MEMBER;
}

void outbound_review(struct outbound *l)
{
	if (l->is_under_review || !is_provisional(l))
		return;
	l->is_under_review = true;
	loop_timer_set(l->again, instant_add(loop_now(l->peer->loop), l->peer->options.retry_most));
}

static void follow_name(struct outbound *l)
{
	l->next = 0;
	outbound_retire(l, "its name now resolves to another address");
}

void outbound_note_sent(struct outbound *l)
{
	struct peer_node *n = l->node;
	const struct instant now = loop_now(l->peer->loop);

	if (n->unanswered_since.ns == 0) {
		n->unanswered_since = now;
	} else if (instant_between(n->unanswered_since, now).ns >= l->peer->options.retry_most.ns &&
		   !l->reversed) {
		n->unanswered_since = now;
		n->is_silent = true;
		route_look_up(l->route, l->peer->names);
	}
}

/* A node that may be in the wrong place is left when the name points elsewhere. A stranger is left if there is any other place. */
static void review_connection(struct outbound *l)
{
	l->is_under_review = false;
	if (!is_provisional(l))
		return;
	if (!route_has(l->route, &l->to)) {
		follow_name(l);
	} else if (ask_fit(l) != FIT_POSSIBLE && (l->route->addresses.count > 1 || l->route_count > 1)) {
		l->next = addresses_find(&l->route->addresses, &l->to) + 1;
		outbound_retire(l, "it is not the member with that address");
	} else {
		route_look_up(l->route, l->peer->names);
		outbound_review(l);
	}
}

static void go_up(struct outbound *l, const struct peer_hello *hello)
{
	struct peer *p = l->peer;
	const struct bytes dialed = bytes_text(l->address);

	assert(l->node == NULL && l->channel != NULL);
	l->node = peer_node_learn(p, hello);
	if (l->node->outbound != NULL)
		replace_outbound(p, l->node);
	l->node->outbound = l;
	l->node->reached = true;
	l->up_since = loop_now(p->loop);
	l->far_reverses = hello->reverses;
	say_connected(l, hello);
	memset(l->failed_over_tls, 0, sizeof(l->failed_over_tls));
	l->is_unanswered = false;
	free(l->claim);
	l->claim = bytes_dup_text(hello->peer);
	/* The leader logs a claimed address only if the node is reached there. With peer URLs, the cluster's list counts instead. */
	l->is_preferred = bytes_equal(hello->peer, dialed) && hello->peer_urls.size == 0;
	l->boot = hello->boot;
	l->awaits_lookup = l->is_under_review = l->node->is_silent = false;
	l->node->unanswered_since.ns = 0;
	l->dial_checks = 0;
	outbound_review(l);
	outbound_expect_call(l);
	p->events->hello(p->arg, hello, &dialed);
}

static void on_outbound_hello(void *arg, struct channel *c, const struct peer_hello *hello)
{
	struct outbound *l = arg;
	struct peer *p = l->peer;
	struct bytes dialed = bytes_text(l->address);
	struct peer_hello unsaid; /* the dialing side has already sent its hello */
	enum hello_verdict v;

	v = peer_node_judge(p, hello, c, l, &unsaid);
	if (!hello_verdict_disbelieves(v))
		l->incarnation = hello->incarnation;
	l->boot = 0;
	route_note_boot(l->route, &l->to, v == HELLO_WELCOME || v == HELLO_DIVERTED ? hello->boot : 0);
	if (v != HELLO_WELCOME) {
		/* Use the longest pause, because the reason for a refusal seldom goes away quickly. */
		l->retry = p->options.retry_most;
		l->refused = true;
		l->is_unanswered = false;
		p->events->refused(p->arg, &dialed, etcd_words_of(hello_verdict_text(v)).text);
		if (v == HELLO_FOREIGN)
			p->events->other_cluster(p->arg, hello, &dialed);
		if (v == HELLO_TOO_OLD && p->events->too_old != NULL)
			p->events->too_old(p->arg, hello, &dialed);
		channel_fail(c, "refused");
		return;
	}
	/* This address works, so try it first next time. */
	l->next = addresses_find(&l->route->addresses, &l->to);
	free(l->complaints[l->route_number]);
	l->complaints[l->route_number] = NULL;
	go_up(l, hello);
}

/* The node's own address has waited while this one led there. */
static void nudge_twins(const struct outbound *l)
{
	struct outbound *other;

	TAILQ_FOREACH (other, &l->peer->outbound, entry)
		if (other->incarnation == l->incarnation)
			outbound_nudge(other);
}

static void go_down(struct outbound *l)
{
	struct peer *p = l->peer;
	struct instant now = loop_now(p->loop);
	struct peer_node *n = l->node;

	assert(n->outbound == l);
	if (is_provisional(l))
		nudge_twins(l);
	l->node = NULL;
	/* Reset the pause only if the connection has lasted. Otherwise this node would dial without pause while the
	 * other one closes each connection after its hello. */
	if (instant_between(l->up_since, now).ns >= p->options.retry_most.ns)
		l->retry = p->options.retry_least;
	log_debug("the connection to node %s at %s closed: %s", l->name, l->route->text,
	    channel_reason(l->channel));
	free(l->lost);
	l->lost = xstrdup(channel_reason(l->channel));
	n->outbound = NULL;
	p->events->cannot_reach(p->arg, n->incarnation);
}

static bool has_failed_over_tls(const struct outbound *l)
{
	return l->node == NULL && !l->removed && !l->retired && channel_failed_over_tls(l->channel);
}

/* Has this attempt failed with TLS, which is optional? A node that is only slow gets another try with TLS. A certificate need
 * not name the host of a plain route, so a refusal there is such a failure. */
static bool may_fall_back(const struct outbound *l)
{
	const bool is_optional = l->allows_plain || (l->peer->channel.accepts_plain && !l->refused);

	return is_optional && l->peer->channel.tls != NULL && l->tls_problem == NULL &&
	       has_failed_over_tls(l);
}

static void open_channel(struct outbound *l);

static void on_outbound_over(void *arg, struct channel *c)
{
	struct outbound *l = arg;
	const bool has_timed_out = channel_has_timed_out(c);

	if (may_fall_back(l)) {
		l->tls_problem = xstrdup(channel_reason(c));
		channel_close(c);
		open_channel(l);
		return;
	}
	l->failed_over_tls[l->route_number] = !l->refused && has_failed_over_tls(l);
	if (l->node != NULL)
		go_down(l);
	else if (!l->removed && !l->refused && !l->retired)
		log_unreachable(l, l->tls_problem != NULL ? l->tls_problem : channel_reason(c));
	free(l->tls_problem);
	l->tls_problem = NULL;
	channel_close(c);
	l->channel = NULL;
	if (l->removed)
		outbound_free(l);
	else
		try_again_soon(l, has_timed_out);
}

static const struct channel_events dialed_events = {
	.connected = on_outbound_connected,
	.hello = on_outbound_hello,
	.over = on_outbound_over,
};

struct channel_options outbound_channel_options(const struct outbound *l)
{
	struct channel_options o = l->peer->channel;

	if (l->tls_problem != NULL)
		o.tls = NULL;
	if (l->route != NULL)
		addr_parse(bytes_text(l->route->text), &o.named);
	return o;
}

static void check_dial_later(struct outbound *l)
{
	loop_timer_set(l->again, instant_add(loop_now(l->peer->loop),
				     (struct span){ l->peer->options.hello.ns / (DIAL_CHECKS_MOST + 1) }));
}

/* A machine that is off refuses nothing. Its successor must be called soon, at this address or at another. */
static void check_dial(struct outbound *l)
{
	if (++l->dial_checks >= DIAL_CHECKS_MOST && !channel_was_connected(l->channel)) {
		channel_fail(l->channel, "timed out while connecting");
		return;
	}
	route_look_up(l->route, l->peer->names);
	check_dial_later(l);
}

static void open_channel(struct outbound *l)
{
	const struct channel_options o = outbound_channel_options(l);

	l->greeted = l->refused = l->retired = l->outdated = l->reversed = false;
	l->channel = channel_dial(l->peer->loop, &l->to, &o, &dialed_events, l);
	check_dial_later(l);
}

/* Must this address leave the process to another one? A call would replace that connection, and the other address would then be
 * dialed to replace this one, without end. */
static bool yields_to_twin(const struct outbound *l, uint64_t boot)
{
	const struct outbound *other;

	if (boot != 0 && boot == l->boot && l->is_preferred)
		return false;
	TAILQ_FOREACH (other, &l->peer->outbound, entry)
		if (boot != 0 && other->node != NULL && other->node->known.boot == boot)
			return true;
	return false;
}

/* Has this address led to its own node, which is connected at another one? Then there is nothing to look for. */
static bool is_twin(const struct outbound *l)
{
	if (!yields_to_twin(l, l->boot))
		return false;
	return ask_fit(l) == FIT_MEMBER ||
	       (ask_fit(l) == FIT_POSSIBLE && addr_same(bytes_text(l->claim), bytes_text(l->address)));
}

/* Dials the next address of the present route that may lead to a node without a connection. */
static void dial(struct outbound *l)
{
	const struct route *r = l->route;

	assert(l->channel == NULL && l->node == NULL);
	l->awaits_lookup = false;
	while (l->next < r->addresses.count && yields_to_twin(l, r->boots[l->next]))
		l->next++;
	if (l->next < r->addresses.count) {
		l->to = r->addresses.list[l->next++];
		open_channel(l);
		return;
	}
	if (r->addresses.count == 0)
		log_unreachable(
		    l, r->problem != NULL ? r->problem : "the lookup of its name has not finished yet");
	try_again_soon(l, false);
}

static void on_route_answer(void *arg, struct route *r, bool is_new)
{
	struct outbound *l = arg;

	if (r != l->route)
		return;
	if (is_new)
		l->next = 0;
	if (l->channel == NULL && (is_new || l->awaits_lookup))
		dial(l);
	else if (l->channel != NULL && (l->node == NULL || l->node->is_silent) && !route_has(r, &l->to))
		follow_name(l);
}

/* Asks for the routes each time, because they may change while the address stays. */
static void ask_routes(const struct outbound *l, struct peer_routes *out)
{
	const struct peer *p = l->peer;

	if (p->events->routes != NULL && p->events->routes(p->arg, bytes_text(l->address), out))
		return;
	out->count = 1;
	out->allows_plain[0] = false;
	snprintf(out->list[0], sizeof(out->list[0]), "%s", l->address);
}

static void dial_next_route(struct outbound *l)
{
	struct peer_routes routes;

	ask_routes(l, &routes);
	l->route_count = routes.count;
	l->route_number = l->route != NULL && l->route_number + 1 < l->route_count ? l->route_number + 1 : 0;
	l->allows_plain = routes.allows_plain[l->route_number];
	l->route = &l->routes[l->route_number];
	route_set(l->route, routes.list[l->route_number]);
	l->next = 0;
	/* A slow lookup goes on in the background. It holds up neither the known addresses nor the other routes. */
	l->awaits_lookup = route_look_up(l->route, l->peer->names);
	if (l->awaits_lookup)
		loop_timer_set(l->again, instant_add(loop_now(l->peer->loop), l->peer->options.retry_most));
	else
		dial(l);
}

static void redial(void *arg)
{
	struct outbound *l = arg;

	if (l->node != NULL)
		review_connection(l);
	else if (l->channel != NULL)
		check_dial(l);
	if (l->channel != NULL || !l->peer->spoken)
		return;
	if (is_twin(l)) {
		l->awaits_lookup = false;
		l->retry = l->peer->options.retry_most;
		wait_again(l);
		return;
	}
	/* Try all addresses of the last lookup before the next one. */
	if (l->route != NULL && (l->awaits_lookup || l->next < l->route->addresses.count))
		dial(l);
	else
		dial_next_route(l);
}

struct outbound *outbound_new(struct peer *p, struct bytes address)
{
	struct outbound *l = xcalloc(1, sizeof(*l));

	l->peer = p;
	l->address = bytes_dup_text(address);
	l->retry = p->options.retry_least;
	for (size_t i = 0; i < PEER_ROUTES_MOST; i++)
		l->routes[i] = (struct route){ .on_answer = on_route_answer, .arg = l };
	l->again = loop_timer_new(p->loop, redial, l);
	loop_timer_set(l->again, loop_now(p->loop));
	TAILQ_INSERT_TAIL(&p->outbound, l, entry);
	return l;
}

void outbound_free(struct outbound *l)
{
	TAILQ_REMOVE(&l->peer->outbound, l, entry);
	if (l->node != NULL)
		l->node->outbound = NULL;
	channel_close(l->channel);
	loop_timer_free(l->again);
	free(l->address);
	free(l->name);
	free(l->claim);
	for (size_t i = 0; i < PEER_ROUTES_MOST; i++) {
		route_fini(&l->routes[i]);
		free(l->complaints[i]);
	}
	free(l->lost);
	free(l->tls_problem);
	free(l);
}

void outbound_remove(struct outbound *l)
{
	if (l->channel == NULL) {
		outbound_free(l);
		return;
	}
	l->removed = true;
	channel_fail(l->channel, "no longer wanted");
}

void outbound_nudge(struct outbound *l)
{
	if (l->channel == NULL && !l->awaits_lookup)
		loop_timer_set(l->again, loop_now(l->peer->loop));
}

void outbound_forget_answers(struct outbound *l)
{
	l->boot = 0;
	for (size_t i = 0; i < PEER_ROUTES_MOST; i++)
		memset(l->routes[i].boots, 0, sizeof(l->routes[i].boots));
}

void outbound_retire(struct outbound *l, const char *why)
{
	l->retired = true;
	l->retry = l->peer->options.retry_least;
	channel_fail(l->channel, "%s", why);
}

void outbound_renew(struct outbound *l, const char *why)
{
	l->retry = l->peer->options.retry_least;
	if (l->channel == NULL)
		outbound_nudge(l);
	else if (l->greeted) /* a connection that is still being established will carry the new hello */
		outbound_retire(l, why);
}

/* An address that does not answer may be that of a member that is down. No new node may take its place from another host. */
static bool is_owner_of(const struct outbound *l, const struct channel *c, const struct peer_hello *hello)
{
	char text[ADDRESS_TEXT_BYTES];
	struct addr dialed, caller;

	if (l->peer->events->fit(l->peer->arg, hello, bytes_text(l->address)) == FIT_MEMBER)
		return true;
	return l->to.size > 0 &&
	       addr_parse(bytes_text(address_text(&l->to.storage, l->to.size, text)), &dialed) &&
	       addr_parse(bytes_text(channel_far(c)), &caller) &&
	       strcmp(dialed.host,
		   caller.host + (strncmp(caller.host, MAPPED, strlen(MAPPED)) == 0 ? strlen(MAPPED) : 0)) ==
		   0;
}

static bool is_shut_out_at(const struct outbound *l, const struct channel *c, const struct peer_hello *hello)
{
	struct peer_routes routes;
	bool is_claimed = false, has_failed = false;

	ask_routes(l, &routes);
	for (size_t i = 0; i < routes.count; i++) {
		is_claimed |= bytes_equal(bytes_text(routes.list[i]), hello->peer);
		has_failed |= l->failed_over_tls[i];
	}
	has_failed |= l->is_unanswered && is_owner_of(l, c, hello);
	return is_claimed && has_failed;
}

struct outbound *outbound_find_shut_out(
    struct peer *p, const struct channel *c, const struct peer_hello *hello)
{
	struct outbound *l;

	TAILQ_FOREACH (l, &p->outbound, entry) {
		if (p->options.reverses && !l->removed && is_shut_out_at(l, c, hello))
			return l;
	}
	return NULL;
}

void outbound_take_reverse(
    struct outbound *l, struct channel *c, const struct peer_hello *hello, bool outdated)
{
	free(l->tls_problem);
	l->tls_problem = NULL;
	channel_close(l->channel);
	l->channel = c;
	channel_hand_over(c, &dialed_events, l);
	l->greeted = l->reversed = true;
	l->refused = l->retired = false;
	l->outdated = outdated;
	l->incarnation = hello->incarnation;
	go_up(l, hello);
}
