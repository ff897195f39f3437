#include "common/os/deputy.h"

#include <assert.h>
#include <errno.h>
#include <stdlib.h>
#include <sys/timerfd.h>
#include <sysexits.h>
#include <unistd.h>

#include "common/report/log.h"
#include "common/mem.h"
#include "common/os/thread.h"

/* The loop passes between the two threads only under `lock`. That also orders their accesses to its data. */
struct deputy {
	struct loop *loop;
	pthread_t thread;
	pthread_mutex_t lock;
	pthread_cond_t changed;
	bool absent, stands_in, ending;
	int alarm_fd; /* a timer that runs at least while the loop's thread is absent */
	struct instant alarm_serves; /* work that begins before this need not set the timer again */
	struct loop_wakeup *back; /* ends the deputy's wait for events */
};

static void on_thread_back(void *arg)
{
	(void)arg;
}

/* Call it with the lock. */
static void stand_in(struct deputy *d)
{
	bool goes_on = true;

	d->stands_in = true;
	while (d->absent && goes_on) {
		thread_must(pthread_mutex_unlock(&d->lock));
		goes_on = loop_turn(d->loop);
		thread_must(pthread_mutex_lock(&d->lock));
	}
	d->stands_in = false;
	thread_must(pthread_cond_broadcast(&d->changed));
}

static void *run_deputy(void *arg)
{
	struct deputy *d = arg;
	uint64_t count;

	for (bool ending = false; !ending;) {
		if (read(d->alarm_fd, &count, sizeof(count)) == -1 && errno != EINTR)
			fatal(EX_OSERR, "cannot read the timer of the event loop's helper thread");
		thread_must(pthread_mutex_lock(&d->lock));
		d->alarm_serves = (struct instant){ 0 };
		if (d->absent)
			stand_in(d);
		ending = d->ending;
		thread_must(pthread_mutex_unlock(&d->lock));
	}
	return NULL;
}

/* Wakes the deputy after less than a second. Zero: never. */
static void set_deputy_alarm(const struct deputy *d, struct span after)
{
	if (timerfd_settime(d->alarm_fd, 0, &(struct itimerspec){ .it_value.tv_nsec = after.ns }, NULL) == -1)
		fatal(EX_OSERR, "cannot set the timer of the event loop's helper thread");
}

void deputy_cover(struct deputy *d, void (*work)(void *arg), void *arg, struct instant now, bool more_follows)
{
	thread_must(pthread_mutex_lock(&d->lock));
	assert(!d->absent && !d->stands_in);
	d->absent = true;
	if (instant_passed(d->alarm_serves, now)) {
		d->alarm_serves = instant_add(now, span_us(DEPUTY_SOON_US));
		set_deputy_alarm(d, span_ms(DEPUTY_WAIT_MS));
	}
	thread_must(pthread_mutex_unlock(&d->lock));
	work(arg);
	thread_must(pthread_mutex_lock(&d->lock));
	d->absent = false;
	if (!more_follows) {
		d->alarm_serves = (struct instant){ 0 };
		set_deputy_alarm(d, span_ms(0));
	}
	if (d->stands_in)
		loop_wakeup_send(d->back);
	while (d->stands_in)
		thread_must(pthread_cond_wait(&d->changed, &d->lock));
	thread_must(pthread_mutex_unlock(&d->lock));
}

bool deputy_stands_in(const struct deputy *d)
{
	return d->stands_in;
}

struct deputy *deputy_new(struct loop *l)
{
	struct deputy *d = xcalloc(1, sizeof(*d));

	d->loop = l;
	thread_must(pthread_mutex_init(&d->lock, NULL));
	thread_must(pthread_cond_init(&d->changed, NULL));
	if ((d->alarm_fd = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC)) == -1)
		fatal(EX_OSERR, "cannot create a timer for the event loop's helper thread");
	d->back = loop_wakeup_new(l, on_thread_back, NULL);
	d->thread = thread_start("deputy", run_deputy, d);
	return d;
}

void deputy_free(struct deputy *d)
{
	if (d == NULL)
		return;
	thread_must(pthread_mutex_lock(&d->lock));
	d->ending = true;
	thread_must(pthread_mutex_unlock(&d->lock));
	set_deputy_alarm(d, span_us(1));
	thread_must(pthread_join(d->thread, NULL));
	loop_wakeup_free(d->back);
	close(d->alarm_fd);
	thread_must(pthread_cond_destroy(&d->changed));
	thread_must(pthread_mutex_destroy(&d->lock));
	free(d);
}
