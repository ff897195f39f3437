#include "ctl/data/kubernetes_key.h"

#include <string.h>

static struct bytes take_segment(struct bytes *path)
{
	const uint8_t *slash = path->size > 0 ? memchr(path->data, '/', path->size) : NULL;
	const struct bytes segment =
	    bytes_of(path->data, slash != NULL ? (size_t)(slash - path->data) : path->size);

	*path = slash != NULL ? bytes_of(slash + 1, path->size - segment.size - 1) : (struct bytes){ 0 };
	return segment;
}

/* An object lies at RESOURCE/NAMESPACE/NAME. A resource has two segments if the first is a group, which always has a dot, or "services". */
bool kubernetes_key_is_in(struct bytes path, struct bytes namespace)
{
	const struct bytes first = take_segment(&path);

	if (bytes_equal(first, bytes_text("namespaces")))
		return bytes_equal(path, namespace);
	if (bytes_equal(first, bytes_text("services")) ||
	    (first.size > 0 && memchr(first.data, '.', first.size) != NULL))
		take_segment(&path);
	return bytes_equal(take_segment(&path), namespace) && path.size > 0;
}
