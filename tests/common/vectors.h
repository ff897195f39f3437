#ifndef TESTS_COMMON_VECTORS_H
#define TESTS_COMMON_VECTORS_H

/* The folder SHARED, with test data that others wrote. Without it, prints the reason for a skip and returns NULL. */
const char *vectors_folder(void);

#endif
