#ifndef COMMON_OS_SCHEDULING_H
#define COMMON_OS_SCHEDULING_H

/* Where and how the kernel runs a worker. Call these before it starts threads, which inherit the settings. A failure is logged,
 * and changes nothing. */

/* Binds the caller to one processor of the list, which is as [node] cpus and may be empty. Place 0 gets the first one. Higher
 * places get the others in turn. */
void scheduling_pin(const char *cpus, unsigned place);
/* Switches the caller to SCHED_BATCH. */
void scheduling_batch(void);

#endif
