#ifndef TESTS_COMMON_ABORTS_H
#define TESTS_COMMON_ABORTS_H

/* Does `what` fail an assertion? It runs in a child process, which prints nothing and leaves no core. */
bool aborts(void (*what)(void *arg), void *arg);

#endif
