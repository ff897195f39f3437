/* The values of which holdfastctl names the object of Kubernetes: a title is short, and a Secret is called one. */
#include <assert.h>

#include "ctl/data/kubernetes_object.h"
#include "tests/fuzz/common/fuzz.h"

#define SECRET_ENVELOPE "k8s\0\n\x0c\n\x02v1\x12\x06Secret"

static bool check_title(struct bytes value)
{
	struct kubernetes_object o = kubernetes_object_read(value);

	assert(o.title.size <= 3 * KUBERNETES_NAME_BYTES_MOST + 2);
	assert(o.title.size == 0 || value.data[0] == '{' || bytes_begins(value, bytes_text("k8s")));
	assert(!o.is_secret || bytes_begins(buf_bytes(&o.title), bytes_text("Secret")));
	buf_free(&o.title);
	return o.is_secret;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct buf secret = { 0 };

	check_title(bytes_of(data, size));
	/* Nothing that follows the kind may make a Secret pass for another value. */
	buf_append(&secret, bytes_of(SECRET_ENVELOPE, sizeof(SECRET_ENVELOPE) - 1));
	buf_append(&secret, bytes_of(data, size));
	assert(check_title(buf_bytes(&secret)));
	buf_free(&secret);
	return 0;
}
