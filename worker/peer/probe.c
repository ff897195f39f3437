#include <assert.h>
#include <stdlib.h>

#include "common/random.h"
#include "worker/peer/channel.h"
#include "worker/peer/probe.h"

struct probe_run {
	struct loop *loop;
	struct names *names;
	struct channel_options channel;
	size_t left; /* names and connections that are under way */
	uint64_t incarnation; /* random, so that no member mistakes it for a node that it knows */
	void (*done)(void *arg);
	void *arg;
};

/* The lookup of a name, or a connection to one of its addresses. */
struct attempt {
	struct probe_run *run;
	struct peer_probe *to;
};

/* A hello without a cluster, which changes nothing for the node that is asked. */
static const struct peer_hello prober = {
	.version_least = PEER_VERSION_LEAST,
	.version_most = PEER_VERSION_MOST,
	.start = 1,
	.id = { (const uint8_t *)"visitor", 7 },
};

static struct attempt *begin_attempt(struct probe_run *r, struct peer_probe *to)
{
	struct attempt *a = xmalloc(sizeof(*a));

	*a = (struct attempt){ r, to };
	r->left++;
	return a;
}

static void end_attempt(struct attempt *a)
{
	if (--a->run->left == 0)
		a->run->done(a->run->arg);
	free(a);
}

static void set_reason(struct peer_probe *to, const char *why)
{
	free(to->why);
	to->why = xstrdup(why);
}

static void on_probe_connected(void *arg, struct channel *c)
{
	struct peer_hello hello = prober;

	hello.incarnation = hello.boot = ((struct attempt *)arg)->run->incarnation;
	channel_greet(c, &hello);
}

static void on_probe_hello(void *arg, struct channel *c, const struct peer_hello *hello)
{
	struct peer_probe *to = ((struct attempt *)arg)->to;

	to->greeted = true;
	to->cluster = hello->cluster;
	to->is_damaged = hello->damaged != DAMAGE_NONE;
	to->parent = hello->parent;
	to->incarnation = hello->incarnation;
	free(to->id);
	to->id = bytes_dup_text(hello->id);
	channel_fail(c, "the probe has identified the node");
}

static void on_probe_over(void *arg, struct channel *c)
{
	struct attempt *a = arg;

	/* Also if the handshake has failed: a member with another secret is alive all the same. A proxy accepts
	 * for a dead one too, but then hangs up. */
	a->to->connected |= channel_was_connected(c) && !channel_was_hung_up(c);
	if (!a->to->greeted)
		set_reason(a->to, channel_reason(c));
	channel_close(c);
	end_attempt(a);
}

static const struct channel_events events = {
	.connected = on_probe_connected,
	.hello = on_probe_hello,
	.over = on_probe_over,
};

static void on_found(void *arg, const struct addresses *found, const char *problem)
{
	struct attempt *a = arg;
	struct channel_options o = a->run->channel;

	addr_parse(bytes_text(a->to->address), &o.named);
	if (problem != NULL)
		set_reason(a->to, problem);
	for (size_t i = 0; problem == NULL && i < found->count; i++)
		channel_dial(a->run->loop, &found->list[i], &o, &events, begin_attempt(a->run, a->to));
	end_attempt(a);
}

struct probe_run *peer_probe_open(struct loop *l, struct span timeout, void (*done)(void *arg), void *arg)
{
	struct probe_run *r = xmalloc(sizeof(*r));

	*r = (struct probe_run){ .loop = l,
		.names = names_new(l),
		.channel = { .timeout = timeout, .handshakes = handshakes_new(l) },
		.incarnation = (random_secret() >> 1) | 1,
		.done = done,
		.arg = arg };
	return r;
}

void peer_probe_start(struct probe_run *r, const struct conf *c, struct peer_probe *list, size_t count)
{
	struct attempt *round;

	assert(r->left == 0 && count > 0);
	tls_unref(r->channel.tls);
	r->channel.tls = tls_for_peers(c);
	r->channel.source = address_of_ip(c->peer_source);
	/* An answer may come at once, and must not end the round. */
	round = begin_attempt(r, NULL);
	for (size_t i = 0; i < count; i++)
		names_ask(r->names, list[i].address, on_found, begin_attempt(r, &list[i]));
	end_attempt(round);
}

static void stop_probe_loop(void *arg)
{
	loop_stop(arg);
}

void peer_probe_run(const struct conf *c, struct peer_probe *list, size_t count, struct span timeout)
{
	struct loop *l = loop_new();
	struct probe_run *r = peer_probe_open(l, timeout, stop_probe_loop, l);

	peer_probe_start(r, c, list, count);
	if (r->left > 0)
		loop_run(l);
	handshakes_free(r->channel.handshakes);
	tls_unref(r->channel.tls);
	names_free(r->names);
	loop_free(l);
	free(r);
}

void peer_probe_free(struct peer_probe *list, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		free(list[i].id);
		free(list[i].why);
	}
}
