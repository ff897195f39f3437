#define _GNU_SOURCE
#include <assert.h>
#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/net/addr.h"
#include "common/report/log.h"
#include "common/tls/tls.h"
#include "worker/peer/inbound.h"
#include "worker/peer/outbound.h"
#include "worker/peer/peer_node.h"

/* Far more connections than a cluster needs. The limit bounds the memory that a flood of connections can take. */
#define INBOUND_MOST 256
/* Accept nothing for this long after the process ran out of descriptors. The listening socket stays readable, so the
 * loop would spin without the pause. */
#define ACCEPT_PAUSE_MS 100

struct peer_listener {
	SLIST_ENTRY(peer_listener) entry;
	struct peer *peer;
	int fd;
	bool is_plain;
	struct loop_io *accept;
};

static void free_inbound(struct inbound *g)
{
	struct peer *p = g->peer;

	assert(p->inbound_count > 0);
	TAILQ_REMOVE(&p->inbound, g, entry);
	p->inbound_count--;
	channel_close(g->channel);
	free(g->name);
	free(g);
}

static void replace_inbound(struct peer *p, struct peer_node *n)
{
	struct inbound *old = n->inbound;

	n->inbound = NULL;
	old->node = NULL;
	channel_fail(old->channel, "replaced by a newer connection");
	p->events->lost(p->arg, n->incarnation);
}

static void nudge_outbound(struct peer *p, const struct peer_node *n, const struct peer_hello *hello)
{
	struct outbound *l;

	/* The node is up, so dial it now rather than at the next attempt. */
	TAILQ_FOREACH (l, &p->outbound, entry) {
		const bool is_claimed = addr_same(bytes_text(l->address), hello->peer);

		if (is_claimed && n->outbound == NULL)
			outbound_forget_answers(l);
		if (!is_claimed && l->incarnation != hello->incarnation)
			continue;
		l->is_unanswered = false;
		outbound_nudge(l);
	}
}

static void admit_inbound(struct inbound *g, const struct peer_hello *hello)
{
	struct peer *p = g->peer;

	assert(g->node == NULL);
	/* Report the end of the old connection before the new hello. Otherwise the replica would take it for the end
	 * of the new connection. */
	g->node = peer_node_learn(p, hello);
	if (g->node->inbound != NULL)
		replace_inbound(p, g->node);
	g->node->inbound = g;
	log_debug("node %s connected from %s incarnation=%016" PRIx64, g->name, channel_far(g->channel),
	    hello->incarnation);
	p->events->hello(p->arg, hello, NULL);
	nudge_outbound(p, g->node, hello);
}

static void pass_to_outbound(struct inbound *g, const struct peer_hello *hello, struct peer_hello *reply)
{
	struct outbound *l = outbound_find_shut_out(g->peer, g->channel, hello);

	if (l == NULL) {
		channel_fail(g->channel, "no reverse connection is needed");
		return;
	}
	if (g->peer->options.bars_certificates && channel_is_protected(g->channel)) {
		log_debug(
		    "refusing a reverse connection from node %s: its certificate may be barred", g->name);
		channel_fail(g->channel, "refused");
		return;
	}
	reply->dialed = bytes_text(l->address);
	channel_greet(g->channel, reply);
	outbound_take_reverse(l, g->channel, hello, g->outdated);
	g->channel = NULL;
	free_inbound(g);
}

static void on_inbound_hello(void *arg, struct channel *c, const struct peer_hello *hello)
{
	struct inbound *g = arg;
	struct peer *p = g->peer;
	struct peer_hello reply;
	enum hello_verdict v = peer_node_judge(p, hello, c, NULL, &reply);

	g->name = bytes_dup_text(hello->id);
	if (v == HELLO_WELCOME && hello->reversed) {
		pass_to_outbound(g, hello, &reply);
		return;
	}
	if (v == HELLO_WELCOME || hello_verdict_shared(v))
		channel_greet(c, &reply);
	if (v == HELLO_FOREIGN)
		p->events->other_cluster(p->arg, hello, NULL);
	if (v == HELLO_TOO_OLD && p->events->too_old != NULL)
		p->events->too_old(p->arg, hello, NULL);
	if (v == HELLO_WELCOME)
		admit_inbound(g, hello);
	else
		channel_fail(c, "refused");
}

