#ifndef TESTS_COMMON_KV_CASE_H
#define TESTS_COMMON_KV_CASE_H

#include "tests/common/kv_drive.h"

/*
 * A cmocka fixture for the state machine alone: a kv_drive on a table in memory, and buffers for the next
 * transaction. The state hash is checked at the end of each test.
 */
#define T(text) bytes_text(text)
#define NONE ((struct bytes){ NULL, 0 })

extern struct drive d;
extern struct buf guards, steps, otherwise;

/* For cmocka. */
int case_setup(void **state);
int case_teardown(void **state);
#define TEST(name) cmocka_unit_test_setup_teardown(name, case_setup, case_teardown)

/* Applies the transaction in guards, steps and otherwise, and clears them. */
const struct kv_result *write_steps(void);
void put(const char *key, const char *value);
/* NULL: the key must not exist. */
void expect_held(const char *key, const char *value);
/* Turns access control on, and makes the caller a principal that may read only these prefixes. NULL ends them. */
void become_reader_of(const char *const *prefixes);

#endif
