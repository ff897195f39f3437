#include "worker/replica/requests/attempt.h"

#include <assert.h>
#include <sys/param.h>

#include "worker/replica/state/state.h"
#include "worker/replica/base/space.h"

/* The fields that the leader fills. */
#define STAMPS (KV_ALLOWANCE | KV_WALL_TIME)

/* Encodes into the final blob, which log, peers and state share. Encoding into a buffer would copy each value once
 * more. */
struct blob *attempt_encode(const struct kv_command *c)
{
	/* Each flag stands for one number. */
	size_t numbers = 4U + (size_t)__builtin_popcount(
				  c->flags & (KV_GENERATION | KV_ROOM | KV_ALLOWANCE | KV_WALL_TIME));
	size_t person = (c->flags & KV_PERSON) != 0 ? 4 + c->person.size : 0;
	struct blob *blob = blob_alloc(1 + numbers * 8 + person + 4 + c->token.size + 4 + c->txn.size);
	struct buf b = buf_over(blob->data, blob->size);

	kv_command_put(&b, c);
	assert(b.data == blob->data && b.size == blob->size);
	return blob;
}

struct blob *attempt_stamp(struct blob *command, const struct kv_command *c)
{
	/* Behind the allowance come the origin's three numbers, the token, the txn and the time. */
	size_t behind = (3 * 8) + 4 + c->token.size + 4 + c->txn.size + 8;

	if ((c->flags & (STAMPS | KV_ROOM)) != STAMPS || command->data[0] != c->flags ||
	    atomic_load(&command->refs) > 1)
		return attempt_encode(c);
	wire_store_u64(command->data + command->size - behind - 8, c->allowance);
	wire_store_u64(command->data + command->size - 8, c->wall_ms);
	return blob_ref(command);
}

/* On the leader a command has its final form at once, so that attempt_stamp() need not copy it. */
static unsigned blank_stamps(const struct replica *r)
{
	bool will_stamp = r->meta.level >= FEATURE_LEVEL_ALLOWANCES && r->env.wall_clock != NULL;

	return will_stamp && r->raft != NULL && raft_view(r->raft).role == RAFT_LEADER ? STAMPS : 0;
}

static struct blob *make_command(const struct replica *r, struct kv_command *c, struct kv_caller caller,
    struct bytes credential, uint64_t allowance)
{
	struct kv_bearer bearer;
	const bool has_person =
	    caller.principal != 0 && kv_credential_bearer(credential, &bearer, &(struct kv_person){ 0 });

	c->person = has_person ? bearer.person : bytes_of(NULL, 0);
	c->flags =
	    (uint8_t)((c->flags & KV_ROOM) | blank_stamps(r) | (caller.generation != 0 ? KV_GENERATION : 0) |
		      (allowance != 0 ? KV_ALLOWANCE : 0) | (has_person ? KV_PERSON : 0));
	c->principal = caller.principal;
	c->generation = caller.generation;
	c->allowance = allowance;
	return attempt_encode(c);
}

/* Once a large delete is committed, every node must find the space for it. The leader sees to that (room.h). Below its feature
 * level, this node's disk stands for all of them. A state that is not rebuilt yet would log its values too. */
static void limit_room(const struct replica *r, struct kv_command *c)
{
	const struct space_view *s = space_of(r);
	uint64_t room = KV_DELETE_ROOM_MAX;

	if (state_awaits_rebuild(r))
		room = 0;
	else if (r->meta.level < FEATURE_LEVEL_ALLOWANCES)
		room = s->seen.free - MIN(s->seen.free, s->marks.full);
	if (r->meta.level >= FEATURE_LEVEL_LARGE_DELETES && room < KV_DELETE_ROOM_MAX) {
		c->flags |= KV_ROOM;
		c->room = room;
	}
}

static struct kv_command begin_command(const struct replica *r, struct bytes token, struct bytes operation)
{
	struct kv_command c = {
		.origin_incarnation = r->identity.incarnation,
		.origin_start = r->identity.start,
		.origin_number = r->next_number,
		.token = token,
		.txn = operation,
	};

	limit_room(r, &c);
	return c;
}

struct blob *attempt_command(struct replica *r, struct kv_caller caller, struct bytes credential,
    struct bytes token, struct bytes operation)
{
	struct kv_command c = begin_command(r, token, operation);

	return make_command(r, &c, caller, credential, 0);
}

struct blob *attempt_own_command(struct replica *r, struct bytes operation, uint64_t allowance)
{
	struct kv_command c = begin_command(r, (struct bytes){ NULL, 0 }, operation);

	unused_number(r);
	return make_command(r, &c, CALLER_NODE, CREDENTIAL_OF_NODE, allowance);
}

/* The cost may have grown by the next attempt, as when others write into a range that is to be deleted. */
uint64_t attempt_allowance(const struct replica *r, uint64_t cost)
{
	return cost + MIN(cost / 8, space_checkpoint_bytes(r->o.segment_bytes));
}

/* The next attempt gets a new number, because the leader drops numbers that it has seen. */
void attempt_renew(struct replica *r, struct pending *p)
{
	struct reader reader = reader_of(blob_bytes(p->data));
	struct kv_command c;

	waits_note(&p->waits, LIMIT_NONE, r->now);
	pending_renumber(r->pendings, p);
	if (p->kind != REQUEST_WRITE)
		return;
	kv_command_get(&reader, &c);
	assert(reader_done(&reader));
	c.origin_number = p->number;
	pending_set_data(
	    r->pendings, p, make_command(r, &c, p->caller, buf_bytes(&p->credential), p->allowance));
}

void attempt_again(struct replica *r, struct pending *p)
{
	attempt_renew(r, p);
	pending_move(r->pendings, p, STAGE_NEW);
}

void attempt_as_write(struct replica *r, struct pending *p)
{
	pending_set_data(r->pendings, p,
	    attempt_command(
		r, p->caller, buf_bytes(&p->credential), (struct bytes){ NULL, 0 }, blob_bytes(p->data)));
	p->kind = REQUEST_WRITE;
	attempt_again(r, p);
}

void attempt_all(struct replica *r, enum stage from, enum stage to)
{
	struct pending *p;

	while ((p = pending_first(r->pendings, from)) != NULL) {
		if (to == STAGE_NEW)
			attempt_renew(r, p);
		pending_move(r->pendings, p, to);
	}
}
