#include <assert.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

#include "common/net/byte_stream.h"
#include "common/report/log.h"
#include "worker/peer/channel.h"
#include "worker/peer/frame.h"
#include "worker/peer/send_queues.h"

/* One event reads between these amounts: enough for a batch, but not so much that timers are delayed. */
#define READ_BYTES_LEAST (64 * 1024)
#define READ_BYTES_MOST (256 * 1024)
/* A buffer that has grown beyond this is freed when it is empty. */
#define KEEP_BYTES_MOST (1024 * 1024)
/* The longest frame before a valid hello. Anybody can connect, and must not make this node allocate much. */
#define HELLO_BYTES_MOST (16 * 1024)

/* The kernel ends a connection if sent data stays unacknowledged for this long. Keep-alives detect a dead connection
 * that is idle. */
#define SILENCE_MS 4000
#define KEEPALIVE_IDLE_S 2
#define KEEPALIVE_EVERY_S 1
#define KEEPALIVE_COUNT 3

/* The bytes taken from the queues at a time, and the unsent bytes that the kernel accepts. An urgent frame cannot
 * overtake either, so both are small. */
#define READY_BYTES ((size_t)64 * 1024)
#define NOTSENT_BYTES (64 * 1024)

enum phase { PHASE_CONNECT, PHASE_HANDSHAKE, PHASE_MAGIC, PHASE_HELLO, PHASE_FRAMES, PHASE_OVER };

