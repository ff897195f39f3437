#include "worker/replica/snapshot/image_receive.h"

#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/report/log.h"
#include "worker/replica/base/feature_level.h"
#include "worker/replica/base/lies.h"
#include "worker/replica/base/work.h"
#include "worker/kv/image/image.h"
#include "worker/replica/log/compaction.h"
#include "worker/replica/state/state.h"
#include "worker/replica/base/space.h"

/* How much is written between two syncs. A single sync at the end would take as long as the whole transfer. */
#define SYNC_BYTES (64 * 1024 * 1024)
/* While this much waits for the image lane, pieces count as lost. A correct sender's window is much smaller. */
#define WAITING_BYTES_MAX (32 * 1024 * 1024)
/* A sender asks how far the image is, or gives up, within half of this time. */
#define SENDER_SILENCE_MS 60000
/* How long a full node refuses images after one was too large. */
#define FULL_PAUSE_MS_LEAST 2000
#define FULL_PAUSE_MS_MAX 60000

/* A state that is being built from an image. Used by the image lane until it is complete. */
struct incoming {
	struct table *table;
	struct image_load *load;
	uint64_t unsynced; /* bytes */
	enum err error; /* the first one; after it, nothing more is done */
	/* Set when the image is complete: */
	struct kv *kv;
	struct raft_image image;
};

struct receive_work {
	struct work work;
	struct incoming *in;
	struct buf frames;
	enum err result; /* an error that doesn't end the node */
};

enum receiving_phase { RECEIVING_NOTHING, RECEIVING_PIECES, RECEIVING_FINISHES, RECEIVING_INSTALLS };

struct image_receiver {
	enum receiving_phase phase;
	uint64_t from, number; /* identify the image */
	uint64_t next, written; /* the next piece to take; pieces before `written` are on disk */
	struct incoming *in;
	struct instant active; /* when the sender was last heard, or a piece was written */
	size_t waiting_bytes; /* of all work on the lane, also that of abandoned images */
	uint64_t room; /* the bytes that its further pieces may have */
	uint64_t free_before; /* on the filesystem, when it began */
	struct instant refuses_until; /* on a full disk */
	int64_t pause_ms; /* the last such pause */
	uint64_t done_from, done_number, done_index; /* the last image that was completed */
};

/* ---- on the image lane ---- */

static enum err load_pieces(struct replica *r, struct incoming *in, struct bytes frames)
{
	enum err e;

	/* Created here and not when the image begins, because that blocks. */
	if (in->table == NULL) {
		if ((e = tables_make(r->env.tables, &in->table)) != ERR_OK)
			return e;
		in->load = image_load_begin(in->table, r->o.level_most);
	}
	if ((e = image_load_frames(in->load, frames)) != ERR_OK)
		return e;
	in->unsynced += frames.size;
	if (in->unsynced < SYNC_BYTES)
		return ERR_OK;
	in->unsynced = 0;
	return table_checkpoint(in->table);
}

/* Verifies the image and makes the rest of it durable. This happens here because the log lane, which installs it,
 * must not block for long. */
static enum err finish_load(struct incoming *in)
{
	struct buf members = { 0 };
	const struct kv_meta *meta;
	enum err e;

	if ((e = image_load_end(in->load)) != ERR_OK || (e = table_checkpoint(in->table)) != ERR_OK ||
	    (e = kv_open(&in->kv, in->table)) != ERR_OK)
		goto out;
	e = kv_members(in->kv, &in->image.config_index, &members);
	if (e == ERR_NOT_FOUND)
		e = ERR_DAMAGED; /* the state of a cluster always has members */
	if (e != ERR_OK)
		goto out;
	meta = kv_meta(in->kv);
	in->image.pos = (struct raft_pos){ meta->applied_term, meta->applied_index };
	in->image.time_ms = meta->time_ms;
	in->image.config = blob_new(buf_bytes(&members));
	image_load_free(in->load);
	in->load = NULL;
out:
	buf_free(&members);
	return e;
}

/* A damaged image or a full disk doesn't end the node, because it can get another image. An image of an unknown
 * version does end it, but the loop must report that. */
static enum err keep_result(struct receive_work *w, enum err e)
{
	w->in->error = w->result = e;
	return e == ERR_DAMAGED || e == ERR_NO_SPACE || e == ERR_VERSION ? ERR_OK : e;
}

