#ifndef WORKER_REPLICA_BASE_PURGE_REPORT_H
#define WORKER_REPLICA_BASE_PURGE_REPORT_H

#include <stdint.h>

/* How far one phase of a purge has come (purger.h). */
struct purge_report {
	const char *doing; /* static; for people */
	uint64_t done, total; /* bytes of that; a total of 0 is not known */
	bool is_done;
	const char *failure; /* the cause, valid in this turn; NULL: it has not failed */
};

#endif
