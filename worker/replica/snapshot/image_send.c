#include "worker/replica/snapshot/image_send.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/queue.h>

#include "common/report/log.h"
#include "worker/replica/base/nodes.h"
#include "worker/replica/state/state.h"
#include "worker/replica/log/compaction.h"

#define PIECE_BYTES (64 * 1024)
#define WINDOW_BYTES (8 * PIECE_BYTES)
/* Give up after this much silence of the receiver; it is offered another image later. */
#define SILENCE_MS 30000
#define SILENT_ELECTIONS 10 /* the same in election timeouts, while another node waits for an image */
/* Give up if the receiver answers, but has written nothing for this long. */
#define STANDSTILL_MS 600000
/* The log is kept this much longer for a member that has caught up: writes went on meanwhile, and it lacks those. */
#define GRACE_ELECTIONS 10
#define AGAIN_MS 2000
/* The longest time that a backup on the leader may delay an image. */
#define HELD_UP_MS 60000
#define TELL_MS 5000

/* A piece that has not been acknowledged yet. */
struct image_piece {
	uint64_t sequence;
	bool last;
	struct buf frames;
	STAILQ_ENTRY(image_piece) link;
};

/* A member that has received an image, and lacks some of the entries after it or is in its grace period. */
struct catching_up {
	uint64_t peer, from, to;
	struct instant since, until; /* `until` is INSTANT_NEVER while `from` is below `to` */
};

struct image_sender {
	struct scan_user user;
	uint64_t term; /* the fields below belong to this term */
	uint64_t wanted[RAFT_MEMBERS_MAX]; /* the members that need an image, in order */
	size_t wanted_count;
	struct catching_up behind[RAFT_MEMBERS_MAX];
	size_t behind_count;
	uint64_t images; /* how many images were begun since the start */
	uint64_t taken_over; /* how many of them were completed */

	uint64_t peer; /* the receiver of the current image; 0: there is none */
	uint64_t number, index;
	STAILQ_HEAD(, image_piece) pieces;
	size_t waiting_bytes; /* of the pieces */
	/* The number of the next piece to read, to send, and to be acknowledged. */
	uint64_t read, sent, acked;
	uint64_t asked; /* `acked` when the receiver was last asked */
	bool complete; /* the whole state has been read */
	uint64_t bytes; /* read so far */
	struct instant begun, heard, progressed, ask_at, tell_at;
	struct instant rate_at; /* don't read before this time (image_rate) */
	struct instant again_at; /* after a failure, don't begin another image before this time */
	/* Since when a backup has kept a reachable member waiting; INSTANT_NEVER: it does not. */
	struct instant held_up;
};

static void on_slice(struct replica *r, struct scan_user *u, struct bytes frames, bool last);
static void on_broken(struct replica *r, struct scan_user *u, const char *why);

/* The log is needed for an image that is being sent, and for members that catch up after one. */
static uint64_t first_needed_by_images(const struct replica *r)
{
	const struct image_sender *s = r->image_sender;
	uint64_t from = s->peer != 0 ? s->index + 1 : UINT64_MAX;

	for (size_t i = 0; i < s->behind_count; i++)
		if (s->behind[i].from + 1 < from)
			from = s->behind[i].from + 1;
	return from;
}

void image_send_init(struct replica *r)
{
	static const struct log_holder holder = { first_needed_by_images, .yields = false };
	struct image_sender *s = r->image_sender = xcalloc(1, sizeof(*s));

	compaction_add_holder(r, &holder);
	s->user = (struct scan_user){ on_slice, on_broken, NULL };
	STAILQ_INIT(&s->pieces);
	s->held_up = INSTANT_NEVER;
}

static void free_first(struct image_sender *s)
{
	struct image_piece *p = STAILQ_FIRST(&s->pieces);

	STAILQ_REMOVE_HEAD(&s->pieces, link);
	s->waiting_bytes -= p->frames.size;
	buf_free(&p->frames);
	free(p);
}

static void free_pieces(struct image_sender *s)
{
	while (!STAILQ_EMPTY(&s->pieces))
		free_first(s);
	assert(s->waiting_bytes == 0);
}

void image_send_fini(struct replica *r)
{
	free_pieces(r->image_sender);
}

static void stop_image(struct replica *r)
{
	struct image_sender *s = r->image_sender;

	if (s->peer == 0)
		return;
	scan_end(r, &s->user);
	free_pieces(s);
	s->peer = 0;
}

/* ---- members that need an image ---- */

/* Ends everything when the term or the leader changes. A quarantined leader must not send its state, nor what it has
 * read of it before. But it keeps the queue, because raft asks only once in a term: a node can be elected while its state
 * lane is still switching to an image. */
