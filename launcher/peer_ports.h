#ifndef LAUNCHER_PEER_PORTS_H
#define LAUNCHER_PEER_PORTS_H

#include "launcher/settings.h"

/* Appends holdfastd's options for the peer URLs, their certificates and the initial cluster. Ends the process if those do not fit. */
void peer_ports_translate(const struct settings *s, struct arguments *out);

#endif
