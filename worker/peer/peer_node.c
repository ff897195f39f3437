#include <inttypes.h>
#include <stdlib.h>

#include "common/report/etcd_words.h"
#include "common/report/log.h"
#include "worker/peer/caller_names.h"
#include "worker/peer/inbound.h"
#include "worker/peer/outbound.h"
#include "worker/peer/peer_node.h"

#define NODES_MOST 256

struct peer_node *peer_node_find(struct peer *p, uint64_t incarnation)
{
	struct peer_node *n;

	TAILQ_FOREACH (n, &p->nodes, entry) {
		if (n->incarnation == incarnation)
			return n;
	}
	return NULL;
}

static void log_refusal(struct peer *p, struct log_limit *log_limit, const struct peer_hello *h,
    const char *far, enum hello_verdict v)
{
	void (*say)(const char *, ...) = v == HELLO_UNRESOLVED ? log_info : log_warnx;

	if (v == HELLO_SELF || !log_limit_allows(log_limit, loop_now(p->loop), LOG_LIMIT_REFUSALS))
		return;
	(v == HELLO_OLD || v == HELLO_COPY || v == HELLO_FORGOT ? log_errorx : say)(
	    "node %.*s at %s is refused: it %s incarnation=%016" PRIx64 " start=%" PRIu64
	    " cluster=%016" PRIx64,
	    (int)h->id.size, (const char *)h->id.data, far, etcd_words_of(hello_verdict_text(v)).text,
	    h->incarnation, h->start, h->cluster);
}

/* The replica would take the node for the member with that name. A stranger may be a new member that spells the name in another
 * way, but not at an address that the name no longer has. */
static bool is_misled(const struct outbound *l, const struct peer_hello *hello)
{
	const enum peer_fit fit = l->peer->events->fit(l->peer->arg, hello, bytes_text(l->address));

	return l->route->is_name &&
	       (fit == FIT_OTHER_MEMBER || (fit == FIT_STRANGER && l->route->problem != NULL));
}

/* The resolver is asked only if its word would admit the caller. */
static enum hello_verdict identify_peer(
    struct peer *p, const struct peer_hello *hello, struct peer_evidence e)
{
	const enum hello_verdict v = p->events->identify(p->arg, hello, &e);

	e.is_resolved = true;
	if (v == HELLO_UNNAMED && e.dialed == NULL && p->events->identify(p->arg, hello, &e) == HELLO_WELCOME)
		return caller_names_judge(p->caller_names, e.certificate, e.from);
	return v;
}

enum hello_verdict peer_node_judge(struct peer *p, const struct peer_hello *hello, const struct channel *c,
    const struct outbound *dialer, struct peer_hello *reply)
{
	const struct peer_evidence evidence = { dialer != NULL ? dialer->address : NULL,
		channel_is_protected(c), channel_certificate(c), channel_far(c),
		dialer != NULL ? dialer->route->text : NULL, false };
	const char *far = dialer != NULL ? dialer->route->text : channel_far(c);
	struct peer_node *n = peer_node_find(p, hello->incarnation);
	struct hello_known known = n == NULL ? (struct hello_known){ 0 } : n->known;
	struct log_limit *of_strangers = dialer != NULL ? &p->refused_answers : &p->refusals;
	enum hello_verdict v;

	known.lives = n != NULL && n->outbound != NULL;
	known.connected = n != NULL && n->inbound != NULL;
	if ((v = identify_peer(p, hello, evidence)) == HELLO_WELCOME)
		v = hello_check(&p->hello, hello, known);
	if (v == HELLO_WELCOME && dialer != NULL && is_misled(dialer, hello))
		v = HELLO_DIVERTED;
	*reply = p->hello;
	if (hello_is_other_life(v, hello, known) && p->events->forgot(p->arg, hello, reply))
		v = HELLO_FORGOT;
	if (v == HELLO_UNRESOLVED)
		log_refusal(p, &p->strays, hello, far, v);
	else if (v != HELLO_WELCOME)
		log_refusal(p, n != NULL ? &n->refusals : of_strangers, hello, far, v);
	return v;
}

/* If every node has a connection, none is removed: the limits on connections bound the list then. */
static void forget_someone(struct peer *p)
{
	struct peer_node *n;

	TAILQ_FOREACH (n, &p->nodes, entry) {
		if (n->inbound == NULL && n->outbound == NULL) {
			TAILQ_REMOVE(&p->nodes, n, entry);
			p->node_count--;
			free(n);
			return;
		}
	}
}

static struct peer_node *add_peer_node(struct peer *p, uint64_t incarnation)
{
	struct peer_node *n = xcalloc(1, sizeof(*n));

	if (p->node_count >= NODES_MOST)
		forget_someone(p);
	n->incarnation = incarnation;
	TAILQ_INSERT_TAIL(&p->nodes, n, entry);
	p->node_count++;
	return n;
}

struct peer_node *peer_node_learn(struct peer *p, const struct peer_hello *hello)
{
	struct peer_node *n = peer_node_find(p, hello->incarnation);

	if (n == NULL)
		n = add_peer_node(p, hello->incarnation);
	else if (n->known.start < hello->start) {
		if (n->inbound != NULL)
			channel_fail(n->inbound->channel, "the node was restarted");
		if (n->outbound != NULL)
			channel_fail(n->outbound->channel, "the node was restarted");
	}
	/* Remember the last process that this node has dialed, because the new hello may be false (struct
	 * hello_known). */
	if (n->reached && n->known.boot != hello->boot) {
		n->known.before_start = n->known.start;
		n->known.before_boot = n->known.boot;
		n->reached = false;
	}
	n->known.start = hello->start;
	n->known.boot = hello->boot;
	return n;
}

void peer_nodes_free(struct peer *p)
{
	struct peer_node *n;

	while ((n = TAILQ_FIRST(&p->nodes)) != NULL) {
		TAILQ_REMOVE(&p->nodes, n, entry);
		free(n);
	}
}
