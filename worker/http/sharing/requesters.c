#include "worker/http/sharing/requesters.h"

#include "common/net/flow.h"

struct requester *requester_find(struct requester *all, const struct source *source)
{
	uint64_t flow = flow_of_address(&source->ip);
	struct requester *r;

	HASH_FIND(hh, all, &flow, sizeof(flow), r);
	return r;
}

struct requester *requester_ref(struct requester **all, const struct source *source)
{
	struct requester *r = requester_find(*all, source);

	if (r == NULL) {
		r = xcalloc(1, sizeof(*r));
		r->time.flow = flow_of_address(&source->ip);
		HASH_ADD(hh, *all, time.flow, sizeof(r->time.flow), r);
	}
	r->references++;
	return r;
}

void requester_unref(struct requester **all, struct requester *r, struct slices *slices)
{
	if (--r->references > 0)
		return;
	slices_forget(slices, &r->time);
	HASH_DEL(*all, r);
	free(r);
}
