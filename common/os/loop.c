#include <assert.h>
#include <sched.h>
#include <stddef.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/queue.h>
#include <sysexits.h>
#include <unistd.h>

#include <event2/event.h>

#include "common/report/log.h"
#include "common/os/loop.h"
#include "common/mem.h"
#include "common/os/polling.h"

/* One for the log lane and one for the state lane. Work that makes more work must not keep events waiting. */
#define BLIND_TURNS_MAX 2

struct turn_end {
	STAILQ_ENTRY(turn_end) link;
	void (*call)(void *arg);
	void *arg;
};

struct loop_batch {
	TAILQ_ENTRY(loop_batch) link;
	struct loop *loop;
	void (*call)(void *arg);
	void *arg;
	bool asked;
};

struct loop {
	struct event_base *base;
	struct instant now;
	bool now_known, stopping;
	bool had_event; /* in this turn */
	bool skips_look; /* the next turn */
	unsigned blind_turns; /* since the loop last looked for events */
	struct polling polling;
	size_t asked_count;
	bool (*between)(void *arg);
	void *between_arg;
	STAILQ_HEAD(, turn_end) ends;
	TAILQ_HEAD(, loop_batch) asked;
};

struct loop_io {
	struct loop *loop;
	struct event *read, *write;
	void (*on_readable)(void *arg);
	void (*on_writable)(void *arg);
	void *arg;
};

struct loop_wakeup {
	struct loop *loop;
	int fd;
	struct event *event;
	void (*on_woken)(void *arg);
	void *arg;
};

struct loop_timer {
	struct loop *loop;
	struct event *event;
	struct instant when;
	void (*on_time)(void *arg);
	void *arg;
};

struct loop_signal {
	struct loop *loop;
	struct event *event;
	void (*on_signal)(void *arg, int number);
	void *arg;
};

/* libevent fails here only when memory or descriptors run out, which happens at a start. */
static void *must_event(void *made)
{
	if (made == NULL)
		fatal(EX_OSERR, "cannot create part of the event loop");
	return made;
}

/* Without this, libevent writes to stderr, which may block. */
static void say_for_libevent(int severity, const char *text)
{
	if (severity >= EVENT_LOG_ERR)
		log_errorx("libevent: %s", text);
	else if (severity == EVENT_LOG_WARN)
		log_warnx("libevent: %s", text);
}

struct loop *loop_new(void)
{
	struct loop *l = xcalloc(1, sizeof(*l));
	struct event_config *config = must_event(event_config_new());

	event_set_log_callback(say_for_libevent);
	/* The environment could choose poll(), which has no edge-triggered events. */
	event_config_set_flag(config, EVENT_BASE_FLAG_IGNORE_ENV);
	l->base = must_event(event_base_new_with_config(config));
	event_config_free(config);
	STAILQ_INIT(&l->ends);
	TAILQ_INIT(&l->asked);
	return l;
}

void loop_free(struct loop *l)
{
	struct turn_end *e;

	if (l == NULL)
		return;
	while ((e = STAILQ_FIRST(&l->ends)) != NULL) {
		STAILQ_REMOVE_HEAD(&l->ends, link);
		free(e);
	}
	event_base_free(l->base);
	free(l);
}

struct event_base *loop_base(struct loop *l)
{
	return l->base;
}

struct instant loop_now(struct loop *l)
{
	if (!l->now_known) {
		l->now = clock_now();
		l->now_known = true;
	}
	return l->now;
}

void loop_stop(struct loop *l)
{
	l->stopping = true;
}

static void unask(struct loop_batch *b)
{
	assert(b->asked && b->loop->asked_count > 0);
	TAILQ_REMOVE(&b->loop->asked, b, link);
	b->loop->asked_count--;
	b->asked = false;
}

static void end_turn(struct loop *l)
{
	struct turn_end *e;
	struct loop_batch *b;

	STAILQ_FOREACH (e, &l->ends, link)
		e->call(e->arg);
	/* Only those asked for so far: two batches that ask for each other would otherwise never end. */
	for (size_t left = l->asked_count; left > 0 && (b = TAILQ_FIRST(&l->asked)) != NULL; left--) {
		unask(b);
		b->call(b->arg);
	}
}

