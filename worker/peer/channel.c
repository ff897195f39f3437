#include <assert.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "common/net/byte_stream.h"
#include "common/report/etcd_words.h"
#include "worker/peer/channel.h"
#include "worker/peer/frame.h"
#include "worker/peer/frame_reader.h"
#include "worker/peer/send_queues.h"
#include "worker/peer/tcp_options.h"

/* The bytes taken from the queues at a time. An urgent frame cannot overtake them, so they are few. */
#define READY_BYTES ((size_t)64 * 1024)

enum phase { PHASE_CONNECT, PHASE_HANDSHAKE, PHASE_HELLO, PHASE_FRAMES, PHASE_OVER };

struct channel {
	struct loop *loop;
	struct loop_io *io;
	struct loop_timer *timer; /* the deadline of the hello; after the end, calls `over` */
	struct byte_stream *stream; /* NULL: there is no socket, or the handshake has it */
	struct handshake *handshake; /* NULL outside PHASE_HANDSHAKE */
	struct channel_options options;
	bool dialed, connected, timed_out;
	bool heard; /* a byte has arrived */
	bool far_requires_tls, far_is_etcd;
	enum phase phase;
	struct frame_reader reader;
	struct send_queues send_queues;
	struct send_buffer out; /* frames taken from the queues, until the kernel has accepted them */
	bool blocked; /* the kernel's buffer is full */
	unsigned watched; /* the events that the loop watches for: enum byte_stream_event */
	const struct channel_events *events;
	void *arg;
	char far[ADDRESS_TEXT_BYTES];
	char reason[160];
};

static struct channel_traffic traffic;

struct channel_traffic channel_traffic(void)
{
	return traffic;
}

static void enter_channel_phase(struct channel *c, enum phase phase)
{
	assert(phase > c->phase);
	c->phase = phase;
	traffic.changes++;
}

static unsigned next_steps(const struct channel *c)
{
	switch (c->phase) {
	case PHASE_CONNECT:
		return STREAM_WRITE;
	case PHASE_HANDSHAKE:
	case PHASE_OVER:
		return 0;
	case PHASE_HELLO:
	case PHASE_FRAMES:
		break;
	}
	return c->blocked ? STREAM_READ | STREAM_WRITE : STREAM_READ;
}

/* Call it after each read or write: the stream may then wait for other events than before. */
static void watch_channel(struct channel *c)
{
	unsigned events = byte_stream_wants(c->stream, next_steps(c));

	if (events == c->watched)
		return;
	c->watched = events;
	loop_io_read(c->io, (events & STREAM_READ) != 0);
	loop_io_write(c->io, (events & STREAM_WRITE) != 0);
}

void channel_fail(struct channel *c, const char *format, ...)
{
	va_list ap;

	if (c->phase == PHASE_OVER)
		return;
	va_start(ap, format);
	snprintf(c->reason, sizeof(c->reason), "%.*s", (int)sizeof(c->reason) - 1,
	    etcd_words_vprintf(format, ap).text);
	va_end(ap);
	enter_channel_phase(c, PHASE_OVER);
	handshake_cancel(c->handshake);
	c->handshake = NULL;
	if (c->stream != NULL)
		watch_channel(c);
	/* The owner frees the channel in `over`, and the caller may still use it. So `over` waits for the next
	 * turn. */
	loop_timer_set(c->timer, loop_now(c->loop));
}

static void on_channel_timer(void *arg)
{
	struct channel *c = arg;

	c->timed_out |= c->phase < PHASE_FRAMES;
	switch (c->phase) {
	case PHASE_CONNECT:
		channel_fail(c, "timed out while connecting");
		break;
	case PHASE_HANDSHAKE:
		channel_fail(c, "the TLS handshake timed out");
		break;
	case PHASE_HELLO:
		channel_fail(c, "timed out waiting for the peer's hello");
		break;
	case PHASE_FRAMES:
		break;
	case PHASE_OVER:
		c->events->over(c->arg, c);
		break;
	}
}

static void fail_by_errno(struct channel *c, int error)
{
	channel_fail(c, "%s", tls_stream_error(c->stream, error));
}

/* The far end learns from the magic whether this node speaks TLS. A new socket always has room for it. */
static void refuse_with_magic(struct channel *c, const char *magic, const char *why)
{
	byte_stream_write(c->stream, &(struct iovec){ (void *)(uintptr_t)magic, FRAME_MAGIC_BYTES }, 1);
	channel_fail(c, "%s", etcd_words_of(why).text);
}

/* `first` is what has arrived in place of the magic. */
static void refuse_protocol(struct channel *c, struct bytes first)
{
	c->far_requires_tls = c->dialed && memcmp(first.data, FRAME_MAGIC_TLS, first.size) == 0;
	/* How a request for /raft/stream or /raft/probing begins. */
	c->far_is_etcd = bytes_equal(first, bytes_text("GET /raf"));
	if (c->far_requires_tls)
		channel_fail(c, "the other side requires TLS: this node needs the cluster's [peer] "
				"secret_file or a tls_certificate");
	else if (c->options.tls == NULL && tls_stream_begins(first.data[0]))
		refuse_with_magic(c, FRAME_MAGIC,
		    "the other side speaks TLS, and this node has no [peer] secret_file or tls_certificate");
	else
		channel_fail(c, "the other side speaks another protocol");
}

