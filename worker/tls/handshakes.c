#define _GNU_SOURCE /* POLLRDHUP */
#include "worker/tls/handshakes.h"

#include <assert.h>
#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>

#include "common/os/lane_thread.h"
#include "common/report/metric.h"

/* New handshakes wait while the lane has this many. So those that have begun find the lane nearly free, and end. */
#define RUNNING_MOST 8

enum stage {
	STAGE_SILENT, /* accepted; nothing has arrived */
	STAGE_QUEUED, /* the first bytes have arrived; it waits for its turn */
	STAGE_RUNNING, /* the stream belongs to the lane */
	STAGE_WAITING, /* it has begun, and waits for the far end */
	STAGE_COUNT
};

struct handshake {
	struct job job;
	TAILQ_ENTRY(handshake) link;
	struct handshakes *all;
	enum stage stage;
	struct instant since; /* in this stage */
	struct byte_stream *stream; /* plain until it begins */
	struct tls *tls;
	struct loop_io *io;
	int error; /* the lane's result: 0 or an errno */
	handshake_done *done; /* NULL: cancelled while it was running */
	void *arg;
};

struct handshakes {
	struct loop *loop;
	struct lane *lane; /* NULL: not needed yet */
	struct loop_timer *admit;
	TAILQ_HEAD(handshake_list, handshake) in[STAGE_COUNT]; /* oldest first */
	size_t count[STAGE_COUNT];
	bool newest_next;
};

static struct metric_counter *completed_total, *failed_total; /* NULL: nothing is counted */

void handshakes_count(struct metric_counter *completed, struct metric_counter *failed)
{
	completed_total = completed;
	failed_total = failed;
}

static void unlist_handshake(struct handshake *h)
{
	assert(h->all->count[h->stage] > 0);
	TAILQ_REMOVE(&h->all->in[h->stage], h, link);
	h->all->count[h->stage]--;
}

static void list_handshake(struct handshake *h, enum stage stage)
{
	bool listens = stage == STAGE_SILENT || stage == STAGE_WAITING;
	unsigned events = listens ? byte_stream_wants(h->stream, STREAM_READ) : 0;

	h->stage = stage;
	h->since = loop_now(h->all->loop);
	TAILQ_INSERT_TAIL(&h->all->in[stage], h, link);
	h->all->count[stage]++;
	loop_io_read(h->io, (events & STREAM_READ) != 0);
	loop_io_write(h->io, (events & STREAM_WRITE) != 0);
}

static void move_handshake(struct handshake *h, enum stage stage)
{
	unlist_handshake(h);
	list_handshake(h, stage);
}

/* Closing with unread input resets the connection, and the far end may then miss the alert that says why. */
static void close_refused(struct byte_stream *s)
{
	uint8_t unread[4096];

	recv(s->fd, unread, sizeof(unread), MSG_DONTWAIT);
	byte_stream_close(s);
}

static void end_handshake(struct handshake *h, bool good, const char *problem)
{
	unlist_handshake(h);
	loop_io_free(h->io);
	if (h->stage != STAGE_SILENT && completed_total != NULL)
		metric_add(good ? completed_total : failed_total, 1);
	if (h->done != NULL)
		h->done(h->arg, good ? h->stream : NULL, problem);
	/* Only now, because the stream holds the text of the problem. */
	if (!good)
		close_refused(h->stream);
	tls_unref(h->tls);
	free(h);
}

/* --- the lane --- */

static void run_handshakes(void *arg, struct jobs *jobs)
{
	struct job *job;

	(void)arg;
	STAILQ_FOREACH (job, jobs, link) {
		struct handshake *h = (struct handshake *)job;

		h->error = tls_stream_shake(h->stream) == 0 ? 0 : errno;
	}
}

static void admit_handshakes(void *arg);

static void on_handshake_step(void *arg, struct job *job)
{
	struct handshake *h = (struct handshake *)job;

	assert(h->stage == STAGE_RUNNING);
	if (h->done == NULL)
		end_handshake(h, false, NULL);
	else if (h->error == EAGAIN)
		move_handshake(h, STAGE_WAITING);
	else if (h->error == ECONNRESET || h->error == EPIPE)
		end_handshake(h, false, tls_stream_has_read(h->stream) ? HANDSHAKE_CLOSED : NULL);
	else if (h->error != 0)
		end_handshake(h, false, tls_stream_error(h->stream, h->error));
	else
		end_handshake(h, true, NULL);
	admit_handshakes(arg);
}

static void submit_handshake(struct handshake *h)
{
	struct handshakes *all = h->all;

	assert(h->stage != STAGE_RUNNING);
	if (all->lane == NULL)
		all->lane = lane_thread_new(
		    all->loop, "handshake", (struct lane_work){ run_handshakes, on_handshake_step, all });
	move_handshake(h, STAGE_RUNNING);
	lane_submit(all->lane, &h->job);
}

