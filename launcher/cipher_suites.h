#ifndef LAUNCHER_CIPHER_SUITES_H
#define LAUNCHER_CIPHER_SUITES_H

#include "launcher/settings.h"

/* Warns of the names in --cipher-suites that have no effect. It adds no option. */
void cipher_suites_judge(const struct settings *s, struct arguments *out);

#endif