static void follow_term(struct replica *r)
{
	struct image_sender *s = r->image_sender;
	struct raft_view v = raft_view(r->raft);
	uint64_t term = v.role == RAFT_LEADER ? v.term : 0;

	if (term != s->term)
		s->wanted_count = 0;
	else if (r->quarantined == NULL)
		return;
	stop_image(r);
	s->behind_count = 0;
	s->held_up = INSTANT_NEVER;
	s->term = term;
}

static bool is_image_wanted(const struct image_sender *s, uint64_t peer)
{
	for (size_t i = 0; i < s->wanted_count; i++)
		if (s->wanted[i] == peer)
			return true;
	return s->peer == peer;
}

void image_send_wanted(struct replica *r, uint64_t peer)
{
	struct image_sender *s = r->image_sender;

	follow_term(r);
	if (!is_image_wanted(s, peer) && s->wanted_count < RAFT_MEMBERS_MAX)
		s->wanted[s->wanted_count++] = peer;
}

static void unqueue(struct image_sender *s, uint64_t peer)
{
	size_t kept = 0;

	for (size_t i = 0; i < s->wanted_count; i++)
		if (s->wanted[i] != peer)
			s->wanted[kept++] = s->wanted[i];
	s->wanted_count = kept;
}

static bool is_reachable(const struct replica *r, uint64_t peer)
{
	const struct node *a = node_find(r, peer);
	struct raft_peer_view v;

	return a != NULL && a->reachable && raft_peer_view(r->raft, peer, &v) && v.heard.ns != 0 &&
	       !instant_passed(instant_add(v.heard, r->o.election), r->now);
}

static void begin_image(struct replica *r, uint64_t peer)
{
	struct image_sender *s = r->image_sender;

	assert(s->peer == 0 && STAILQ_EMPTY(&s->pieces));
	s->peer = peer;
	s->number = r->identity.start << 32 | ++s->images;
	s->index = scan_index(r);
	s->read = s->sent = s->acked = s->asked = 0;
	s->complete = false;
	s->bytes = 0;
	s->begun = s->heard = s->progressed = s->rate_at = r->now;
	s->ask_at = instant_add(r->now, r->o.election);
	s->tell_at = instant_add(r->now, span_ms(TELL_MS));
	log_info("sending a snapshot to=%016" PRIx64 " index=%" PRIu64, peer, s->index);
}

/* Returns the first reachable member of the queue. Removes nodes that are no longer members. */
static uint64_t next_peer(struct replica *r)
{
	struct image_sender *s = r->image_sender;
	struct raft_peer_view v;
	size_t place = 0;

	while (place < s->wanted_count) {
		if (!raft_peer_view(r->raft, s->wanted[place], &v))
			unqueue(s, s->wanted[place]);
		else if (is_reachable(r, s->wanted[place]))
			return s->wanted[place];
		else
			place++;
	}
	return 0;
}

/* A backup uses the only scan. After a while the backup is aborted: a lagging member weakens the cluster, whereas a
 * backup can also be read from another node. */
static void wait_for_scan(struct replica *r)
{
	struct image_sender *s = r->image_sender;

	if (s->held_up.ns == INSTANT_NEVER.ns)
		s->held_up = r->now;
	else if (instant_passed(instant_add(s->held_up, span_ms(HELD_UP_MS)), r->now))
		scan_break(r, "another member needs the state of this node: ask another node for a backup");
}

static void begin_next(struct replica *r)
{
	struct image_sender *s = r->image_sender;
	uint64_t peer;

	if (s->wanted_count == 0 || !instant_passed(s->again_at, r->now))
		return;
	s->again_at = instant_add(r->now, r->o.heartbeat);
	/* After a start, a leader may not know yet what is committed, and has no state to send. */
	if (r->submitted == 0 || r->is_unconfirmed)
		return;
	if ((peer = next_peer(r)) == 0) {
		s->held_up = INSTANT_NEVER;
	} else if (scan_begin(r, &s->user)) {
		s->held_up = INSTANT_NEVER;
		unqueue(s, peer);
		begin_image(r, peer);
	} else
		wait_for_scan(r);
}

/* ---- one image ---- */

static void fail_image(struct replica *r, const char *why)
{
	struct image_sender *s = r->image_sender;
	uint64_t peer = s->peer;

	log_warnx("could not send the snapshot to=%016" PRIx64 ": %s bytes=%" PRIu64, peer, why, s->bytes);
	stop_image(r);
	s->again_at = instant_add(r->now, span_ms(AGAIN_MS));
	/* The member still needs an image, so it goes back to the queue. */
	image_send_wanted(r, peer);
}

