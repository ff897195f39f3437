#include "tests/common/agreement_case.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/report/status.h"

size_t count_to(const struct alone *a, enum peer_type type, uint64_t to)
{
	size_t count = 0;

	for (size_t i = 0; i < a->frame_count; i++)
		count += a->frames[i].to == to && a->frames[i].bytes->data[0] == (uint8_t)type;
	return count;
}

struct reader last_to(const struct alone *a, enum peer_type type, uint64_t to)
{
	for (size_t i = a->frame_count; i > 0; i--) {
		struct bytes frame = blob_bytes(a->frames[i - 1].bytes);

		if (a->frames[i - 1].to == to && frame.size > 0 && frame.data[0] == (uint8_t)type)
			return reader_of(bytes_of(frame.data + 1, frame.size - 1));
	}
	fail();
	return reader_of((struct bytes){ NULL, 0 });
}

struct peer_hash last_hash(const struct alone *a, uint64_t to)
{
	struct reader r = last_to(a, PEER_HASH, to);
	struct peer_hash m;

	assert_true(peer_hash_get(&r, &m));
	return m;
}

struct peer_agreed last_agreed(const struct alone *a, uint64_t to)
{
	struct reader r = last_to(a, PEER_AGREED, to);
	struct peer_agreed m;

	assert_true(peer_agreed_get(&r, &m));
	return m;
}

void hear_agreed(struct alone *a, uint64_t from, struct peer_agreed m)
{
	struct buf frame = { 0 };

	wire_put_u8(&frame, PEER_AGREED);
	peer_agreed_put(&frame, &m);
	alone_receive(a, from, &frame);
}

void hear_hash(struct alone *a, uint64_t from, struct peer_hash m, uint64_t wrong)
{
	struct buf frame = { 0 };

	m.low += wrong;
	wire_put_u8(&frame, PEER_HASH);
	peer_hash_put(&frame, &m);
	alone_receive(a, from, &frame);
}

void expect_outcome(const struct alone *a, uint64_t id, enum err e, enum applied applied)
{
	assert_non_null(alone_answered(a, id));
	assert_int_equal(alone_answered(a, id)->error, e);
	assert_int_equal(alone_answered(a, id)->applied, applied);
}

struct told status_of(struct alone *a)
{
	static uint64_t id = 1000;
	struct ipc_request q = { .id = ++id, .kind = REQUEST_STATUS };
	struct status_node s;
	struct reader r;

	replica_request(a->replica, 1, &q, a->now);
	alone_pass(a, 0);
	r = reader_of(blob_bytes(alone_answered(a, id)->result));
	assert_true(status_node_get(&r, &s));
	return (struct told){ s.agreed, s.disputed, s.quarantined.size > 0 };
}

struct alone *new_follower(void)
{
	struct alone *a = alone_follower_of(LIST, 2);

	for (uint64_t other = 2; other <= 3; other++)
		alone_hello(a, other, replica_view(a->replica).cluster, true);
	alone_append(a, 2, TERM, alone_view(a).last, 0);
	alone_clear(a);
	return a;
}

void apply(struct alone *a, size_t count)
{
	alone_append(a, 2, TERM, alone_view(a).last, count);
}

struct alone *follower_at(uint64_t index)
{
	struct alone *a = new_follower();

	apply(a, index - alone_view(a).last.index);
	return a;
}

struct peer_agreed right_at(struct peer_hash mine, uint64_t wrong)
{
	return (struct peer_agreed){ TERM, mine.index, mine.high, mine.low + wrong, 0 };
}

struct alone *leader_at_point(struct peer_hash *mine)
{
	struct alone *a = follower_at(EVERY);

	*mine = last_hash(a, 2);
	alone_elect(a); /* its no-op follows */
	alone_accept_all(a);
	assert_true(alone_view(a).commit > EVERY);
	alone_clear(a);
	return a;
}
