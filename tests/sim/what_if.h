#ifndef TESTS_SIM_WHAT_IF_H
#define TESTS_SIM_WHAT_IF_H

/*
 * Tries another future of a universe, in a copy of its process. The universe itself then goes on as if nothing had happened. So it
 * can meet faults that never heal, and several of them.
 */
struct universe;

/* Call it between two events. A law that fails in `future` fails the universe. The cases that `future` has counted are kept. */
void what_if(struct universe *u, const char *name, void (*future)(struct universe *u));

#endif
