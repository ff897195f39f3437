#define _GNU_SOURCE /* sched_setaffinity, SCHED_BATCH */
#include "common/os/scheduling.h"

#include <sched.h>
#include <stdlib.h>

#include "common/net/addr.h"
#include "common/report/log.h"

void scheduling_pin(const char *cpus, unsigned place)
{
	size_t numbers[CPU_SETSIZE], count = 0, cpu;
	cpu_set_t set;

	for (struct bytes list = bytes_text(cpus), one; count < CPU_SETSIZE && addr_next(&list, &one);)
		numbers[count++] = strtoul((const char *)one.data, NULL, 10);
	if (count == 0)
		return;
	cpu = numbers[place == 0 || count == 1 ? 0 : 1 + (place - 1) % (count - 1)];
	CPU_ZERO(&set);
	CPU_SET(cpu, &set);
	if (sched_setaffinity(0, sizeof(set), &set) == -1)
		log_warn("cannot run on CPU %zu from [node] cpus, so the kernel will choose one", cpu);
}

void scheduling_batch(void)
{
	if (sched_setscheduler(0, SCHED_BATCH, &(struct sched_param){ 0 }) == -1)
		log_warn("cannot apply [node] sched_batch");
}
