#include "worker/http/body_room.h"

#include <sys/param.h>

#include "common/net/flow.h"
#include "worker/http/core.h"

/* A body waits this many times [http] body_timeout. Thousands of large ones may be in line before it. */
#define WAIT_TIMEOUTS 10

/* No token has been checked yet, so the client is the address. */
bool body_room_ask(struct server_core *s, struct body_room *r, const struct source *source, size_t size,
    void (*granted)(struct memory_claim *c))
{
	if (size <= BODY_FREE_BYTES || s->options.bodies == NULL || r->claim.bytes > 0)
		return true;
	if (memory_claim_waits(&r->claim))
		return false;
	memory_claim_assign(&r->claim, s->options.bodies, flow_of_address(&source->ip));
	if (memory_claim_try(&r->claim, size))
		return true;
	r->until = instant_add(loop_now(s->loop), span_times(s->options.silence, WAIT_TIMEOUTS));
	memory_claim_wait(&r->claim, size, granted);
	return false;
}

bool body_room_is_late(const struct server_core *s, const struct body_room *r)
{
	return memory_claim_waits(&r->claim) && instant_passed(r->until, loop_now(s->loop));
}

void body_room_fit(struct body_room *r, size_t size)
{
	memory_claim_cancel(&r->claim);
	memory_claim_set(&r->claim, MIN(r->claim.bytes, size));
}

size_t body_room_excess(const struct body_room *r, size_t size)
{
	return size - MIN(size, r->claim.bytes);
}
