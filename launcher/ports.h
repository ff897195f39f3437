#ifndef LAUNCHER_PORTS_H
#define LAUNCHER_PORTS_H

#include "launcher/settings.h"

/* Both append holdfastd's options for etcd's URLs and certificates, and end the process if those do not fit. The initial cluster
 * comes with the peers. */
void ports_translate_clients(const struct settings *s, struct arguments *out);
void ports_translate_peers(const struct settings *s, struct arguments *out);

#endif
