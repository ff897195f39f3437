#ifndef CTL_TARGET_SPANS_H
#define CTL_TARGET_SPANS_H

/* backup --list and --verify for a target. A *span* reaches from a base to the end of the deltas that follow it. Returns the exit status. */
int spans_report(const char *url, bool verifies);

#endif