static void begin_handshake(struct handshake *h, const struct addr *dialed)
{
	h->stream = tls_stream_new(h->stream, h->tls, dialed);
	submit_handshake(h);
}

/* --- whose turn it is --- */

/* Ends the handshake that has waited longest for its far end. False if it is too early for that. */
static bool drop_stalled(struct handshakes *all)
{
	struct handshake *h = TAILQ_FIRST(&all->in[STAGE_WAITING]);
	struct instant due = instant_add(h->since, span_ms(HANDSHAKES_PATIENCE_MS));

	if (!instant_passed(due, loop_now(all->loop))) {
		loop_timer_set(all->admit, due);
		return false;
	}
	end_handshake(h, false,
	    "the other side stalled its TLS handshake, and the limit of 1024 handshakes was reached");
	return true;
}

/* The oldest and the newest take turns. So a client that comes after a flood need not wait for all of it, and none
 * waits for ever. */
static struct handshake *next_queued(struct handshakes *all)
{
	all->newest_next = !all->newest_next;
	return all->newest_next ? TAILQ_FIRST(&all->in[STAGE_QUEUED])
				: TAILQ_LAST(&all->in[STAGE_QUEUED], handshake_list);
}

/* Under overload, clients give up and connect again. Work for their old connections would prolong the overload. */
static void admit_handshake(struct handshake *h)
{
	struct pollfd p = { .fd = h->stream->fd, .events = POLLRDHUP };

	if (poll(&p, 1, 0) == 1)
		end_handshake(h, false, "the other side closed the connection before the TLS handshake");
	else
		begin_handshake(h, NULL);
}

static void admit_handshakes(void *arg)
{
	struct handshakes *all = arg;

	while (all->count[STAGE_QUEUED] > 0 && all->count[STAGE_RUNNING] < RUNNING_MOST) {
		if (all->count[STAGE_RUNNING] + all->count[STAGE_WAITING] < HANDSHAKES_BEGUN_MAX)
			admit_handshake(next_queued(all));
		else if (!drop_stalled(all))
			return;
	}
}

static void look_at_first_byte(struct handshake *h)
{
	uint8_t first;
	ssize_t n = recv(h->stream->fd, &first, 1, MSG_PEEK | MSG_DONTWAIT);

	if (n == 1 && tls_stream_begins(first)) {
		move_handshake(h, STAGE_QUEUED);
		admit_handshakes(h->all);
	} else if (n >= 0 || (errno != EAGAIN && errno != EINTR))
		end_handshake(h, n == 1, NULL);
}

static void on_handshake_event(void *arg)
{
	struct handshake *h = arg;

	if (h->stage == STAGE_SILENT)
		look_at_first_byte(h);
	else
		submit_handshake(h);
}

/* --- the interface --- */

struct handshake *handshake_accept(
    struct handshakes *all, struct byte_stream *socket, struct tls *t, handshake_done *done, void *arg)
{
	struct handshake *h = xmalloc(sizeof(*h));

	*h = (struct handshake){ .all = all, .stream = socket, .tls = tls_ref(t), .done = done, .arg = arg };
	h->io = loop_io_new(all->loop, socket->fd, on_handshake_event, on_handshake_event, h);
	list_handshake(h, STAGE_SILENT);
	return h;
}

struct handshake *handshake_dial(struct handshakes *all, struct byte_stream *socket, struct tls *t,
    const struct addr *to, handshake_done *done, void *arg)
{
	struct handshake *h = handshake_accept(all, socket, t, done, arg);

	/* This node's own connections do not queue behind those of strangers. */
	begin_handshake(h, to);
	return h;
}

void handshake_cancel(struct handshake *h)
{
	if (h == NULL)
		return;
	h->done = NULL;
	if (h->stage != STAGE_RUNNING)
		end_handshake(h, false, NULL);
}

struct handshakes *handshakes_new(struct loop *l)
{
	struct handshakes *all = xcalloc(1, sizeof(*all));

	all->loop = l;
	all->admit = loop_timer_new(l, admit_handshakes, all);
	for (int stage = 0; stage < STAGE_COUNT; stage++)
		TAILQ_INIT(&all->in[stage]);
	return all;
}

void handshakes_free(struct handshakes *all)
{
	if (all == NULL)
		return;
	lane_free(all->lane);
	while (all->count[STAGE_RUNNING] > 0)
		end_handshake(TAILQ_FIRST(&all->in[STAGE_RUNNING]), false, NULL);
	loop_timer_free(all->admit);
	free(all);
}
