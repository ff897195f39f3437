#ifndef TESTS_SIM_SIM_LOOP_H
#define TESTS_SIM_SIM_LOOP_H

#include "common/os/loop.h"

/* Stands in for the event loop of an HTTP worker. It has one timer, which its owner fires. */
struct loop_timer {
	struct loop *loop;
	void (*on_time)(void *arg);
	void *arg;
	struct instant at;
};

struct loop {
	const struct instant *now;
	void (*on_timer_set)(struct loop *l); /* or NULL */
	struct loop_timer timer;
};

#endif
