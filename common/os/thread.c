#define _GNU_SOURCE /* pthread_setname_np */
#include "common/os/thread.h"

#include <assert.h>
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <sysexits.h>

#include "common/report/log.h"

void thread_must(int error)
{
	assert(error == 0);
	(void)error;
}

int thread_try_start(const char *name, void *(*run)(void *arg), void *arg, pthread_t *out)
{
	char short_name[16];
	sigset_t all, before;
	int error;

	/* The thread inherits this mask. */
	sigfillset(&all);
	thread_must(pthread_sigmask(SIG_SETMASK, &all, &before));
	error = pthread_create(out, NULL, run, arg);
	thread_must(pthread_sigmask(SIG_SETMASK, &before, NULL));
	snprintf(short_name, sizeof(short_name), "%s", name);
	/* This fails where /proc is read-only. */
	if (error == 0)
		pthread_setname_np(*out, short_name);
	return error;
}

pthread_t thread_start(const char *name, void *(*run)(void *arg), void *arg)
{
	pthread_t thread;

	if ((errno = thread_try_start(name, run, arg, &thread)) != 0)
		fatal(EX_OSERR, "cannot start the thread %s", name);
	return thread;
}
