#ifndef CTL_TARGET_CHECK_H
#define CTL_TARGET_CHECK_H

/*
 * backup --check: compares what a running cluster claims with what its target has (docs/decisions/0100). It lists each name once, and
 * reads only the heartbeats and the start of a few files. `url` is NULL for the cluster's own [backup] target. Returns the exit status.
 */
int check_target(const char *url);

#endif