/* Every handler begins with this. It ends the polling, and the first event sets the time of the turn. */
static void note_event(struct loop *l)
{
	l->had_event = true;
	loop_now(l);
}

/* Calls the handlers of the events that have come. */
static void dispatch_events(struct loop *l, int flags)
{
	l->blind_turns = 0;
	if (event_base_loop(l->base, flags | EVLOOP_ONCE | EVLOOP_NO_EXIT_ON_EMPTY) == -1)
		fatal(EX_OSERR, "cannot wait for events");
}

static bool may_poll(const struct loop *l)
{
	return l->polling.longest.ns > 0;
}

static void poll_then_sleep(struct loop *l)
{
	struct instant began = clock_now();

	for (struct instant at = began; !l->had_event && polling_goes_on(&l->polling, began, at);) {
		struct instant yielded = at;

		/* The process that this one waits for may need this very processor. */
		sched_yield();
		at = clock_now();
		polling_note_yield(&l->polling, yielded, at);
		dispatch_events(l, EVLOOP_NONBLOCK);
	}
	if (!l->had_event)
		dispatch_events(l, 0);
	polling_note_wait(&l->polling, instant_between(began, loop_now(l)));
}

void loop_poll(struct loop *l, struct span longest)
{
	l->polling.longest = longest;
}

void loop_skip_look(struct loop *l)
{
	l->skips_look = true;
}

bool loop_turn(struct loop *l)
{
	bool has_work = !l->stopping && l->between != NULL && l->between(l->between_arg);

	if (l->stopping)
		return false;
	l->now_known = false;
	l->had_event = false;
	if (has_work && l->skips_look && l->blind_turns < BLIND_TURNS_MAX)
		l->blind_turns++;
	else if (has_work || !TAILQ_EMPTY(&l->asked))
		dispatch_events(l, EVLOOP_NONBLOCK);
	else if (may_poll(l))
		poll_then_sleep(l);
	else
		dispatch_events(l, 0);
	l->skips_look = false;
	end_turn(l);
	if (may_poll(l))
		polling_note_turn(&l->polling, loop_now(l), clock_now());
	return true;
}

void loop_run(struct loop *l)
{
	if (!l->stopping)
		end_turn(l);
	while (loop_turn(l))
		;
	l->stopping = false;
	l->now_known = false;
}

void loop_between_turns(struct loop *l, bool (*call)(void *arg), void *arg)
{
	assert(call == NULL || l->between == NULL);
	l->between = call;
	l->between_arg = arg;
}

void loop_at_turn_end(struct loop *l, void (*call)(void *arg), void *arg)
{
	struct turn_end *e = xcalloc(1, sizeof(*e));

	e->call = call;
	e->arg = arg;
	STAILQ_INSERT_TAIL(&l->ends, e, link);
}

struct loop_batch *loop_batch_new(struct loop *l, void (*call)(void *arg), void *arg)
{
	struct loop_batch *b = xcalloc(1, sizeof(*b));

	b->loop = l;
	b->call = call;
	b->arg = arg;
	return b;
}

void loop_batch_ask(struct loop_batch *b)
{
	if (b->asked)
		return;
	b->asked = true;
	b->loop->asked_count++;
	TAILQ_INSERT_TAIL(&b->loop->asked, b, link);
}

void loop_batch_free(struct loop_batch *b)
{
	if (b == NULL)
		return;
	if (b->asked)
		unask(b);
	free(b);
}

static void set_event(struct event *e, bool on)
{
	int failed = on ? event_add(e, NULL) : event_del(e);

	if (failed)
		fatal(EX_OSERR, "cannot watch a descriptor");
}

static void on_io(evutil_socket_t fd, short what, void *arg)
{
	struct loop_io *io = arg;

	(void)fd;
	note_event(io->loop);
	if (what & EV_READ)
		io->on_readable(io->arg);
	else
		io->on_writable(io->arg);
}

struct loop_io *loop_io_new(
    struct loop *l, int fd, void (*on_readable)(void *arg), void (*on_writable)(void *arg), void *arg)
{
	struct loop_io *io = xcalloc(1, sizeof(*io));

