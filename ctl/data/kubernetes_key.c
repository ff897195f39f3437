#include "ctl/data/kubernetes_key.h"

#include <string.h>

/* An object lies at RESOURCE/NAMESPACE/NAME. A resource has two segments if the first is a group, which always has a dot, or "services". */
bool kubernetes_key_is_in(struct bytes path, struct bytes namespace)
{
	const struct bytes first = bytes_cut(&path, '/');

	if (bytes_equal(first, bytes_text("namespaces")))
		return bytes_equal(path, namespace);
	if (bytes_equal(first, bytes_text("services")) || bytes_has(first, '.'))
		bytes_cut(&path, '/');
	return bytes_equal(bytes_cut(&path, '/'), namespace) && path.size > 0;
}
