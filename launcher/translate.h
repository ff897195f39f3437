#ifndef LAUNCHER_TRANSLATE_H
#define LAUNCHER_TRANSLATE_H

#include "launcher/settings.h"

/* Makes this process log as the flags say. holdfastd inherits its standard error. */
void translate_log_flags(const struct settings *s, struct arguments *out);
/* Appends the options of holdfastd for all other flags but the data directory, and logs those that are ignored. Both functions
 * end the process for a flag that is refused. */
void translate_flags(const struct settings *s, struct arguments *out);

#endif