static enum err run_pieces(struct replica *r, struct work *work)
{
	struct receive_work *w = (struct receive_work *)work;

	if ((w->result = w->in->error) != ERR_OK)
		return ERR_OK;
	return keep_result(w, load_pieces(r, w->in, buf_bytes(&w->frames)));
}

static enum err run_finish(struct replica *r, struct work *work)
{
	struct receive_work *w = (struct receive_work *)work;

	(void)r;
	if ((w->result = w->in->error) != ERR_OK)
		return ERR_OK;
	return keep_result(w, finish_load(w->in));
}

static void drop_incoming(struct replica *r, struct incoming *in)
{
	image_load_free(in->load);
	kv_close(in->kv);
	tables_drop(r->env.tables, in->table);
	in->load = NULL;
	in->kv = NULL;
	in->table = NULL;
}

static enum err run_drop_incoming(struct replica *r, struct work *work)
{
	drop_incoming(r, ((struct receive_work *)work)->in);
	return ERR_OK;
}

/* ---- on the loop ---- */

static void take_pieces(struct replica *r, struct work *work);
static void take_finish(struct replica *r, struct work *work);

static void free_incoming(struct replica *r, struct incoming *in)
{
	drop_incoming(r, in);
	blob_unref(in->image.config);
	free(in);
}

static void free_receive(struct replica *r, struct work *work)
{
	struct receive_work *w = (struct receive_work *)work;

	r->image_receiver->waiting_bytes -= sizeof(*w) + w->frames.size;
	buf_free(&w->frames);
	free(w);
}

static void free_drop(struct replica *r, struct work *work)
{
	free_incoming(r, ((struct receive_work *)work)->in);
	free_receive(r, work);
}

#define OF_IMAGE PART_NONE, "receiving a snapshot"
static const struct work_kind pieces_kind = { run_pieces, take_pieces, free_receive, OF_IMAGE };
static const struct work_kind finish_kind = { run_finish, take_finish, free_receive, OF_IMAGE };
static const struct work_kind drop_kind = { run_drop_incoming, NULL, free_drop, OF_IMAGE };

/* A quarantined state holds no entries, but the log must contain those after the image that is to replace it. */
static uint64_t first_needed_by_receiver(const struct replica *r)
{
	return raft_is_quarantined(r->raft) && image_receive_is_on(r) ? 1 : UINT64_MAX;
}

void image_receive_init(struct replica *r)
{
	static const struct log_holder holder = { first_needed_by_receiver, .yields = false };

	compaction_add_holder(r, &holder);
	r->image_receiver = xcalloc(1, sizeof(*r->image_receiver));
}

void image_receive_start(struct replica *r)
{
	r->image_lane = work_lane_new(r, "image", NULL);
}

void image_receive_fini(struct replica *r)
{
	if (r->image_receiver->in != NULL)
		free_incoming(r, r->image_receiver->in);
}

/* Copies the frames. */
static void submit_receive(
    struct replica *r, const struct work_kind *kind, struct incoming *in, struct bytes frames)
{
	struct receive_work *w = xcalloc(1, sizeof(*w));

	w->in = in;
	buf_append(&w->frames, frames);
	r->image_receiver->waiting_bytes += sizeof(*w) + frames.size;
	work_submit(r->image_lane, kind, &w->work);
}

static void abandon_image(struct replica *r)
{
	struct image_receiver *g = r->image_receiver;

	assert(g->phase != RECEIVING_INSTALLS);
	/* Dropped on the lane, which may still be writing to it. */
	if (g->in != NULL)
		submit_receive(r, &drop_kind, g->in, (struct bytes){ NULL, 0 });
	g->in = NULL;
	g->phase = RECEIVING_NOTHING;
	g->from = g->number = 0;
}

static void send_ack(struct replica *r, uint64_t to, const struct peer_image_ack *m)
{
	wire_put_u8(&r->frame, PEER_IMAGE_ACK);
	peer_image_ack_put(&r->frame, m);
	send_frame(r, to);
}

static void say_how_far(struct replica *r)
{
	const struct image_receiver *g = r->image_receiver;
	struct peer_image_ack m = { g->number, g->written, IMAGE_UNDER_WAY, 0 };

	send_ack(r, g->from, &m);
}

static void refuse_image(struct replica *r, uint64_t to, uint64_t number)
{
	struct peer_image_ack m = { number, 0, IMAGE_REFUSED, 0 };

	send_ack(r, to, &m);
}

