#ifndef CTL_TARGET_WIDE_LIST_H
#define CTL_TARGET_WIDE_LIST_H

#include "ctl/target/reading.h"

/*
 * As inventory_deltas() for the reading's history, but it lists several ranges of a long one at once. S3 gives a page only after the one
 * before, and a week has 605. `known` is an index that the files have reached. Foreign files are not told.
 */
enum err wide_list_deltas(struct target_reading *r, uint64_t index, uint64_t known, struct chain_files *out);

#endif
