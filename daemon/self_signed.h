#ifndef DAEMON_SELF_SIGNED_H
#define DAEMON_SELF_SIGNED_H

#include "common/conf/conf.h"

/* The certificates and keys of ports with tls_self_signed. */

/* Is this field of the configuration such a file? */
bool self_signed_has(const struct conf *c, const struct conf_file *f);
/* Call it when those files that exist have been read. It makes what is missing, and renews an expired certificate. It never
 * replaces a key, or a certificate of another origin. With `saves` it writes the files too, and makes their directories.
 * On an error appends a sentence to *why. */
enum err self_signed_complete(struct conf *c, bool saves, struct buf *why);

#endif