/* A completed image is remembered, because the acknowledgement may be lost. Then the sender asks again. */
static void say_done(struct replica *r)
{
	const struct image_receiver *g = r->image_receiver;
	struct peer_image_ack m = { g->done_number, 0, IMAGE_DONE, g->done_index };

	send_ack(r, g->done_from, &m);
}

static void conclude_image(struct replica *r, uint64_t index)
{
	struct image_receiver *g = r->image_receiver;

	g->done_from = g->from;
	g->done_number = g->number;
	g->done_index = index;
	g->pause_ms = 0;
	g->phase = RECEIVING_NOTHING;
	g->from = g->number = 0;
	g->in = NULL;
	say_done(r);
}

/* Returns how large an image may be. A full node takes one that is far smaller than its state, because that ends its lack of space. */
static uint64_t room_for_image(const struct replica *r)
{
	const struct space_view *s = space_of(r);
	uint64_t state_bytes = r->state_size.bytes;

	if (s->left == RAFT_SPACE_ENOUGH)
		return UINT64_MAX;
	if (s->left == RAFT_SPACE_NONE || !instant_passed(r->image_receiver->refuses_until, r->now) ||
	    s->seen.free + s->seen.held + state_bytes / 2 < s->marks.again + s->marks.ballast)
		return 0;
	/* A state takes up to twice the bytes of its image. */
	return MIN(s->seen.free / 3, state_bytes / 4);
}

static void pause_images(struct replica *r)
{
	struct image_receiver *g = r->image_receiver;

	g->pause_ms = MIN(MAX(2 * g->pause_ms, FULL_PAUSE_MS_LEAST), FULL_PAUSE_MS_MAX);
	g->refuses_until = instant_add(r->now, span_ms(g->pause_ms));
}

static void begin_incoming(struct replica *r, uint64_t from, const struct peer_image *m)
{
	struct image_receiver *g = r->image_receiver;

	log_info("receiving a snapshot from=%016" PRIx64 " applied=%" PRIu64, from, r->meta.applied_index);
	g->from = from;
	g->number = m->number;
	g->next = g->written = 0;
	g->room = room_for_image(r);
	g->free_before = space_of(r)->seen.free;
	g->phase = RECEIVING_PIECES;
	g->in = xcalloc(1, sizeof(*g->in));
	g->in->image.term = m->term;
}

/* Handles a piece of another image than the current one, or a question about a completed one. Returns true if the
 * image has been begun. */
static bool take_up_image(struct replica *r, uint64_t from, const struct peer_image *m)
{
	struct image_receiver *g = r->image_receiver;

	/* No answer: the leader asks again in a moment. A quarantined node's log may be just being compacted beyond
	 * the image's index. */
	if (g->phase == RECEIVING_INSTALLS || compaction_is_out(r) || state_is_switching(r))
		return false;
	if (from == g->done_from && m->number == g->done_number) {
		say_done(r);
		return false;
	}
	/* The half that its sender has given up may be what fills the disk. */
	if (g->phase == RECEIVING_PIECES && m->number > g->number)
		abandon_image(r);
	/* Only the first piece can begin an image. */
	if (m->sequence != 0 || m->frames.size == 0 || room_for_image(r) < m->frames.size) {
		refuse_image(r, from, m->number);
		return false;
	}
	/* A new image replaces an incomplete one, whose sender has given up or no longer leads. */
	abandon_image(r);
	begin_incoming(r, from, m);
	return true;
}

void on_image(struct replica *r, uint64_t from, const struct peer_image *m)
{
	struct image_receiver *g = r->image_receiver;
	struct raft_view v;

	if (!takes_part(r))
		return;
	v = raft_view(r->raft);
	if (v.leader != from || v.term != m->term)
		return;
	if (g->waiting_bytes > WAITING_BYTES_MAX) {
		lies_doubt(r, from, "IMAGE", "too many pieces are waiting for the disk");
		return;
	}
	if ((from != g->from || m->number != g->number) && !take_up_image(r, from, m))
		return;
	g->active = r->now;
	/* Not the expected piece: the acknowledgement tells the sender where to continue. */
	if (g->phase != RECEIVING_PIECES || m->frames.size == 0 || m->sequence != g->next) {
		say_how_far(r);
		return;
	}
	if (m->frames.size > g->room) {
		pause_images(r);
		refuse_image(r, g->from, g->number);
		abandon_image(r);
		return;
	}
	g->room -= m->frames.size;
	g->next++;
	submit_receive(r, &pieces_kind, g->in, m->frames);
	if (m->last) {
		g->phase = RECEIVING_FINISHES;
		submit_receive(r, &finish_kind, g->in, (struct bytes){ NULL, 0 });
	}
}

