#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "worker/http/conn_io.h"

static int far_end; /* the other end of the stream under test */

static int make_pair(void)
{
	int fds[2];

	assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, fds), 0);
	far_end = fds[1];
	return fds[0];
}

/* --- the plain socket --- */

static void a_socket_reads_and_writes(void **state)
{
	struct byte_stream *s = byte_stream_socket(make_pair());
	const struct iovec parts[2] = { { (char[]){ "on" }, 2 }, { (char[]){ "e" }, 1 } };
	char text[8];

	(void)state;
	assert_int_equal(byte_stream_read(s, text, sizeof(text)), -1);
	assert_int_equal(errno, EAGAIN);
	assert_int_equal(byte_stream_write(s, parts, 2), 3);
	assert_int_equal(read(far_end, text, sizeof(text)), 3);
	assert_memory_equal(text, "one", 3);
	byte_stream_shut(s);
	assert_int_equal(read(far_end, text, sizeof(text)), 0);
	assert_int_equal(write(far_end, "two", 3), 3);
	assert_int_equal(byte_stream_read(s, text, sizeof(text)), 3);
	assert_int_equal(byte_stream_wants(s, STREAM_READ), STREAM_READ);
	assert_int_equal(byte_stream_wants(s, STREAM_READ | STREAM_WRITE), STREAM_READ | STREAM_WRITE);
	byte_stream_close(s);
	close(far_end);
}

static void a_far_end_that_is_gone_is_lost_and_ends_no_process(void **state)
{
	struct byte_stream *s = byte_stream_socket(make_pair());
	const struct iovec part = { (char[]){ "x" }, 1 };
	char text[8];

	(void)state;
	shutdown(far_end, SHUT_WR);
	assert_int_equal(byte_stream_read(s, text, sizeof(text)), 0);
	assert_false(byte_stream_is_lost(s));
	close(far_end);
	assert_true(byte_stream_is_lost(s));
	assert_int_equal(byte_stream_write(s, &part, 1), -1);
	assert_int_equal(errno, EPIPE);
	byte_stream_close(s);
}

/* --- a stream that must write before it can read, or read before it can write, like TLS --- */

struct greeter {
	struct byte_stream stream;
	bool greets; /* it must write "hello" before it can read */
	bool waits; /* it must read "go" before it can write */
};

static ssize_t read_greeter(struct byte_stream *s, void *to, size_t size)
{
	struct greeter *g = (struct greeter *)s;
	char word[2];

	if (g->greets) {
		assert_int_equal(write(s->fd, "hello", 5), 5);
		g->greets = false;
		errno = EAGAIN;
		return -1;
	}
	if (g->waits) {
		assert_int_equal(read(s->fd, word, 2), 2);
		g->waits = false;
		errno = EAGAIN;
		return -1;
	}
	return read(s->fd, to, size);
}

static ssize_t write_greeter(struct byte_stream *s, const struct iovec *parts, int count)
{
	struct greeter *g = (struct greeter *)s;
	char word[2];

	if (g->waits && read(s->fd, word, 2) != 2)
		return -1;
	g->waits = false;
	return writev(s->fd, parts, count);
}

static void close_greeter(struct byte_stream *s)
{
	close(s->fd);
	free(s);
}

static unsigned greeter_wants(const struct byte_stream *s, unsigned next)
{
	const struct greeter *g = (const struct greeter *)s;
	unsigned events = 0;

	if ((next & STREAM_READ) != 0)
		events |= g->greets ? STREAM_WRITE : STREAM_READ;
	if ((next & STREAM_WRITE) != 0)
		events |= g->waits ? STREAM_READ : STREAM_WRITE;
	return events;
}

static struct byte_stream *new_greeter(bool greets, bool waits)
{
	static const struct byte_stream_ops ops = {
		.read = read_greeter,
		.write = write_greeter,
		.close = close_greeter,
		.wants = greeter_wants,
	};
	struct greeter *g = xcalloc(1, sizeof(*g));

	*g = (struct greeter){ { .ops = &ops, .fd = make_pair() }, greets, waits };
	return &g->stream;
}

static struct conn_io io;
static unsigned times_received, times_sent;

static void on_received(void *arg)
{
	(void)arg;
	times_received++;
}

static void on_sent(void *arg)
{
	(void)arg;
	times_sent++;
}

static void on_end(void *arg)
{
	(void)arg;
	fail();
}

static void stop(void *arg)
{
	loop_stop(arg);
}

/* Runs the loop for ten milliseconds, which is enough for many turns. */
static void run_for_a_while(struct loop *l)
{
	struct loop_timer *t = loop_timer_new(l, stop, l);

	loop_timer_set(t, instant_add(clock_now(), span_ms(10)));
	loop_run(l);
	loop_timer_free(t);
}

static struct slices slices;

static struct loop *open_io(struct byte_stream *s)
{
	static const struct conn_io_events events = { on_received, on_sent, on_end, on_end, NULL };
	static struct conn_io_traffic traffic;
	static struct slice_client client;
	struct loop *l = loop_new();

	times_received = times_sent = 0;
	slices_init(&slices, l);
	conn_io_open(
	    &io, &(struct slice_task){ .slices = &slices, .client = &client }, s, &events, NULL, &traffic);
	return l;
}

static void close_io(struct loop *l)
{
	conn_io_close(&io);
	close(far_end);
	slices_fini(&slices);
	loop_free(l);
}

static void a_stream_that_writes_before_it_reads_is_given_the_occasion(void **state)
{
	struct loop *l = open_io(new_greeter(true, false));
	char text[8];

	(void)state;
	run_for_a_while(l);
	assert_int_equal(read(far_end, text, sizeof(text)), 5);
	assert_int_equal(times_received, 0);
	assert_int_equal(write(far_end, "one", 3), 3);
	run_for_a_while(l);
	assert_int_equal(times_received, 1);
	assert_true(bytes_equal(conn_io_input(&io), bytes_text("one")));
	close_io(l);
}

static void a_stream_that_reads_before_it_writes_is_given_the_occasion(void **state)
{
	struct loop *l = open_io(new_greeter(false, true));
	char text[8];

	(void)state;
	assert_true(conn_io_send(&io, &(struct iovec){ (char[]){ "answer" }, 6 }, 1));
	run_for_a_while(l);
	assert_int_equal(read(far_end, text, sizeof(text)), -1);
	assert_int_equal(times_sent, 0);
	assert_int_equal(write(far_end, "go", 2), 2);
	run_for_a_while(l);
	assert_int_equal(read(far_end, text, sizeof(text)), 6);
	assert_int_equal(times_sent, 1);
	close_io(l);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_socket_reads_and_writes),
		cmocka_unit_test(a_far_end_that_is_gone_is_lost_and_ends_no_process),
		cmocka_unit_test(a_stream_that_writes_before_it_reads_is_given_the_occasion),
		cmocka_unit_test(a_stream_that_reads_before_it_writes_is_given_the_occasion),
	};

	return cmocka_run_group_tests_name("byte_stream", tests, NULL, NULL);
}
