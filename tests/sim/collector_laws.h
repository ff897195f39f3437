#ifndef TESTS_SIM_COLLECTOR_LAWS_H
#define TESTS_SIM_COLLECTOR_LAWS_H

/*
 * The laws of each node's collector, seen before and after each of its steps.
 *
 *	it raises the floor only as far as the window's value files exceed their disk space, which is none on a short disk
 *	after a step they do not exceed it
 *	it drops no file that the window points into, or that was in use when a running image or backup began
 *	when the faults are over, garbage comes within its bound, and no file or directory stays that nobody needs
 */
struct universe;

/* Has the last law held for each member, at some call? */
bool collector_laws_are_met(struct universe *u);

#endif