static void on_broken(struct replica *r, struct scan_user *u, const char *why)
{
	(void)u;
	fail_image(r, why);
}

static void on_slice(struct replica *r, struct scan_user *u, struct bytes frames, bool last)
{
	struct image_sender *s = r->image_sender;
	struct image_piece *p = xcalloc(1, sizeof(*p));

	assert(u == &s->user && s->peer != 0);
	p->sequence = s->read++;
	p->last = s->complete = last;
	buf_append(&p->frames, frames);
	STAILQ_INSERT_TAIL(&s->pieces, p, link);
	s->waiting_bytes += frames.size;
	s->bytes += frames.size;
	/* From the planned time on, not from now: a late turn must not lower the rate. */
	if (r->o.image_rate > 0)
		s->rate_at = instant_add(s->rate_at.ns > r->now.ns ? s->rate_at : r->now,
		    (struct span){ (int64_t)(frames.size * 1000000000ULL / r->o.image_rate) });
	metric_add(r->metrics->image_sent_bytes_total, frames.size);
}

static bool send_piece(struct replica *r, uint64_t sequence, bool last, struct bytes frames)
{
	const struct image_sender *s = r->image_sender;
	struct peer_image m = { s->term, s->number, sequence, last, frames };

	wire_put_u8(&r->frame, PEER_IMAGE);
	peer_image_put(&r->frame, &m);
	return send_frame(r, s->peer);
}

static void send_pieces(struct replica *r)
{
	struct image_sender *s = r->image_sender;
	struct image_piece *p;

	STAILQ_FOREACH (p, &s->pieces, link) {
		if (p->sequence < s->sent)
			continue;
		/* The queue is full. The rest follows in a later turn. */
		if (!send_piece(r, p->sequence, p->last, buf_bytes(&p->frames)))
			return;
		s->sent = p->sequence + 1;
	}
}

/* Asks the receiver how many pieces it has written. It may have ignored some, because it knew no leader or was still
 * finishing another image, and doesn't ask for them itself. If two questions in a row find no progress, all
 * unacknowledged pieces are sent again. */
static void ask_how_far(struct replica *r)
{
	struct image_sender *s = r->image_sender;

	if (!instant_passed(s->ask_at, r->now))
		return;
	s->ask_at = instant_add(r->now, r->o.election);
	if (s->asked == s->acked && s->sent > s->acked)
		s->sent = s->acked;
	s->asked = s->acked;
	send_piece(r, s->read, false, (struct bytes){ NULL, 0 });
}

static void log_sending(struct replica *r)
{
	struct image_sender *s = r->image_sender;

	if (!instant_passed(s->tell_at, r->now))
		return;
	s->tell_at = instant_add(r->now, span_ms(TELL_MS));
	log_info("still sending the snapshot to=%016" PRIx64 " bytes=%" PRIu64 " after=%" PRId64 "s", s->peer,
	    s->bytes, span_to_ms(instant_between(s->begun, r->now)) / 1000);
}

/* How long to wait for a silent receiver. While another member waits, that is much shorter: a node that was wiped
 * comes back with a new incarnation, and would wait behind its former one. */
static struct span image_timeout(struct replica *r)
{
	struct image_sender *s = r->image_sender;

	for (size_t i = 0; i < s->wanted_count; i++)
		if (is_reachable(r, s->wanted[i]))
			return span_times(r->o.election, SILENT_ELECTIONS);
	return span_ms(SILENCE_MS);
}

static void send_on(struct replica *r)
{
	struct image_sender *s = r->image_sender;
	struct raft_peer_view v;

	assert(s->acked <= s->sent && s->sent <= s->read);
	if (!raft_peer_view(r->raft, s->peer, &v)) {
		stop_image(r); /* it is no longer a member */
		return;
	}
	if (instant_passed(instant_add(s->heard, image_timeout(r)), r->now)) {
		fail_image(r, "the receiver is not responding");
		return;
	}
	if (instant_passed(instant_add(s->progressed, span_ms(STANDSTILL_MS)), r->now)) {
		fail_image(r, "the receiver is making no progress");
		return;
	}
	if (!s->complete && s->waiting_bytes < WINDOW_BYTES && instant_passed(s->rate_at, r->now))
		scan_want(r, &s->user, PIECE_BYTES);
	send_pieces(r);
	ask_how_far(r);
	log_sending(r);
}