struct channel {
	struct loop *loop;
	struct loop_io *io;
	struct loop_timer *timer; /* the deadline of the hello; after the end, calls `over` */
	struct byte_stream *stream; /* NULL: there is no socket, or the handshake has it */
	struct handshake *handshake; /* NULL outside PHASE_HANDSHAKE */
	struct channel_options options;
	bool dialed, connected, timed_out;
	enum phase phase;
	struct buf in;
	struct frame_parts parts;
	struct send_queues send_queues;
	bool pieces; /* the far end accepts frames in pieces */
	struct buf out; /* frames taken from the queues */
	size_t sent; /* bytes at the front of `out` that the kernel has accepted */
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

static void set_option(int fd, int level, int name, int value)
{
	/* The connection works without these options, only less well. */
	if (setsockopt(fd, level, name, &value, sizeof(value)) == -1)
		log_debug("cannot set option %d.%d of a peer's socket", level, name);
}

static void tune(int fd)
{
	set_option(fd, IPPROTO_TCP, TCP_NODELAY, 1);
	set_option(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
	set_option(fd, IPPROTO_TCP, TCP_KEEPIDLE, KEEPALIVE_IDLE_S);
	set_option(fd, IPPROTO_TCP, TCP_KEEPINTVL, KEEPALIVE_EVERY_S);
	set_option(fd, IPPROTO_TCP, TCP_KEEPCNT, KEEPALIVE_COUNT);
	set_option(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, SILENCE_MS);
	set_option(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, NOTSENT_BYTES);
}

static unsigned next_steps(const struct channel *c)
{
	switch (c->phase) {
	case PHASE_CONNECT:
		return STREAM_WRITE;
	case PHASE_HANDSHAKE:
	case PHASE_OVER:
		return 0;
	case PHASE_MAGIC:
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
	vsnprintf(c->reason, sizeof(c->reason), format, ap);
	va_end(ap);
	c->phase = PHASE_OVER;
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
		channel_fail(c, "no connection in time");
		break;
	case PHASE_HANDSHAKE:
		channel_fail(c, "no TLS handshake in time");
		break;
	case PHASE_MAGIC:
	case PHASE_HELLO:
		channel_fail(c, "no hello in time");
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

static struct bytes unread(const struct channel *c, size_t from)
{
	return bytes_of(c->in.data + from, c->in.size - from);
}

/* The far end learns from the magic whether this node speaks TLS. A new socket always has room for it. */
static void refuse_with_magic(struct channel *c, const char *magic, const char *why)
{
	byte_stream_write(c->stream, &(struct iovec){ (void *)(uintptr_t)magic, FRAME_MAGIC_BYTES }, 1);
	channel_fail(c, "%s", why);
}

/* Compares whatever has arrived, so that a client with another protocol is refused at its first wrong byte. */
static size_t take_magic(struct channel *c)
{
	struct bytes in = unread(c, 0);
	size_t size = in.size < FRAME_MAGIC_BYTES ? in.size : FRAME_MAGIC_BYTES;

	if (memcmp(in.data, FRAME_MAGIC, size) == 0) {
		if (size < FRAME_MAGIC_BYTES)
			return 0;
		c->phase = PHASE_HELLO;
		return size;
	}
	if (c->dialed && memcmp(in.data, FRAME_MAGIC_TLS, size) == 0)
		channel_fail(c, "the other side requires TLS: this node needs the cluster's [peer] "
				"secret_file or a tls_certificate");
	else if (c->options.tls == NULL && tls_stream_begins(in.data[0]))
		refuse_with_magic(c, FRAME_MAGIC,
		    "the other side speaks TLS, and this node has no [peer] secret_file or tls_certificate");
	else
		channel_fail(c, "the other side speaks another protocol");
	return 0;
}

static void take_hello(struct channel *c, struct bytes frame)
{
	struct reader r = reader_of(frame);
	struct peer_hello hello;

	/* Fields that a later version appends are ignored. */
	if (wire_get_u8(&r) != PEER_HELLO || !peer_hello_get(&r, &hello)) {
		channel_fail(c, "the first frame is no valid hello");
		return;
	}
	loop_timer_set(c->timer, INSTANT_NEVER);
	c->phase = PHASE_FRAMES;
	c->pieces = hello.version_most >= PEER_VERSION_PIECES;
	c->events->hello(c->arg, c, &hello);
}

static void take_whole(struct channel *c, struct bytes frame)
{
	if (frame.data[0] == PEER_HELLO || frame.data[0] == PEER_PIECE)
		channel_fail(c, "the other side sent an unexpected frame of type %u", frame.data[0]);
	else
		c->events->frame(c->arg, c, frame);
}

static void take_frame_piece(struct channel *c, struct bytes frame)
{
	struct bytes whole;

	if (!parts_take(&c->parts, frame, &whole))
		channel_fail(c, "the other side sent a malformed piece of a frame");
	else if (whole.size > 0) {
		take_whole(c, whole);
		parts_drop(&c->parts, whole);
	}
}

static void take_peer_frame(struct channel *c, struct bytes frame)
{
	if (c->phase == PHASE_HELLO)
		take_hello(c, frame);
	else if (c->events->frame == NULL)
		channel_fail(c, "the other side sent an unexpected frame of type %u", frame.data[0]);
	else if (frame.data[0] == PEER_PIECE)
		take_frame_piece(c, frame);
	else
		take_whole(c, frame);
}

/* Delivers the frame at `at`. Returns the start of the next one, or `at` if the frame is incomplete. */
static size_t take_next_frame(struct channel *c, size_t at)
{
	size_t most = c->phase == PHASE_HELLO ? HELLO_BYTES_MOST : PEER_FRAME_BYTES_TAKEN;
	struct bytes in = unread(c, at), payload;

	switch (frame_get(in, most, &payload)) {
	case FRAME_WHOLE:
		take_peer_frame(c, payload);
		return at + FRAME_HEAD_BYTES + payload.size;
	case FRAME_SHORT:
		break;
	case FRAME_LENGTH:
		channel_fail(c, "the other side sent a frame of %u bytes, the limit is %zu",
		    wire_load_u32(in.data), most);
		break;
	case FRAME_DAMAGED:
		channel_fail(c, "the other side sent a frame with a wrong checksum");
		break;
	}
	return at;
}

static void deliver(struct channel *c)
{
	size_t at = 0, next;

	if (c->phase == PHASE_MAGIC)
		at = take_magic(c);
	if (c->phase == PHASE_MAGIC)
		return;
	while (c->phase != PHASE_OVER && (next = take_next_frame(c, at)) != at)
		at = next;
	buf_consume(&c->in, at);
	if (c->in.size == 0 && c->in.cap > KEEP_BYTES_MOST)
		buf_free(&c->in);
}

static void read_channel(struct channel *c)
{
	size_t room = READ_BYTES_LEAST;
	ssize_t got;

	/* Within a large frame, each read may double the buffer. It grows with the bytes that arrive, not with the
	 * length that the sender claims. */
	if (c->in.size > room)
		room = c->in.size < READ_BYTES_MOST ? c->in.size : READ_BYTES_MOST;
	got = byte_stream_read(c->stream, buf_reserve(&c->in, room), room);
	if (got > 0) {
		c->in.size += (size_t)got;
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
	c->phase = PHASE_MAGIC;
	watch_channel(c);
	if (c->dialed)
		c->events->connected(c->arg, c);
}

static void on_peer_handshake(void *arg, struct byte_stream *stream, const char *problem)
{
	struct channel *c = arg;

	c->handshake = NULL;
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
	c->phase = PHASE_HANDSHAKE;
	loop_io_free(c->io);
	c->io = NULL;
	c->handshake = (c->dialed ? handshake_dial : handshake_accept)(
	    o->handshakes, c->stream, o->tls, on_peer_handshake, c);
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

static void drop_sent(struct channel *c, size_t more)
{
	c->sent += more;
	/* Move the rest to the front only when it is the smaller half. That way no more bytes are moved than were
	 * sent. */
	if (c->sent >= c->out.size / 2) {
		buf_consume(&c->out, c->sent);
		c->sent = 0;
	}
	if (c->out.size == 0 && c->out.cap > KEEP_BYTES_MOST)
		buf_free(&c->out);
}

/* Moves frames from the queues to `out`. Returns false if there is nothing to send. */
static bool make_ready(struct channel *c)
{
	while (c->out.size - c->sent < READY_BYTES && send_queues_next(&c->send_queues, c->pieces, &c->out))
		;
	return c->sent < c->out.size;
}

void channel_flush(struct channel *c)
{
	while (c->phase >= PHASE_MAGIC && c->phase != PHASE_OVER && !c->blocked && make_ready(c)) {
		const struct iovec ready = { c->out.data + c->sent, c->out.size - c->sent };
		ssize_t put = byte_stream_write(c->stream, &ready, 1);

		if (put > 0) {
			traffic.sent += (size_t)put;
			drop_sent(c, (size_t)put);
		} else if (errno == EAGAIN) {
			c->blocked = true;
			watch_channel(c);
		} else if (errno != EINTR)
			fail_by_errno(c, errno);
	}
}

bool channel_send(struct channel *c, struct bytes frame, size_t queue_most)
{
	size_t waits = send_queues_unsent(&c->send_queues, traffic_class(frame));

	assert(frame.size <= PEER_FRAME_BYTES_TAKEN);
	if (c->phase == PHASE_OVER || (waits > 0 && (waits > queue_most || frame.size > queue_most - waits)))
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

	wire_put_u8(&frame, PEER_HELLO);
	peer_hello_put(&frame, hello);
	/* These bypass the queues, because they must come before all other frames. */
	buf_append(&c->out, bytes_of(FRAME_MAGIC, FRAME_MAGIC_BYTES));
	frame_put(&c->out, buf_bytes(&frame));
	buf_free(&frame);
	channel_flush(c);
}

static struct channel *new_channel(struct loop *l, int fd, const struct address *far,
    const struct channel_options *o, const struct channel_events *events, void *arg)
{
	struct channel *c = xcalloc(1, sizeof(*c));
	char text[ADDRESS_TEXT_BYTES];

	c->loop = l;
	c->options = *o;
	tls_ref(o->tls);
	c->events = events;
	c->arg = arg;
	snprintf(c->far, sizeof(c->far), "%s", address_text(&far->storage, far->size, text));
	c->timer = loop_timer_new(l, on_channel_timer, c);
	loop_timer_set(c->timer, instant_add(loop_now(l), o->timeout));
	if (fd != -1) {
		tune(fd);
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
	if (connect(fd, a, to->size) == -1 && errno != EINPROGRESS)
		fail_by_errno(c, errno);
	return c;
}

void channel_close(struct channel *c)
{
	if (c == NULL)
		return;
	loop_io_free(c->io);
	loop_timer_free(c->timer);
	handshake_cancel(c->handshake);
	byte_stream_close(c->stream);
	tls_unref(c->options.tls);
	buf_free(&c->in);
	buf_free(&c->out);
	send_queues_free(&c->send_queues);
	parts_free(&c->parts);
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

bool channel_timed_out(const struct channel *c)
{
	return c->timed_out;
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
