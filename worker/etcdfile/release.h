#ifndef WORKER_ETCDFILE_RELEASE_H
#define WORKER_ETCDFILE_RELEASE_H

#include <stddef.h>

/* What the releases of etcd do differently when they apply an entry. No file of etcd tells its patch level. */

#define RELEASE_MINOR_MOST 7

enum release_check {
#define CHECK(NAME, ...) CHECK_##NAME,
#include "worker/etcdfile/release.def"
#undef CHECK
	CHECK_COUNT
};

/* A set of checks has the bit 1 << check for each. */

/* Finds the checks of a version, such as v3.5.16, 3.5.16-4 or "etcd Version: 3.5.16". False: the text names no known version. */
bool release_parse(const char *text, unsigned *checks);
unsigned release_assumed_checks(void);
/* Finds the checks of the releases, for n from 0 until it returns false. Every set that a release has comes at least once. */
bool release_sample(size_t n, unsigned *checks);
/* Returns words that follow "The entry". */
const char *release_describe_entry(enum release_check check);

#endif
