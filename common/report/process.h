#ifndef COMMON_REPORT_PROCESS_H
#define COMMON_REPORT_PROCESS_H

#include "common/report/metric.h"

/* Writes the kernel's data about this process into its slot (process_... in metric.def). Makes a few system calls;
 * call it every few seconds. */
void process_measure(struct metrics *m);

#endif
