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

pthread_t thread_start(const char *name, void *(*run)(void *arg), void *arg)
{
	char short_name[16];
	sigset_t all, before;
	pthread_t thread;

	/* The thread inherits this mask. */
	sigfillset(&all);
	thread_must(pthread_sigmask(SIG_SETMASK, &all, &before));
	if ((errno = pthread_create(&thread, NULL, run, arg)) != 0)
		fatal(EX_OSERR, "cannot start the thread %s", name);
	thread_must(pthread_sigmask(SIG_SETMASK, &before, NULL));
	snprintf(short_name, sizeof(short_name), "%s", name);
	thread_must(pthread_setname_np(thread, short_name));
	return thread;
}
