#ifndef LAUNCHER_GO_VALUES_H
#define LAUNCHER_GO_VALUES_H

#include <stdint.h>

/* Values as Go's package flag reads them. What is too large counts as the largest. */

/* "-5", "+5", "0x1F", "0o17", "017", "0b11", "1_000". */
bool go_parse_integer(const char *text, int64_t *out);
/* "1h30m", "30m1h", ".5s", "10µs", and the spellings of common/text/quantity.h. A negative duration counts as 0. */
bool go_parse_duration(const char *text, uint64_t *ns);

#endif
