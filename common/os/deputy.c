#include "common/os/deputy.h"

#include <stdlib.h>
#include <sys/eventfd.h>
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
	uint64_t absences; /* how often the loop's thread has left */
	bool absent, stands_in, ending;
	int back_fd; /* ends the deputy's wait for events */
	struct loop_io *back;
};

static void on_thread_back(void *arg)
{
	const struct deputy *d = arg;
	eventfd_t count;

	eventfd_read(d->back_fd, &count);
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

/* The deputy looks at intervals. A timer for each absence would cost about as much as the wake-up that it saves. */
static void *run_deputy(void *arg)
{
	struct deputy *d = arg;
	uint64_t seen = 0;

	thread_must(pthread_mutex_lock(&d->lock));
	while (!d->ending) {
		if (d->absences == seen) {
			thread_must(pthread_cond_wait(&d->changed, &d->lock));
			continue;
		}
		seen = d->absences;
		thread_must(pthread_mutex_unlock(&d->lock));
		usleep(DEPUTY_LOOK_MS * 1000);
		thread_must(pthread_mutex_lock(&d->lock));
		if (d->absent && d->absences == seen)
			stand_in(d);
	}
	thread_must(pthread_mutex_unlock(&d->lock));
	return NULL;
}

void deputy_cover(struct deputy *d, void (*work)(void *arg), void *arg)
{
	thread_must(pthread_mutex_lock(&d->lock));
	d->absences++;
	d->absent = true;
	thread_must(pthread_mutex_unlock(&d->lock));
	thread_must(pthread_cond_broadcast(&d->changed));
	work(arg);
	thread_must(pthread_mutex_lock(&d->lock));
	d->absent = false;
	if (d->stands_in)
		thread_must(eventfd_write(d->back_fd, 1));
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
	if ((d->back_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) == -1)
		fatal(EX_OSERR, "cannot make an eventfd for the deputy of the loop");
	d->back = loop_io_new(l, d->back_fd, on_thread_back, NULL, d);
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
	thread_must(pthread_cond_broadcast(&d->changed));
	thread_must(pthread_join(d->thread, NULL));
	loop_io_free(d->back);
	close(d->back_fd);
	thread_must(pthread_cond_destroy(&d->changed));
	thread_must(pthread_mutex_destroy(&d->lock));
	free(d);
}
