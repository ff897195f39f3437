#ifndef TESTS_SIM_LONG_TIMES_H
#define TESTS_SIM_LONG_TIMES_H

/* Lets leases and keys live for up to 30 days in an idle cluster whose leaders are killed. Prints TAP, and returns the number
 * of failures. */
int long_times(void);

#endif
