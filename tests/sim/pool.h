#ifndef TESTS_SIM_POOL_H
#define TESTS_SIM_POOL_H

#include <stddef.h>
#include <stdint.h>

/* Runs the tasks 1 to `count` in several processes at once. Output and results come in order, as from one process. */
struct pool {
	uint64_t count, processes;
	size_t result_bytes;
	/* In a process of its own. `result` begins as zeros. */
	void (*work)(void *context, uint64_t task, void *result);
	/* In the caller's process, after the task's output was printed. */
	void (*collect)(void *context, const void *result);
	void *context;
};

/* Ends the program if a task's process dies. */
void pool_run(const struct pool *p);

#endif
