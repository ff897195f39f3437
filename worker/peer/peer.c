#include <errno.h>
#include <inttypes.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/net/addr.h"
#include "common/report/log.h"
#include "worker/peer/caller_names.h"
#include "worker/peer/inbound.h"
#include "worker/peer/outbound.h"
#include "worker/peer/peer_node.h"

#define LISTEN_BACKLOG 128
/* After a change of the protection, one connection ends at a time. The pause lets it come back before the next one
 * ends, so a leader keeps its majority. With many connections the pause is shorter. */
#define RENEW_PAUSE_MS 100
#define RENEW_ALL_MS 1000

static struct peer *peer_of(struct transport *t)
{
	return (struct peer *)t;
}

static void set_hello(struct transport *t, const struct peer_hello *hello)
{
	static const char why[] = "this node belongs to a cluster now, or forwards requests to one";
	struct peer *p = peer_of(t);
	bool first = !p->spoken,
	     changed = p->spoken && (p->hello.cluster != hello->cluster || p->hello.visits != hello->visits);
	struct buf bytes = { 0 };
	struct reader r;
	struct outbound *l;

	peer_hello_put(&bytes, hello);
	buf_free(&p->hello_bytes);
	p->hello_bytes = bytes;
	/* The hello borrows from the copy, not from the caller's memory. */
	r = reader_of(buf_bytes(&p->hello_bytes));
	peer_hello_get(&r, &p->hello);
	p->hello.reverses = p->options.reverses;
	p->spoken = true;
	if (first)
		inbound_welcome(p);
	if (changed)
		inbound_dismiss(p, why);
	if (first || changed)
		TAILQ_FOREACH (l, &p->outbound, entry)
			outbound_renew(l, why);
}

static struct outbound *find_outbound(struct peer *p, struct bytes address)
{
	struct outbound *l;

	TAILQ_FOREACH (l, &p->outbound, entry) {
		if (!l->removed && bytes_equal(bytes_text(l->address), address))
			return l;
	}
	return NULL;
}

static bool is_address_wanted(const struct outbound *l, const struct bytes *addresses, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		if (bytes_equal(bytes_text(l->address), addresses[i]))
			return true;
	}
	return false;
}

static void replace_peers(struct transport *t, const struct bytes *addresses, size_t count)
{
	struct peer *p = peer_of(t);
	struct outbound *l, *next;

	for (l = TAILQ_FIRST(&p->outbound); l != NULL; l = next) {
		next = TAILQ_NEXT(l, entry);
		if (!l->removed && !is_address_wanted(l, addresses, count))
			outbound_remove(l);
		else
			outbound_review(l);
	}
	for (size_t i = 0; i < count; i++) {
		if (find_outbound(p, addresses[i]) == NULL)
			outbound_new(p, addresses[i]);
	}
}

static bool send_peer_frame(struct transport *t, uint64_t incarnation, struct rope frame)
{
	struct peer *p = peer_of(t);
	struct peer_node *n = peer_node_find(p, incarnation);

	/* The answer to a forwarded request is queued without a limit. If it were dropped, the other node would wait
	 * for it in vain. */
	size_t most = frame.text.data[0] == PEER_TELL ? SIZE_MAX : p->options.queue_bytes_max;

	if (n == NULL || n->outbound == NULL || !channel_send(n->outbound->channel, frame, most))
		return false;
	outbound_note_sent(n->outbound);
	loop_batch_ask(p->flush);
	return true;
}

static size_t unsent(struct transport *t, uint64_t incarnation)
{
	struct peer_node *n = peer_node_find(peer_of(t), incarnation);

	return n == NULL || n->outbound == NULL ? 0 : channel_unsent(n->outbound->channel, CLASS_BULK);
}

static const struct transport_ops peer_ops = {
	.set_hello = set_hello,
	.set_peers = replace_peers,
	.send = send_peer_frame,
	.unsent = unsent,
};

static void flush_channels(void *arg)
{
	struct peer *p = arg;
	struct outbound *l;

	TAILQ_FOREACH (l, &p->outbound, entry) {
		if (l->channel != NULL)
			channel_flush(l->channel);
	}
}

static const char protection_changed[] = "this node's secret or certificates have changed";

/* Returns false if there is none. */
static bool end_one_outdated(struct peer *p)
{
	struct outbound *l;
	struct inbound *g;

	TAILQ_FOREACH (g, &p->inbound, entry) {
		if (g->outdated) {
			channel_fail(g->channel, "%s", protection_changed);
			return true;
		}
	}
	TAILQ_FOREACH (l, &p->outbound, entry) {
		if (l->outdated && l->channel != NULL) {
			outbound_retire(l, protection_changed);
			return true;
		}
	}
	return false;
}