static void on_inbound_frame(void *arg, struct channel *c, struct bytes frame)
{
	struct inbound *g = arg;

	(void)c;
	g->node->unanswered_since.ns = 0;
	g->node->is_silent = false;
	g->peer->events->frame(g->peer->arg, g->node->incarnation, frame);
}

static void on_inbound_over(void *arg, struct channel *c)
{
	struct inbound *g = arg;
	struct peer *p = g->peer;
	struct peer_node *n = g->node;
	const char *note = channel_failed_over_tls(c) ? p->options.rejection_note : NULL;

	assert(n == NULL || n->inbound == g);
	if (channel_is_from_etcd(c))
		p->transport.etcd_called = loop_now(p->loop);
	if (n != NULL) {
		log_debug("node %s from %s disconnected: %s", g->name, channel_far(c), channel_reason(c));
		n->inbound = NULL;
		outbound_expect_call(n->outbound);
		p->events->lost(p->arg, n->incarnation);
	} else if (g->name == NULL && log_limit_allows(&p->strays, loop_now(p->loop), LOG_LIMIT_REFUSALS))
		(tls_is_refusal(channel_reason(c)) ? log_warnx : log_info)(
		    "a connection from %s to the peer port closed during the handshake: %s%s", channel_far(c),
		    channel_reason(c), note != NULL ? note : "");
	free_inbound(g);
}

static const struct channel_events accepted_events = {
	.hello = on_inbound_hello,
	.frame = on_inbound_frame,
	.over = on_inbound_over,
};

static struct inbound *new_inbound(struct peer *p)
{
	struct inbound *g = xcalloc(1, sizeof(*g));

	g->peer = p;
	TAILQ_INSERT_TAIL(&p->inbound, g, entry);
	p->inbound_count++;
	return g;
}

static void on_reverse_connected(void *arg, struct channel *c)
{
	const struct inbound *g = arg;
	struct peer_hello hello = g->peer->hello;

	hello.reversed = 1;
	channel_greet(c, &hello);
}

/* The far end is judged as on the connection that this node sends on. */
static void on_reverse_hello(void *arg, struct channel *c, const struct peer_hello *hello)
{
	struct inbound *g = arg;
	const struct peer_node *n = peer_node_find(g->peer, g->dialed);
	struct peer_hello unsaid;

	if (hello->incarnation == g->dialed && n != NULL && n->outbound != NULL &&
	    peer_node_judge(g->peer, hello, c, n->outbound, &unsaid) == HELLO_WELCOME)
		admit_inbound(g, hello);
	else
		channel_fail(c, "refused");
}

static const struct channel_events reverse_events = {
	.connected = on_reverse_connected,
	.hello = on_reverse_hello,
	.frame = on_inbound_frame,
	.over = on_inbound_over,
};

/* It goes to the address and has the options by which this node is connected to the other. */
static void dial_reverse(const struct outbound *l)
{
	const struct channel_options o = outbound_channel_options(l);
	struct inbound *g = new_inbound(l->peer);

	g->dialed = l->node->incarnation;
	g->name = xstrdup(l->name);
	g->channel = channel_dial(l->peer->loop, &l->to, &o, &reverse_events, g);
}

static void on_reverse_due(void *arg)
{
	struct peer *p = arg;
	const struct outbound *l;

	TAILQ_FOREACH (l, &p->outbound, entry) {
		if (!outbound_needs_reverse(l))
			continue;
		dial_reverse(l);
		loop_timer_set(p->dial_reverse, instant_add(loop_now(p->loop), p->options.retry_most));
	}
}

