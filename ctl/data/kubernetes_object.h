#ifndef CTL_DATA_KUBERNETES_OBJECT_H
#define CTL_DATA_KUBERNETES_OBJECT_H

#include "common/buf.h"

/* Tells which object of Kubernetes a value holds, as protobuf or as JSON. Any bytes may be given. */

/* Kubernetes allows no longer name. */
#define KUBERNETES_NAME_BYTES_MOST 253

struct kubernetes_object {
	/* Such as "Deployment shop/web", or "encrypted"; empty if the value is no object. Owned. It may have any bytes.
	 * Each of its three names is cut after KUBERNETES_NAME_BYTES_MOST. */
	struct buf title;
	bool is_secret; /* also if the value is damaged after its kind */
};

struct kubernetes_object kubernetes_object_read(struct bytes value);

#endif
