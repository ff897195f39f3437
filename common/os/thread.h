#ifndef COMMON_OS_THREAD_H
#define COMMON_OS_THREAD_H

#include <pthread.h>

/* Starts a thread that receives no signals. It gets the name, cut to 15 bytes. A failure ends the process. */
pthread_t thread_start(const char *name, void *(*run)(void *arg), void *arg);
/* The same, but returns 0 or an errno. */
int thread_try_start(const char *name, void *(*run)(void *arg), void *arg, pthread_t *out);
/* Asserts the success of a call that fails only if the code is wrong, such as pthread_mutex_lock(). */
void thread_must(int error);

#endif
