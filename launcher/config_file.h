#ifndef LAUNCHER_CONFIG_FILE_H
#define LAUNCHER_CONFIG_FILE_H

#include "launcher/settings.h"

#define CONFIG_FILE_BYTES_MAX ((size_t)64 * 1024)

/* Reads etcd's YAML, in any encoding of common/text/encoding.h. Unknown keys are logged. Returns false for a mistake, and appends
 * its line and cause to *why. */
bool config_file_parse(struct settings *s, struct bytes file, struct buf *why);

#endif