static void begin_frames(struct channel *c, const struct peer_hello *hello)
{
	loop_timer_set(c->timer, INSTANT_NEVER);
	enter_channel_phase(c, PHASE_FRAMES);
	c->events->hello(c->arg, c, hello);
}

static void deliver(struct channel *c)
{
	union frame_input input;

	while (c->phase != PHASE_OVER)
		switch (frame_reader_next(&c->reader, &input)) {
		case INPUT_INCOMPLETE:
			return;
		case INPUT_HELLO:
			begin_frames(c, &input.hello);
			break;
		case INPUT_FRAME:
			assert(c->phase == PHASE_FRAMES);
			c->events->frame(c->arg, c, input.bytes);
			break;
		case INPUT_WRONG_MAGIC:
			refuse_protocol(c, input.bytes);
			break;
		case INPUT_MALFORMED:
			channel_fail(c, "%s", input.problem);
			break;
		}
}

static void read_channel(struct channel *c)
{
	size_t room;
	uint8_t *to = frame_reader_reserve(&c->reader, &room);
	ssize_t got = byte_stream_read(c->stream, to, room);

	if (got > 0) {
		c->heard = true;
		frame_reader_filled(&c->reader, (size_t)got);
		traffic.received += (size_t)got;
		deliver(c);
	} else if (got == 0)
		channel_fail(c, "closed by the other side");
	else if (errno != EAGAIN && errno != EINTR)
		fail_by_errno(c, errno);
	watch_channel(c);
}

static void on_channel_readable(void *arg);
static void on_channel_writable(void *arg);

static void attach_stream(struct channel *c, struct byte_stream *stream)
{
	c->stream = stream;
	c->watched = STREAM_READ;
	c->io = loop_io_new(c->loop, stream->fd, on_channel_readable, on_channel_writable, c);
	watch_channel(c);
}

static void begin_hellos(struct channel *c)
{
	enter_channel_phase(c, PHASE_HELLO);
	watch_channel(c);
	if (c->dialed)
		c->events->connected(c->arg, c);
}

static void on_peer_handshake(void *arg, struct byte_stream *stream, const char *problem)
{
	struct channel *c = arg;

	c->handshake = NULL;
	c->heard = stream != NULL || problem != NULL;
	if (!c->heard && c->dialed)
		problem = HANDSHAKE_CLOSED;
	if (stream == NULL) {
		channel_fail(c, "%s", problem != NULL ? problem : "closed by the other side");
		return;
	}
	attach_stream(c, stream);
	if (tls_stream_is(stream) || c->options.accepts_plain)
		begin_hellos(c);
	else
		refuse_with_magic(
		    c, FRAME_MAGIC_TLS, "the other side does not speak TLS, and this node requires it");
}

static void begin_connection(struct channel *c)
{
	const struct channel_options *o = &c->options;

	c->connected = true;
	if (o->tls == NULL) {
		begin_hellos(c);
		return;
	}
	enter_channel_phase(c, PHASE_HANDSHAKE);
	loop_io_free(c->io);
	c->io = NULL;
	if (c->dialed)
		c->handshake =
		    handshake_dial(o->handshakes, c->stream, o->tls, &o->named, on_peer_handshake, c);
	else
		c->handshake = handshake_accept(o->handshakes, c->stream, o->tls, on_peer_handshake, c);
	c->stream = NULL;
}

static void finish_connecting(struct channel *c)
{
	int error = 0;
	socklen_t size = sizeof(error);

	if (getsockopt(c->stream->fd, SOL_SOCKET, SO_ERROR, &error, &size) == -1)
		error = errno;
	if (error != 0) {
		fail_by_errno(c, error);
		return;
	}
	begin_connection(c);
}

/* An encrypting stream may have to read before it can write, and the other way round. So byte_stream_wants() tells
 * which of the two this event is for. */
static void on_channel_event(struct channel *c, unsigned event)
{
	if (c->phase == PHASE_OVER)
		return;
	if (c->phase == PHASE_CONNECT) {
		finish_connecting(c);
	} else if (c->blocked && byte_stream_wants(c->stream, STREAM_WRITE) == event) {
		c->blocked = false;
		channel_flush(c);
		watch_channel(c);
	} else
		read_channel(c);
}

static void on_channel_readable(void *arg)
{
	on_channel_event(arg, STREAM_READ);
}

static void on_channel_writable(void *arg)
{
	on_channel_event(arg, STREAM_WRITE);
}

/* Moves frames from the queues to `out`. Returns false if there is nothing to send. */
static bool make_ready(struct channel *c)
{
	while (c->send_queues.count > 0 && send_buffer_rest(&c->out).size < READY_BYTES)
		send_queues_next(&c->send_queues, &c->out.all);
	return send_buffer_rest(&c->out).size > 0;
}

