#ifndef LAUNCHER_PORTS_H
#define LAUNCHER_PORTS_H

#include "launcher/settings.h"

/* Appends holdfastd's options for etcd's URLs, its initial cluster and its certificates. Ends the process if they do not fit. */
void ports_translate(const struct settings *s, struct arguments *out);

#endif
