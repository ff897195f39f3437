#ifndef COMMON_OS_LOOP_H
#define COMMON_OS_LOOP_H

#include "common/clock.h"

/*
 * The event loop of a process: libevent, with instants and spans for times. One thread at a time runs it.
 *
 * In each turn the loop waits for events, calls their handlers, then the functions registered by
 * loop_at_turn_end(), and then the batches that were asked for. A batch that these ask for runs in the next
 * turn, which then does not wait.
 */
struct loop;
struct event_base;

struct loop *loop_new(void);
/* Everything that was made for this loop must be freed before. Accepts NULL. */
void loop_free(struct loop *l);
/* Runs until loop_stop(). */
void loop_run(struct loop *l);
/* Runs one turn, for a deputy (deputy.h). False: the loop was stopped, and has done nothing. */
bool loop_turn(struct loop *l);
/* Ends loop_run() after this turn; called before it, loop_run() returns at once. */
void loop_stop(struct loop *l);
/* Lets the loop poll for up to this time before it sleeps, when that is likely to pay (polling.h). The default is 0. */
void loop_poll(struct loop *l, struct span longest);
/* The time of this turn: taken at its first event or the first call, and the same until the turn ends. */
struct instant loop_now(struct loop *l);
/* Borrows. A loop that polls does not notice the callbacks of events that are added this way. */
struct event_base *loop_base(struct loop *l);

/* Registers a function for the life of the loop. It is called at the end of every turn, and once before the
 * first, in the order of registration. Use it to decide about everything that a turn has received
 * together. */
void loop_at_turn_end(struct loop *l, void (*call)(void *arg), void *arg);

/* Sets the one function that is called between turns, when all output has left and no handler is active. If it returns true,
 * the next turn does not wait. */
void loop_between_turns(struct loop *l, bool (*call)(void *arg), void *arg);
/* For that function: the next turn need not even look for events, which saves a system call. It holds for two turns in a row. */
void loop_skip_look(struct loop *l);

/* A batch collects work during a turn: `call` runs once at the end of each turn in which it was asked for,
 * after the functions of loop_at_turn_end(). It may free its own batch, which also withdraws the request. */
struct loop_batch;
struct loop_batch *loop_batch_new(struct loop *l, void (*call)(void *arg), void *arg);
void loop_batch_ask(struct loop_batch *b);
/* Accepts NULL. */
void loop_batch_free(struct loop_batch *b);

/* Watches a descriptor for reading and, on request, for writing; level-triggered. The caller keeps the
 * descriptor. on_writable may be NULL if writing is never requested. */
struct loop_io;
struct loop_io *loop_io_new(
    struct loop *l, int fd, void (*on_readable)(void *arg), void (*on_writable)(void *arg), void *arg);
void loop_io_read(struct loop_io *io, bool on); /* on from the start */
void loop_io_write(struct loop_io *io, bool on); /* off from the start */
/* Call it before closing the descriptor; allowed from its own callbacks. Accepts NULL. */
void loop_io_free(struct loop_io *io);

/* Lets any thread wake the loop, which then calls `on_woken`. One call may stand for several wake-ups. */
struct loop_wakeup;
struct loop_wakeup *loop_wakeup_new(struct loop *l, void (*on_woken)(void *arg), void *arg);
void loop_wakeup_send(const struct loop_wakeup *w);
/* No thread may send any more. Accepts NULL. */
void loop_wakeup_free(struct loop_wakeup *w);

/* A timer that fires once each time it is set, and never before loop_now() has reached that moment. */
struct loop_timer;
struct loop_timer *loop_timer_new(struct loop *l, void (*on_time)(void *arg), void *arg);
/* Sets or moves it. A moment in the past fires in the next turn; INSTANT_NEVER stops the timer. */
void loop_timer_set(struct loop_timer *t, struct instant when);
/* Allowed from on_time. Accepts NULL. */
void loop_timer_free(struct loop_timer *t);

/* A Unix signal, delivered in the loop. */
struct loop_signal;
struct loop_signal *loop_signal_new(
    struct loop *l, int number, void (*on_signal)(void *arg, int number), void *arg);
/* Accepts NULL. */
void loop_signal_free(struct loop_signal *s);

#endif