static void renew_connections(void *arg)
{
	struct peer *p = arg;

	if (end_one_outdated(p))
		loop_timer_set(p->renew, instant_add(loop_now(p->loop), p->renew_pause));
}

void peer_protect(struct transport *t, struct tls *tls, bool optional)
{
	struct peer *p = peer_of(t);
	int64_t count = (int64_t)p->inbound_count;
	struct outbound *l;
	struct inbound *g;

	tls_unref(p->channel.tls);
	p->channel.tls = tls;
	p->channel.accepts_plain = optional;
	TAILQ_FOREACH (g, &p->inbound, entry)
		g->outdated = true;
	TAILQ_FOREACH (l, &p->outbound, entry) {
		l->outdated = true;
		outbound_nudge(l);
		count++;
	}
	p->renew_pause =
	    span_ms(count * RENEW_PAUSE_MS > RENEW_ALL_MS ? RENEW_ALL_MS / count : RENEW_PAUSE_MS);
	/* At a random moment, because an operator may reload all nodes at once. */
	loop_timer_set(p->renew,
	    instant_add(loop_now(p->loop), span_ms((int64_t)random_below(&p->random, RENEW_PAUSE_MS))));
}

static void count_connection(const struct channel *c, struct peer_connections *sum)
{
	if (channel_is_protected(c))
		sum->tls++;
	else
		sum->plain++;
}

struct peer_connections peer_connections(struct transport *t)
{
	struct peer_connections sum = { 0 };
	const struct peer_node *n;

	TAILQ_FOREACH (n, &peer_of(t)->nodes, entry) {
		if (n->inbound != NULL)
			count_connection(n->inbound->channel, &sum);
		if (n->outbound != NULL)
			count_connection(n->outbound->channel, &sum);
	}
	return sum;
}

struct peer_options peer_options_preset(void)
{
	return (struct peer_options){
		.hello = span_ms(3000),
		.retry_least = span_ms(10),
		.retry_most = span_ms(1000),
		.queue_bytes_max = 16 * 1024 * 1024,
	};
}

int peer_listen(const struct address *a, int *out)
{
	int fd = socket(a->storage.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0), on = 1, error;

	*out = -1;
	if (fd == -1)
		return errno;
	/* The wildcard of IPv6 includes IPv4, whatever net.ipv6.bindv6only says. */
	if (a->storage.ss_family == AF_INET6)
		setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &(int){ 0 }, sizeof(int));
	if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) == -1 ||
	    bind(fd, (const struct sockaddr *)&a->storage, a->size) == -1 ||
	    listen(fd, LISTEN_BACKLOG) == -1) {
		error = errno;
		close(fd);
		return error;
	}
	*out = fd;
	return 0;
}

struct transport *peer_open(
    struct loop *l, int listener, const struct peer_options *o, const struct peer_events *events, void *arg)
{
	struct peer *p = xcalloc(1, sizeof(*p));

	p->transport.ops = &peer_ops;
	p->loop = l;
	p->options = *o;
	p->events = events;
	p->arg = arg;
	p->random.state = o->seed;
	p->channel = (struct channel_options){
		.timeout = o->hello, .source = o->source, .handshakes = handshakes_new(l)
	};
	p->renew = loop_timer_new(l, renew_connections, p);
	p->names = names_new(l);
	p->caller_names = caller_names_new(l);
	p->flush = loop_batch_new(l, flush_channels, p);
	TAILQ_INIT(&p->outbound);
	TAILQ_INIT(&p->nodes);
	inbound_open(p);
	inbound_listen(p, listener, o->is_plain);
	return &p->transport;
}

void peer_add_listener(struct transport *t, int listener, bool is_plain)
{
	inbound_listen(peer_of(t), listener, is_plain);
}

void peer_close(struct transport *t)
{
	struct peer *p = peer_of(t);
	struct outbound *l;

	if (t == NULL)
		return;
	inbound_close(p);
	/* Outbound connections refer to nodes and to lookups of `names`, so they are freed first. */
	while ((l = TAILQ_FIRST(&p->outbound)) != NULL)
		outbound_free(l);
	peer_nodes_free(p);
	handshakes_free(p->channel.handshakes);
	tls_unref(p->channel.tls);
	loop_timer_free(p->renew);
	names_free(p->names);
	caller_names_free(p->caller_names);
	loop_batch_free(p->flush);
	buf_free(&p->hello_bytes);
	free(p);
}