static void acknowledged(struct replica *r, uint64_t next)
{
	struct image_sender *s = r->image_sender;

	if (next <= s->acked || next > s->read)
		return;
	while (!STAILQ_EMPTY(&s->pieces) && STAILQ_FIRST(&s->pieces)->sequence < next)
		free_first(s);
	s->acked = next;
	if (s->sent < next)
		s->sent = next;
	s->progressed = r->now;
}

static void finish_image(struct replica *r, uint64_t index)
{
	struct image_sender *s = r->image_sender;
	uint64_t peer = s->peer;

	log_info("the snapshot was installed by=%016" PRIx64 " index=%" PRIu64 " bytes=%" PRIu64
		 " after=%" PRId64 "ms",
	    peer, index, s->bytes, span_to_ms(instant_between(s->begun, r->now)));
	metric_add(r->metrics->images_sent_total, 1);
	s->taken_over++;
	stop_image(r);
	/* From now on compaction must spare the entries after the image (first_needed_by_images()). */
	if (s->behind_count < RAFT_MEMBERS_MAX)
		s->behind[s->behind_count++] =
		    (struct catching_up){ peer, index, raft_view(r->raft).last.index, r->now, INSTANT_NEVER };
	raft_image_over(r->raft, peer, index, r->now);
}

void on_image_ack(struct replica *r, uint64_t from, const struct peer_image_ack *m)
{
	struct image_sender *s = r->image_sender;

	if (s->peer == 0 || from != s->peer || m->number != s->number)
		return;
	s->heard = r->now;
	s->ask_at = instant_add(r->now, r->o.election);
	switch ((enum image_state)m->state) {
	case IMAGE_UNDER_WAY:
		acknowledged(r, m->next);
		return;
	case IMAGE_DONE:
		finish_image(r, m->index);
		return;
	case IMAGE_REFUSED:
		fail_image(r, "the receiver refused it");
		return;
	}
}

void image_send_reconnected(struct replica *r, uint64_t peer)
{
	struct image_sender *s = r->image_sender;

	if (s->peer == peer)
		s->sent = s->acked;
}

/* ---- members that catch up after an image ---- */

/* Forgets members that have caught up. Those that are away or full are forgotten, too, or the log could never be compacted;
 * they may need another image. */
static void look_after(struct replica *r)
{
	struct image_sender *s = r->image_sender;
	size_t kept = 0;

	for (size_t i = 0; i < s->behind_count; i++) {
		struct catching_up c = s->behind[i];
		struct raft_peer_view v;

		if (!raft_peer_view(r->raft, c.peer, &v) ||
		    instant_passed(instant_add(v.heard, span_ms(SILENCE_MS)), r->now))
			continue;
		if (v.match > c.from)
			c.from = v.match;
		/* A member that was full needs a while to remove its old state. */
		if (v.space != RAFT_SPACE_ENOUGH &&
		    instant_passed(instant_add(c.since, span_ms(SILENCE_MS)), r->now))
			continue;
		if (c.from >= c.to && c.until.ns == INSTANT_NEVER.ns)
			c.until = instant_add(r->now, span_times(r->o.election, GRACE_ELECTIONS));
		if (!instant_passed(c.until, r->now) && !is_image_wanted(s, c.peer))
			s->behind[kept++] = c;
	}
	s->behind_count = kept;
}

/* ---- turns ---- */

void image_send_turn(struct replica *r)
{
	follow_term(r);
	if (r->image_sender->term == 0 || r->quarantined != NULL)
		return;
	look_after(r);
	/* This state may be the wrong one, and its receiver would serve from it. During the dispute, that node serves nothing. */
	if (r->is_unconfirmed && r->image_sender->peer != 0)
		fail_image(r, "this node's state must first be compared with the quorum's");
	if (r->image_sender->peer == 0)
		begin_next(r);
	if (r->image_sender->peer != 0)
		send_on(r);
}

struct instant image_send_deadline(const struct replica *r)
{
	const struct image_sender *s = r->image_sender;
	struct instant at = INSTANT_NEVER;

	if (s->peer == 0)
		return s->wanted_count > 0 && r->quarantined == NULL ? s->again_at : at;
	at = s->ask_at;
	if (!s->complete && s->waiting_bytes < WINDOW_BYTES && s->rate_at.ns > r->now.ns)
		at = instant_least(at, s->rate_at);
	return at;
}

uint64_t image_send_installed(const struct replica *r)
{
	return r->image_sender->taken_over;
}

bool image_send_is_on(const struct replica *r)
{
	const struct image_sender *s = r->image_sender;

	return s->peer != 0 || s->wanted_count > 0 || s->behind_count > 0;
}
