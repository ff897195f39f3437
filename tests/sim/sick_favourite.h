#ifndef TESTS_SIM_SICK_FAVOURITE_H
#define TESTS_SIM_SICK_FAVOURITE_H

struct universe;

/* Plays a day with the default timing, in which the disk of the preferred node hangs whenever that leads. Then the disk is mended.
 * Prints the elections as a comment of TAP, and returns whether they were as few as they should be. */
bool sick_favourite_play(struct universe *u);

#endif