void channel_flush(struct channel *c)
{
	while (c->phase >= PHASE_HELLO && c->phase != PHASE_OVER && !c->blocked && make_ready(c)) {
		const struct iovec ready = { c->out.all.data + c->out.from, send_buffer_rest(&c->out).size };
		ssize_t put = byte_stream_write(c->stream, &ready, 1);

		if (put > 0) {
			traffic.sent += (size_t)put;
			send_buffer_drop(&c->out, (size_t)put);
		} else if (errno == EAGAIN) {
			c->blocked = true;
			watch_channel(c);
		} else if (errno != EINTR)
			fail_by_errno(c, errno);
	}
}

bool channel_send(struct channel *c, struct rope frame, size_t queue_most)
{
	size_t waits = send_queues_unsent(&c->send_queues, traffic_class(frame.text)),
	       size = rope_size(frame);

	assert(size <= PEER_FRAME_BYTES_TAKEN);
	if (c->phase == PHASE_OVER || (waits > 0 && (waits > queue_most || size > queue_most - waits)))
		return false;
	send_queues_put(&c->send_queues, frame);
	return true;
}

size_t channel_unsent(const struct channel *c, enum traffic_class class)
{
	return send_queues_unsent(&c->send_queues, class);
}

void channel_greet(struct channel *c, const struct peer_hello *hello)
{
	struct buf frame = { 0 };

	assert(c->phase >= PHASE_HELLO && c->out.all.size == 0);
	wire_put_u8(&frame, PEER_HELLO);
	peer_hello_put(&frame, hello);
	/* These bypass the queues, because they must come before all other frames. */
	buf_append(&c->out.all, bytes_of(FRAME_MAGIC, FRAME_MAGIC_BYTES));
	frame_put(&c->out.all, buf_bytes(&frame));
	buf_free(&frame);
	channel_flush(c);
}

void channel_hand_over(struct channel *c, const struct channel_events *events, void *arg)
{
	c->events = events;
	c->arg = arg;
	c->reader.hello_only = events->frame == NULL;
}

static struct channel *new_channel(struct loop *l, int fd, const struct address *far,
    const struct channel_options *o, const struct channel_events *events, void *arg)
{
	struct channel *c = xcalloc(1, sizeof(*c));
	char text[ADDRESS_TEXT_BYTES];

	c->loop = l;
	c->options = *o;
	tls_ref(o->tls);
	channel_hand_over(c, events, arg);
	snprintf(c->far, sizeof(c->far), "%s", address_text(&far->storage, far->size, text));
	c->timer = loop_timer_new(l, on_channel_timer, c);
	loop_timer_set(c->timer, instant_add(loop_now(l), o->timeout));
	if (fd != -1) {
		tcp_options_set(fd);
		attach_stream(c, byte_stream_socket(fd));
	}
	return c;
}

struct channel *channel_accepted(
    struct loop *l, int fd, const struct channel_options *o, const struct channel_events *events, void *arg)
{
	const struct address far = address_far(fd);
	struct channel *c = new_channel(l, fd, &far, o, events, arg);

	begin_connection(c);
	return c;
}

struct channel *channel_dial(struct loop *l, const struct address *to, const struct channel_options *o,
    const struct channel_events *events, void *arg)
{
	const struct sockaddr *a = (const struct sockaddr *)&to->storage;
	int fd = socket(a->sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0), error = errno;
	struct channel *c = new_channel(l, fd, to, o, events, arg);

	c->dialed = true;
	if (fd == -1) {
		channel_fail(c, "%s", strerror(error));
		return c;
	}
	/* If the machine lacks that address, the one that the kernel chooses may still do. */
	if (o->source.size > 0 && o->source.storage.ss_family == a->sa_family)
		(void)bind(fd, (const struct sockaddr *)&o->source.storage, o->source.size);
	if (connect(fd, a, to->size) == -1 && errno != EINPROGRESS)
		fail_by_errno(c, errno);
	return c;
}

void channel_close(struct channel *c)
{
	if (c == NULL)
		return;
	traffic.changes++;
	loop_io_free(c->io);
	loop_timer_free(c->timer);
	handshake_cancel(c->handshake);
	byte_stream_close(c->stream);
	tls_unref(c->options.tls);
	frame_reader_free(&c->reader);
	buf_free(&c->out.all);
	send_queues_free(&c->send_queues);
	free(c);
}

const char *channel_reason(const struct channel *c)
{
	return c->reason;
}

bool channel_was_connected(const struct channel *c)
{
	return c->connected;
}

bool channel_has_timed_out(const struct channel *c)
{
	return c->timed_out;
}

bool channel_was_hung_up(const struct channel *c)
{
	return c->connected && !c->timed_out && !c->heard;
}

bool channel_is_from_etcd(const struct channel *c)
{
	return c->far_is_etcd;
}

bool channel_failed_over_tls(const struct channel *c)
{
	return c->connected && !c->timed_out && (c->options.tls != NULL || c->far_requires_tls);
}

bool channel_is_protected(const struct channel *c)
{
	return c->stream != NULL && tls_stream_is(c->stream);
}

struct x509_st *channel_certificate(const struct channel *c)
{
	return tls_stream_certificate(c->stream);
}

const char *channel_far(const struct channel *c)
{
	return c->far;
}
