#ifndef LAUNCHER_PORTS_H
#define LAUNCHER_PORTS_H

#include "launcher/settings.h"

/* Appends holdfastd's options for etcd's ports for clients and for metrics, and ends the process if their flags do not fit. */
void ports_translate_clients(const struct settings *s, struct arguments *out);

#endif
