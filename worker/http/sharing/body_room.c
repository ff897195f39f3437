#include "worker/http/sharing/body_room.h"

#include <sys/param.h>

#include "common/limits/limit.h"
#include "common/net/flow.h"
#include "worker/http/core.h"

/* A body waits this many times [http] body_timeout. Thousands of large ones may be in line before it. */
#define WAIT_TIMEOUTS 10

/* A body is slow if it has had its room for this long. */
#define SLOW_BODY_MS 500
#define LOOK_MS 100

/* --- bodies that arrive --- */

static void schedule_look(struct server_core *s)
{
	if (!s->rooms.looks)
		loop_timer_set(s->rooms.timer, instant_add(loop_now(s->loop), span_ms(LOOK_MS)));
	s->rooms.looks = true;
}

static void begin_arrival(struct server_core *s, struct body_room *r)
{
	r->until = instant_add(loop_now(s->loop), span_ms(SLOW_BODY_MS));
	r->arrives = true;
	LIST_INSERT_HEAD(&s->rooms.arriving, r, in_arriving);
	schedule_look(s);
}

static void end_arrival(struct body_room *r)
{
	if (r->arrives)
		LIST_REMOVE(r, in_arriving);
	r->arrives = false;
}

/* Nothing tells of a body that waits in another process, so this looks regularly. */
static void look_for_slow_bodies(void *arg)
{
	struct server_core *s = arg;
	size_t least = memory_pool_neediest(s->options.bodies);

	for (struct body_room *r = LIST_FIRST(&s->rooms.arriving), *next; r != NULL; r = next) {
		next = LIST_NEXT(r, in_arriving);
		/* A pause is not the client's fault. */
		if (s->paused) {
			r->until = instant_add(loop_now(s->loop), span_ms(SLOW_BODY_MS));
		} else if (instant_passed(r->until, loop_now(s->loop)) &&
			   limit_displaces(LIMIT_BODY_MEMORY, s->options.bodies->limit,
			       memory_allotment_client_bytes(&r->allotment), least)) {
			body_room_release(r);
			r->gave_way = true;
			r->changed(&r->allotment);
		}
	}
	s->rooms.looks = false;
	if (!LIST_EMPTY(&s->rooms.arriving))
		schedule_look(s);
}

void body_rooms_init(struct server_core *s)
{
	s->rooms = (struct body_rooms){ .timer = loop_timer_new(s->loop, look_for_slow_bodies, s) };
}

void body_rooms_fini(struct server_core *s)
{
	loop_timer_free(s->rooms.timer);
}

/* --- one body --- */

/* No token has been checked yet, so the client is the address. */
bool body_room_ask(struct server_core *s, struct body_room *r, const struct source *source, size_t size,
    void (*changed)(struct memory_allotment *c))
{
	if (size <= BODY_FREE_BYTES || s->options.bodies == NULL || r->arrives || r->gave_way)
		return true;
	if (memory_allotment_waits(&r->allotment))
		return false;
	r->changed = changed;
	memory_allotment_assign(&r->allotment, s->options.bodies, flow_of_address(&source->ip));
	if (r->allotment.bytes > 0 || memory_allotment_try(&r->allotment, size)) {
		begin_arrival(s, r);
		return true;
	}
	r->until = instant_add(loop_now(s->loop), span_times(s->options.silence, WAIT_TIMEOUTS));
	memory_allotment_wait(&r->allotment, size, changed);
	return false;
}

bool body_room_is_late(const struct server_core *s, const struct body_room *r)
{
	return memory_allotment_waits(&r->allotment) && instant_passed(r->until, loop_now(s->loop));
}

void body_room_fit(struct body_room *r, size_t size)
{
	end_arrival(r);
	r->gave_way = false;
	memory_allotment_cancel(&r->allotment);
	memory_allotment_set(&r->allotment, MIN(r->allotment.bytes, size));
}

void body_room_release(struct body_room *r)
{
	body_room_fit(r, 0);
}

size_t body_room_excess(const struct body_room *r, size_t size)
{
	return size - MIN(size, r->allotment.bytes);
}
