#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/random.h"
#include "worker/api/etcd/keys/overlap.h"
#include "worker/kv/kv.h"

/* Random txns over a few keys, against etcd's rule as its own code has it: each branch returns the sets of its puts and deletes. */

#define KEYS 24

static const char letters[] = "abcdefghijklmnopqrstuvwxy";

/* Sets of keys, a bit for each. */
struct written {
	uint32_t puts, deletes;
};

static struct random dice = { 1 };
static bool clashes;

static struct written make_txn(struct buf *out, unsigned depth);

static void make_delete(struct buf *steps, struct written *w)
{
	size_t from = random_below(&dice, KEYS), to = from + 1;
	struct kv_step step = { .kind = STEP_DELETE, .key = bytes_of(letters + from, 1) };

	if (random_below(&dice, 2) == 0) {
		to = random_below(&dice, KEYS + 1);
		step.kind = STEP_DELETE_RANGE;
		step.flags = KV_INTERVAL;
		step.to = bytes_of(letters + to, to > 0);
	}
	for (size_t key = from; key < to; key++)
		w->deletes |= 1U << key;
	kv_step_put(steps, &step);
}

static struct written make_branch(struct buf *steps, unsigned depth)
{
	struct written w = { 0 };
	uint32_t own = 0;

	/* The puts are encoded first, but judged last. */
	for (uint64_t n = random_below(&dice, 3); n > 0; n--) {
		size_t key = random_below(&dice, KEYS);

		clashes |= (own & 1U << key) != 0;
		own |= 1U << key;
		kv_step_put(steps, &(struct kv_step){ .kind = STEP_PUT, .key = bytes_of(letters + key, 1) });
	}
	if (random_below(&dice, 4) == 0)
		make_delete(steps, &w);
	for (uint64_t n = depth > 0 ? random_below(&dice, 3) : 0; n > 0; n--) {
		struct buf txn = { 0 };
		struct written nested = make_txn(&txn, depth - 1);

		clashes |= (nested.puts & (w.puts | w.deletes)) != 0;
		w = (struct written){ w.puts | nested.puts, w.deletes | nested.deletes };
		kv_step_put(steps, &(struct kv_step){ .kind = STEP_TXN, .value = buf_bytes(&txn) });
		buf_free(&txn);
	}
	clashes |= (own & (w.puts | w.deletes)) != 0;
	w.puts |= own;
	return w;
}

static struct written make_txn(struct buf *out, unsigned depth)
{
	struct buf then = { 0 }, otherwise = { 0 };
	struct written a = make_branch(&then, depth), b = make_branch(&otherwise, depth);

	kv_txn_put(out, &(struct kv_txn){ .steps = buf_bytes(&then), .otherwise = buf_bytes(&otherwise) });
	buf_free(&then);
	buf_free(&otherwise);
	return (struct written){ a.puts | b.puts, a.deletes | b.deletes };
}

static void a_txn_is_refused_exactly_if_etcd_finds_a_duplicate_key(void **state)
{
	struct buf txn = { 0 }, why = { 0 };
	unsigned refused = 0;

	(void)state;
	for (unsigned round = 0; round < 20000; round++) {
		clashes = false;
		buf_clear(&txn);
		make_txn(&txn, round % 4);
		assert_int_equal(
		    etcd_check_overlaps(buf_bytes(&txn), &why), clashes ? GRPC_INVALID_ARGUMENT : GRPC_OK);
		refused += clashes;
	}
	assert_in_range(refused, 5000, 15000);
	buf_free(&txn);
	buf_free(&why);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(
	    a_txn_is_refused_exactly_if_etcd_finds_a_duplicate_key) };

	return cmocka_run_group_tests_name("etcd_overlap", tests, NULL, NULL);
}
