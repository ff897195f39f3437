#ifndef LAUNCHER_TRANSLATE_H
#define LAUNCHER_TRANSLATE_H

#include "launcher/settings.h"

/* Each function appends options of holdfastd, and ends the process for a flag that is refused. */
typedef void (*translation)(const struct settings *s, struct arguments *out);

/* For this process and those that it starts, before they know their options. They also name etcd's flags from now on. */
void translate_log_format(bool json);
/* Makes this process log as the flags say. holdfastd inherits its standard error. */
void translate_log_flags(const struct settings *s, struct arguments *out);
/* For all other flags of etcd but the directories. It logs those that are ignored. */
void translate_flags(const struct settings *s, struct arguments *out);
/* The parts of that, none of which needs another. The list ends with NULL. */
extern const translation translations[];
/* For the flags with OWN_PREFIX. They come last, and so they win. */
void translate_own_flags(const struct settings *s, struct arguments *out);

#endif