	io->loop = l;
	io->on_readable = on_readable;
	io->on_writable = on_writable;
	io->arg = arg;
	io->read = must_event(event_new(l->base, fd, EV_READ | EV_PERSIST, on_io, io));
	io->write = must_event(event_new(l->base, fd, EV_WRITE | EV_PERSIST, on_io, io));
	loop_io_read(io, true);
	return io;
}

void loop_io_read(struct loop_io *io, bool on)
{
	set_event(io->read, on);
}

void loop_io_write(struct loop_io *io, bool on)
{
	assert(!on || io->on_writable != NULL);
	set_event(io->write, on);
}

void loop_io_free(struct loop_io *io)
{
	if (io == NULL)
		return;
	event_free(io->read);
	event_free(io->write);
	free(io);
}

static void on_wakeup(evutil_socket_t fd, short what, void *arg)
{
	struct loop_wakeup *w = arg;

	(void)fd;
	(void)what;
	note_event(w->loop);
	w->on_woken(w->arg);
}

struct loop_wakeup *loop_wakeup_new(struct loop *l, void (*on_woken)(void *arg), void *arg)
{
	struct loop_wakeup *w = xcalloc(1, sizeof(*w));

	*w = (struct loop_wakeup){ l, eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK), NULL, on_woken, arg };
	if (w->fd == -1)
		fatal(EX_OSERR, "cannot create an eventfd");
	/* Each write is an edge, so the counter of 64 bits need never be read. */
	w->event = must_event(event_new(l->base, w->fd, EV_READ | EV_ET | EV_PERSIST, on_wakeup, w));
	set_event(w->event, true);
	return w;
}

void loop_wakeup_send(const struct loop_wakeup *w)
{
	if (eventfd_write(w->fd, 1) == -1)
		fatal(EX_OSERR, "cannot wake the event loop");
}

void loop_wakeup_free(struct loop_wakeup *w)
{
	if (w == NULL)
		return;
	event_free(w->event);
	close(w->fd);
	free(w);
}

static void arm(struct loop_timer *t)
{
	int64_t ns = instant_between(loop_now(t->loop), t->when).ns;
	struct timeval tv = { 0 };

	if (ns > 0) {
		tv.tv_sec = ns / 1000000000;
		tv.tv_usec = ns % 1000000000 / 1000;
	}
	if (event_add(t->event, &tv))
		fatal(EX_OSERR, "cannot set a timer");
}

static void on_loop_timer(evutil_socket_t fd, short what, void *arg)
{
	struct loop_timer *t = arg;

	(void)fd;
	(void)what;
	note_event(t->loop);
	/* libevent's clock has a resolution of milliseconds, so it may fire early. */
	if (instant_passed(t->when, loop_now(t->loop)))
		t->on_time(t->arg);
	else
		arm(t);
}

struct loop_timer *loop_timer_new(struct loop *l, void (*on_time)(void *arg), void *arg)
{
	struct loop_timer *t = xcalloc(1, sizeof(*t));

	t->loop = l;
	t->when = INSTANT_NEVER;
	t->on_time = on_time;
	t->arg = arg;
	t->event = must_event(event_new(l->base, -1, 0, on_loop_timer, t));
	return t;
}

void loop_timer_set(struct loop_timer *t, struct instant when)
{
	t->when = when;
	if (when.ns == INSTANT_NEVER.ns)
		set_event(t->event, false);
	else
		arm(t);
}

void loop_timer_free(struct loop_timer *t)
{
	if (t == NULL)
		return;
	event_free(t->event);
	free(t);
}

static void on_unix_signal(evutil_socket_t number, short what, void *arg)
{
	struct loop_signal *s = arg;

	(void)what;
	note_event(s->loop);
	s->on_signal(s->arg, number);
}

struct loop_signal *loop_signal_new(
    struct loop *l, int number, void (*on_signal)(void *arg, int number), void *arg)
{
	struct loop_signal *s = xcalloc(1, sizeof(*s));

	s->loop = l;
	s->on_signal = on_signal;
	s->arg = arg;
	s->event = must_event(event_new(l->base, number, EV_SIGNAL | EV_PERSIST, on_unix_signal, s));
	set_event(s->event, true);
	return s;
}

void loop_signal_free(struct loop_signal *s)
{
	if (s == NULL)
		return;
	event_free(s->event);
	free(s);
}
