#ifndef TESTS_FUZZ_COMMON_ETCD_FILE_H
#define TESTS_FUZZ_COMMON_ETCD_FILE_H

#include "worker/etcdfile/import.h"

/* Returns a file in memory with this content. */
int fuzz_file(struct bytes content);
/* Lets `read` feed an importer. It must fail with a cause, or give a state whose records have its hash. */
void fuzz_import(int fd, void (*read)(struct importer *im, int fd));

#endif
