#ifndef TESTS_SIM_HOARDERS_H
#define TESTS_SIM_HOARDERS_H

/*
 * A few *hoarders* and some modest clients share one HTTP worker with small limits. They take connections, buffers, work, flights,
 * streams, room for bodies and memory for events. A hoarder seldom gives anything back. The real accounts and rules decide, and
 * the laws of limit_laws.h judge each verdict. Besides, a modest client's body gets room soon, however slowly the hoarders send theirs.
 *
 * There are no sockets and no replica. It has its own dice and its own clock, so it changes nothing else in a universe.
 */
struct universe;

void hoarders_run(struct universe *u);

#endif
