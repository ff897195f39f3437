#ifndef TESTS_COMMON_LOOP_WAIT_H
#define TESTS_COMMON_LOOP_WAIT_H

#include "common/os/loop.h"

/* Runs an event loop until something has happened. A test has one such loop at a time. */
struct loop *loop_wait_new(void);
/* Runs until *count is at least `least`. Fails the test if that takes longer than 20 s. */
void loop_wait_for(struct loop *l, const unsigned *count, unsigned least);
void loop_wait_ms(struct loop *l, int64_t ms);

#endif
