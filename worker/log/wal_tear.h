#ifndef WORKER_LOG_WAL_TEAR_H
#define WORKER_LOG_WAL_TEAR_H

#include "worker/log/wal_scan.h"

/*
 * Tells damage from a torn write in the last batch, which no later mark covers (docs/decisions/0108).
 *
 * A crash leaves each sector of a write either new or old, and may also end the write at any byte. Invalid bytes are damage only if
 * neither can explain them.
 */

/* `scan` has ended at the first invalid bytes of `s`, and `batch` is the last head that it has read. */
enum err wal_tear_rules_out(
    const struct wal_segment *s, struct wal_scan *scan, const struct wal_batch *batch, bool *is_damage);

#endif