static void give_up_image(struct replica *r, enum err e)
{
	struct image_receiver *g = r->image_receiver;

	/* image_load_why() is safe here: after an error the lane doesn't use `load` any more. */
	log_warnx("could not use the snapshot: %s%s%s pieces=%" PRIu64, err_text(e),
	    g->in->load != NULL ? ": " : "", g->in->load != NULL ? image_load_why(g->in->load) : "",
	    g->written);
	if (e == ERR_NO_SPACE) {
		pause_images(r);
		space_call_too_little(r, g->free_before, g->refuses_until);
	}
	refuse_image(r, g->from, g->number);
	abandon_image(r);
}

/* The image is complete and durable. Raft decides whether it is newer than the state. */
static void install_image(struct replica *r)
{
	struct image_receiver *g = r->image_receiver;
	struct incoming *in = g->in;
	const char *lie = lies_in_image(r, &in->image);

	if (lie != NULL || !takes_part(r)) {
		if (lie != NULL)
			lies_refuse(r, g->from, "IMAGE", lie);
		refuse_image(r, g->from, g->number);
		abandon_image(r);
	} else if (raft_install(r->raft, &in->image, r->now)) {
		g->phase = RECEIVING_INSTALLS;
	} else {
		uint64_t index = in->image.pos.index;

		log_debug("the received snapshot is not newer than this node's state index=%" PRIu64
			  " applied=%" PRIu64,
		    index, r->meta.applied_index);
		conclude_image(r, index);
		submit_receive(r, &drop_kind, in, (struct bytes){ NULL, 0 });
	}
}

/* The result of an abandoned image is ignored, unless its version is unknown: that stops the node. */
static bool is_wanted_result(struct replica *r, const struct receive_work *w)
{
	if (w->result == ERR_VERSION && w->in->load != NULL)
		level_stop_at_image(r, image_load_why(w->in->load));
	else if (w->in == r->image_receiver->in && w->result != ERR_OK)
		give_up_image(r, w->result);
	return w->in == r->image_receiver->in && w->result == ERR_OK;
}

static void take_pieces(struct replica *r, struct work *work)
{
	if (!is_wanted_result(r, (struct receive_work *)work))
		return;
	r->image_receiver->written++;
	r->image_receiver->active = r->now;
	say_how_far(r);
}

static void take_finish(struct replica *r, struct work *work)
{
	if (is_wanted_result(r, (struct receive_work *)work))
		install_image(r);
}

struct instant image_receive_deadline(const struct replica *r)
{
	const struct image_receiver *g = r->image_receiver;

	return g->phase == RECEIVING_PIECES ? instant_add(g->active, span_ms(SENDER_SILENCE_MS))
					    : INSTANT_NEVER;
}

void image_receive_turn(struct replica *r)
{
	const struct image_receiver *g = r->image_receiver;

	if (g->phase != RECEIVING_PIECES || (raft_view(r->raft).term == g->in->image.term &&
						!instant_passed(image_receive_deadline(r), r->now)))
		return;
	log_info("discarding an incomplete snapshot because its sender stopped from=%016" PRIx64
		 " pieces=%" PRIu64,
	    g->from, g->written);
	abandon_image(r);
}

bool image_receive_is_on(const struct replica *r)
{
	return r->image_receiver->phase != RECEIVING_NOTHING;
}

struct table *image_receive_table(const struct replica *r)
{
	return r->image_receiver->in->table;
}

struct received_image image_receive_take(struct replica *r)
{
	struct incoming *in = r->image_receiver->in;
	struct received_image image = { in->image.pos, in->table, in->kv };

	assert(r->image_receiver->phase == RECEIVING_INSTALLS);
	log_info("installed a snapshot index=%" PRIu64 " term=%" PRIu64, image.pos.index, image.pos.term);
	metric_add(r->metrics->images_received_total, 1);
	conclude_image(r, image.pos.index);
	in->table = NULL;
	in->kv = NULL;
	free_incoming(r, in);
	return image;
}
