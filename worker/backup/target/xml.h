#ifndef WORKER_BACKUP_TARGET_XML_H
#define WORKER_BACKUP_TARGET_XML_H

#include "common/buf.h"

/* Calls `visit` at the end of each element, with a path such as "/Error/Code", and the text after its last child. Names lose the
 * prefixes of their namespaces. Returns false if the document is not well-formed, or has a document type. */
bool xml_walk(struct bytes document, void (*visit)(void *arg, const char *path, const char *text), void *arg);
/* Returns the rest of a path, such as "/Code". For the root that is "". */
const char *xml_below_root(const char *path);
/* Is it the wanted path? That may begin with a star, which stands for any root. */
bool xml_path_is(const char *path, const char *wanted);
/* Returns the text of the first element with the wanted path, which the caller frees. NULL: there is none, or xml_walk() fails. */
char *xml_find(struct bytes document, const char *path);

#endif
