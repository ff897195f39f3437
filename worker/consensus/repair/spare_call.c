#include "worker/consensus/repair/spare_call.h"

#include <fcntl.h>
#include <sys/param.h>
#include <sysexits.h>

#include "config.h"
#include "common/report/log.h"
#include "worker/consensus/peers/more_listeners.h"
#include "worker/consensus/peers/peer_routes.h"
#include "worker/consensus/peers/roster.h"
#include "worker/kv/format/feature.h"
#include "worker/tls/digest.h"

/* Members dial a node that is down about once a second. */
#define CALL_SILENCE_MS 2000
#define OBJECTION_BYTES_MOST 1024

struct spare_call {
	const struct spare_check *q;
	struct raft_config known; /* empty if the members are unknown */
	struct loop *loop;
	struct loop_timer *end;
	struct instant until;
	enum spare_outcome outcome;
	struct buf *text;
	spare_call_fn on_member;
	void *arg;
};

static bool is_own_cluster(const struct spare_call *c, uint64_t cluster)
{
	return cluster != 0 && (c->q->cluster == 0 || cluster == c->q->cluster);
}

/* A leader speaks at each heartbeat, which is shorter than the election timeout. */
static void wait_for_verdict(struct spare_call *c)
{
	struct span silence = span_ms(MAX(CALL_SILENCE_MS, span_to_ms(c->q->conf->raft_election)));

	loop_timer_set(c->end, instant_add(loop_now(c->loop), silence));
}

static enum hello_verdict identify_caller(
    void *arg, const struct peer_hello *hello, const struct peer_evidence *e)
{
	const struct spare_call *c = arg;

	return roster_identify(c->q->conf, c->known.count > 0 ? &c->known : NULL, hello, e);
}

static bool may_caller_be_plain(void *arg)
{
	const struct spare_call *c = arg;

	return peer_routes_need_plain(c->q->conf, &c->known);
}

static void on_caller_hello(void *arg, const struct peer_hello *hello, const struct bytes *dialed)
{
	struct spare_call *c = arg;

	(void)dialed;
	if (!is_own_cluster(c, hello->cluster))
		return;
	c->on_member(c->arg, hello->http);
	if (c->outcome == SPARE_NO_CALL)
		c->outcome = SPARE_NO_LEADER;
}

static enum spare_outcome read_verdict(const struct peer_spare *m)
{
	if (m->incarnation == 0)
		return SPARE_REPLACED;
	return m->objection.size > 0 || m->peers.size == 0 ? SPARE_NEEDED : SPARE_GRANTED;
}

static void on_caller_frame(void *arg, uint64_t from, struct bytes frame)
{
	struct spare_call *c = arg;
	struct reader reader = reader_of(frame);
	struct peer_spare m;

	(void)from;
	/* The loop ends only after this turn, which may bring another voter's objection. */
	if (c->outcome == SPARE_GRANTED || c->outcome == SPARE_REPLACED)
		return;
	if (wire_get_u8(&reader) != PEER_SPARE || !peer_spare_get(&reader, &m) ||
	    !is_own_cluster(c, m.cluster) || m.objection.size > OBJECTION_BYTES_MOST ||
	    m.peers.size > RAFT_MEMBERS_MAX * (size_t)(PEER_TEXT_BYTES_MAX + 2))
		return;
	buf_clear(c->text);
	buf_append(c->text, read_verdict(&m) == SPARE_GRANTED ? m.peers : m.objection);
	if (m.leaderless && read_verdict(&m) == SPARE_NEEDED)
		return;
	c->outcome = read_verdict(&m);
	if (c->outcome == SPARE_NEEDED && !instant_passed(c->until, loop_now(c->loop)))
		wait_for_verdict(c);
	else
		loop_stop(c->loop);
}

static bool has_caller_forgotten(void *arg, const struct peer_hello *hello, struct peer_hello *reply)
{
	(void)arg;
	(void)hello;
	(void)reply;
	return false;
}

static void on_caller_lost(void *arg, uint64_t incarnation)
{
	(void)arg;
	(void)incarnation;
}

static void on_call_end(void *arg)
{
	loop_stop(arg);
}

/* The damaged incarnation must not speak, and the next one does not exist yet. A stand-in says the hello. It is the same at each
 * start, so that a node which is restarted again and again does not fill the others' lists of nodes. */
static void say_damaged_hello(struct transport *t, const struct spare_check *q)
{
	const struct conf *conf = q->conf;
	/* With peer URLs any incarnation at the member's address may return, because a copy may be older than the last repair. */
	const uint64_t stands_for = conf->etcd_peer_urls[0] == '\0' ? q->incarnation : 0;
	struct buf name = { 0 };

	buf_printf(&name, "%s %s", conf->node_id, conf->etcd_peer_urls);
	transport_set_hello(t, &(struct peer_hello){ .version_least = PEER_VERSION_LEAST,
				   .version_most = PEER_VERSION_MOST,
				   .incarnation = digest_etcd_id(buf_bytes(&name)) | 1,
				   .start = 1,
				   .boot = 1,
				   .id = bytes_text(conf->node_id),
				   .peer = bytes_text(conf->peer_advertise),
				   .build = bytes_text(PACKAGE_VERSION),
				   .level = FEATURE_LEVEL_MOST,
				   .damaged = q->keeps_log ? DAMAGE_STATE : DAMAGE_ANY,
				   .stands_for = stands_for,
				   .base_term = q->log_base.term,
				   .base_index = q->log_base.index });
	buf_free(&name);
}

/* The other events are about dialed connections, or need a cluster in this node's hello. */
static const struct peer_events caller_events = {
	.needs_plain = may_caller_be_plain,
	.identify = identify_caller,
	.hello = on_caller_hello,
	.forgot = has_caller_forgotten,
	.frame = on_caller_frame,
	.lost = on_caller_lost,
};

static void take_calls(struct spare_call *c)
{
	const struct conf *conf = c->q->conf;
	struct peer_options o = peer_options_preset();
	int listener = fcntl(c->q->listener, F_DUPFD_CLOEXEC, 0);
	struct more_listeners *more;
	struct transport *t;

	if (listener == -1)
		fatal(EX_OSERR, "cannot listen for the leader");
	o.is_plain = conf_is_peer_listen_plain(conf);
	t = peer_open(c->loop, listener, &o, &caller_events, c);
	more = more_listeners_open(c->loop, conf, t);
	peer_protect(t, tls_for_peers(conf), conf->peer_protect == PROTECT_OFFER);
	say_damaged_hello(t, c->q);
	wait_for_verdict(c);
	loop_run(c->loop);
	more_listeners_free(more);
	peer_close(t);
}

enum spare_outcome spare_call_await(
    const struct spare_check *q, struct instant until, spare_call_fn on_member, void *arg, struct buf *text)
{
	struct spare_call c = { .q = q, .until = until, .text = text, .on_member = on_member, .arg = arg };

	buf_clear(text);
	/* The worker's loop is in the middle of a turn, and the replica that it would call is not open. */
	c.loop = loop_new();
	if (c.q->members != NULL)
		raft_config_get(&c.known, 0, c.q->members);
	c.end = loop_timer_new(c.loop, on_call_end, c.loop);
	take_calls(&c);
	loop_timer_free(c.end);
	loop_free(c.loop);
	raft_config_free(&c.known);
	return c.outcome;
}
