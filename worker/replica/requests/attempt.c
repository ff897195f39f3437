#include "worker/replica/requests/attempt.h"

#include <assert.h>

#include "worker/replica/maintenance/rebuild.h"
#include "worker/replica/maintenance/space.h"

/* Encodes into the final blob, which log, peers and state share. Encoding into a buffer would copy each value once
 * more. */
static struct blob *make_command(struct kv_command *c, struct kv_caller caller)
{
	size_t numbers = 4U + (caller.generation != 0) + ((c->flags & KV_ROOM) != 0);
	struct blob *blob = blob_alloc(1 + numbers * 8 + 4 + c->token.size + 4 + c->txn.size);
	struct buf b = { .data = blob->data, .cap = blob->size };

	c->flags = (uint8_t)((c->flags & KV_ROOM) | (caller.generation != 0 ? KV_GENERATION : 0));
	c->principal = caller.principal;
	c->generation = caller.generation;
	kv_command_put(&b, c);
	assert(b.data == blob->data && b.size == blob->size);
	return blob;
}

/* Once a large delete is committed, every node must find the space for it. This node's disk stands for all of them. A state that
 * is not rebuilt yet would log its values too. */
static void limit_room(const struct replica *r, struct kv_command *c)
{
	const struct space_view *s = space_of(r);
	uint64_t room =
	    rebuild_is_pending(r) || s->seen.free < s->marks.full ? 0 : s->seen.free - s->marks.full;

	if (r->meta.level >= FEATURE_LEVEL_LARGE_DELETES && room < KV_DELETE_ROOM_MAX) {
		c->flags |= KV_ROOM;
		c->room = room;
	}
}

struct blob *attempt_command(
    struct replica *r, struct kv_caller caller, struct bytes token, struct bytes operation)
{
	struct kv_command c = {
		.origin_incarnation = r->identity.incarnation,
		.origin_start = r->identity.start,
		.origin_number = r->pendings->next_number,
		.token = token,
		.txn = operation,
	};

	limit_room(r, &c);
	return make_command(&c, caller);
}

struct blob *attempt_own_command(struct replica *r, struct bytes operation)
{
	struct blob *command = attempt_command(r, CALLER_NODE, (struct bytes){ NULL, 0 }, operation);

	pending_number(r->pendings);
	return command;
}

/* The next attempt gets a new number, because the leader drops numbers that it has seen. */
static void renew_attempt(struct replica *r, struct pending *p)
{
	struct reader reader = reader_of(blob_bytes(p->data));
	struct kv_command c;

	pending_renumber(r->pendings, p);
	if (p->kind != REQUEST_WRITE)
		return;
	kv_command_get(&reader, &c);
	assert(reader_done(&reader));
	c.origin_number = p->number;
	pending_set_data(r->pendings, p, make_command(&c, p->caller));
}

void attempt_again(struct replica *r, struct pending *p)
{
	renew_attempt(r, p);
	pending_move(r->pendings, p, STAGE_NEW);
}

void attempt_as_write(struct replica *r, struct pending *p)
{
	pending_set_data(
	    r->pendings, p, attempt_command(r, p->caller, (struct bytes){ NULL, 0 }, blob_bytes(p->data)));
	p->kind = REQUEST_WRITE;
	attempt_again(r, p);
}

void attempt_all(struct replica *r, enum stage from, enum stage to)
{
	struct pending *p;

	while ((p = pending_first(r->pendings, from)) != NULL) {
		if (to == STAGE_NEW)
			renew_attempt(r, p);
		pending_move(r->pendings, p, to);
	}
}
