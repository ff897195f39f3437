#ifndef CTL_DATA_KUBERNETES_KEY_H
#define CTL_DATA_KUBERNETES_KEY_H

#include "common/buf.h"

/* Is this the key of a namespace, or of an object in it? `path` is what follows the API server's prefix and its slash. */
bool kubernetes_key_is_in(struct bytes path, struct bytes namespace);

#endif