/* Chooses a connection to close when there are too many: the oldest without an accepted hello, or else the oldest
 * from a node that this node has not reached by dialing. Anybody can send a hello, so an accepted one proves little.
 * Returns NULL if there is neither. */
static struct inbound *find_expendable(struct peer *p)
{
	struct inbound *g;

	TAILQ_FOREACH (g, &p->inbound, entry) {
		if (g->node == NULL)
			return g;
	}
	TAILQ_FOREACH (g, &p->inbound, entry) {
		if (g->node->outbound == NULL)
			return g;
	}
	return NULL;
}

static bool end_expendable(struct peer *p)
{
	struct inbound *g = find_expendable(p);

	if (g == NULL)
		return false;
	if (g->node != NULL) {
		g->node->inbound = NULL;
		p->events->lost(p->arg, g->node->incarnation);
	}
	free_inbound(g);
	return true;
}

static void add_inbound(const struct peer_listener *l, int fd)
{
	struct peer *p = l->peer;
	struct channel_options o = p->channel;
	struct inbound *g;

	if (p->inbound_count >= INBOUND_MOST && !end_expendable(p)) {
		close(fd);
		return;
	}
	g = new_inbound(p);
	o.accepts_plain |= l->is_plain && p->events->needs_plain(p->arg);
	g->channel = channel_accepted(p->loop, fd, &o, &accepted_events, g);
}

/* Errors that are not handled here, such as ECONNABORTED, concern a single connection. */
static void on_peer_waiting(void *arg)
{
	const struct peer_listener *l = arg;
	struct peer *p = l->peer;
	int fd = accept4(l->fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);

	if (fd != -1)
		add_inbound(l, fd);
	else if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM) {
		if (log_limit_allows(&p->strays, loop_now(p->loop), LOG_LIMIT_REFUSALS))
			log_warn("cannot accept a connection from another node");
		loop_io_read(l->accept, false);
		loop_timer_set(p->accept_again, instant_add(loop_now(p->loop), span_ms(ACCEPT_PAUSE_MS)));
	}
}

static void accept_again(void *arg)
{
	inbound_welcome(arg);
}

void inbound_open(struct peer *p)
{
	TAILQ_INIT(&p->inbound);
	SLIST_INIT(&p->listeners);
	p->accept_again = loop_timer_new(p->loop, accept_again, p);
	p->dial_reverse = loop_timer_new(p->loop, on_reverse_due, p);
}

void inbound_listen(struct peer *p, int fd, bool is_plain)
{
	struct peer_listener *l = xmalloc(sizeof(*l));

	*l = (struct peer_listener){ .peer = p, .fd = fd, .is_plain = is_plain };
	l->accept = loop_io_new(p->loop, fd, on_peer_waiting, NULL, l);
	loop_io_read(l->accept, p->spoken);
	SLIST_INSERT_HEAD(&p->listeners, l, entry);
}

void inbound_close(struct peer *p)
{
	struct peer_listener *l;
	struct inbound *g;

	while ((g = TAILQ_FIRST(&p->inbound)) != NULL)
		free_inbound(g);
	loop_timer_free(p->accept_again);
	loop_timer_free(p->dial_reverse);
	while ((l = SLIST_FIRST(&p->listeners)) != NULL) {
		SLIST_REMOVE_HEAD(&p->listeners, entry);
		loop_io_free(l->accept);
		close(l->fd);
		free(l);
	}
}

void inbound_welcome(struct peer *p)
{
	const struct peer_listener *l;

	SLIST_FOREACH (l, &p->listeners, entry)
		loop_io_read(l->accept, true);
}

void inbound_dismiss(struct peer *p, const char *why)
{
	struct inbound *g;

	TAILQ_FOREACH (g, &p->inbound, entry) {
		if (g->node != NULL || g->dialed != 0)
			channel_fail(g->channel, "%s", why);
	}
}
