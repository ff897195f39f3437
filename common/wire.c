#include "common/wire.h"

/* For the calls that the compiler does not inline. */
extern bool reader_done(const struct reader *r);
