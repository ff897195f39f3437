#ifndef TESTS_FUZZ_COMMON_CLIENT_H
#define TESTS_FUZZ_COMMON_CLIENT_H

#include <errno.h>
#include <sys/socket.h>

#include "common/os/loop.h"

/* For the targets that play the client of a server. It is inline, so that the other targets need no event loop. */

struct fuzz_loop {
	struct loop *loop;
	struct loop_timer *tick;
};

static inline void fuzz_loop_on_tick(void *loop)
{
	loop_stop(loop);
}

/* It lives as long as the process. */
static inline struct fuzz_loop fuzz_loop_new(void)
{
	struct loop *loop = loop_new();

	return (struct fuzz_loop){ loop, loop_timer_new(loop, fuzz_loop_on_tick, loop) };
}

/* Does what is due, and does not wait. */
static inline void fuzz_loop_turn(const struct fuzz_loop *l)
{
	loop_timer_set(l->tick, (struct instant){ 0 });
	loop_run(l->loop);
}

/* Drops what the server has sent. Returns false once it has closed the connection. */
static inline bool fuzz_drain(int fd)
{
	static char heard[64 * 1024];
	ssize_t got;

	do
		got = recv(fd, heard, sizeof(heard), MSG_DONTWAIT);
	while (got > 0);
	return got == -1 && errno == EAGAIN;
}

#endif
