#ifndef TESTS_COMMON_KV_LEASES_H
#define TESTS_COMMON_KV_LEASES_H

#include "tests/common/kv_case.h"

/* Short forms for tests of leases and locks, on the state machine of kv_case.h. It leads, and its clock is d.time_ms. */

#define STEP(name, ...) ((struct kv_step){ .kind = STEP_##name, .flags = KV_EXTENDED, __VA_ARGS__ })

/* Begins a term, at the highest feature level. */
void lead(uint64_t term);
/* The last level at which a lease ends in parts as soon as it has more than one. */
#define LEVEL_OF_PARTS (FEATURE_LEVEL_ETCD - 1)
void lead_at_level(uint64_t term, unsigned level);
void let_pass(uint64_t ms);
/* Add this step to `steps`, and run them. They return the result's error. */
enum err write_step(struct kv_step s);
enum err read_step(struct kv_step s);
void grant(uint64_t id, uint64_t ttl_ms);
/* Puts the keys "ID/0", "ID/1" ... under a lease. */
void attach(uint64_t id, unsigned count, size_t value_bytes);
/* Adds the ends that are due to `steps`. False: there are none. */
bool survey(void);
/* Applies all ends that are due. Returns the number of entries. */
unsigned reap(void);
uint64_t count_records(enum kv_table table);

#endif
