#include <assert.h>

#include "tests/common/mem_table.h"
#include "tests/fuzz/common/fuzz.h"
#include "worker/kv/access/principals.h"
#include "worker/kv/lease/rows.h"
#include "worker/kv/lease/timers.h"

/*
 * Transactions of steps on a few leases, sessions, keys and locks, applied by a leader and a follower. Both must get the same results,
 * the tokens of a lock must rise, and after a long time nothing may be left of any lease, lock or deadline.
 */
#define ENTRIES_MOST 200
#define NAMES 3
#define SWITCH_ACCESS 249 /* an entry with this byte is followed by that */
#define SESSION_STEPS 192 /* a byte from this one on chooses a step on sessions */

static struct node {
	struct table *table;
	struct kv *kv;
	struct buf result;
} nodes[2];
static struct kv_changes *changes;
static uint64_t now_ms, term, tokens[NAMES];
static uint64_t sessions[2]; /* the last ones opened */
static struct buf description; /* of every session */

static void add_step(struct bytes *input, struct buf *steps)
{
	unsigned what = fuzz_byte(input), bits = fuzz_byte(input), name = bits / 16 % NAMES;
	struct bytes key = bytes_of("aaa", name + 1);
	uint64_t lease = bits % 4 + 1, ttl_ms = bits & 4 ? 1000 : KV_LONG_LEASE_MS;
	uint32_t pause_ms = bits & 8 ? 900 : 0;
	const struct kv_step all[] = {
		{ STEP_PUT, key, .value = key },
		{ STEP_PUT, key, .value = key, .lease = lease },
		{ STEP_PUT, key, .ttl_ms = ttl_ms },
		{ STEP_DELETE_RANGE, .key = key },
		{ STEP_GRANT, .lease = lease, .ttl_ms = ttl_ms, .options = bits & 8 ? KV_DETACH : 0 },
		{ STEP_RENEW, .lease = lease, .options = bits & 8 ? KV_IF_PUBLIC : 0 },
		{ STEP_REVOKE, .lease = lease },
		{ STEP_REFRESH, key, .ttl_ms = ttl_ms },
		{ STEP_LOCK, key, key, .lease = lease, .wait_ms = pause_ms },
		{ STEP_LOCK, key, key, .lease = lease, .ttl_ms = ttl_ms, .wait_ms = 1, .delay_ms = pause_ms },
		{ STEP_UNLOCK, key, .number = tokens[name] },
		{ STEP_PROCLAIM, key, .number = tokens[name] },
		{ STEP_WITHDRAW, key, .lease = lease, .options = KV_ABANDON },
	};
	const struct kv_step on_sessions[] = {
		{ STEP_OPEN_SESSION, .value = buf_bytes(&description), .ttl_ms = ttl_ms, .delay_ms = pause_ms,
		    .options = bits & 1 ? KV_DETACH : 0 },
		{ STEP_SET, key, .lease = sessions[bits % 2], .options = KV_ACQUIRE },
		{ STEP_SET, key, .lease = sessions[bits % 2], .options = KV_RELEASE },
		{ STEP_SET, key, .value = key },
		{ STEP_REVOKE, .lease = sessions[bits % 2], .options = KV_SESSION },
	};
	struct kv_step s =
	    what < SESSION_STEPS ? all[what % countof(all)] : on_sessions[what % countof(on_sessions)];

	s.flags = s.kind == STEP_DELETE_RANGE ? 0 : KV_EXTENDED;
	kv_step_put(steps, &s);
}

static void follow_changes(void)
{
	for (size_t i = 0; i < kv_changes_count(changes); i++) {
		struct kv_change c = kv_changes_at(changes, i);
		struct record lock;

		if (c.table == TABLE_LEASES && row_of_key(c.key).kind == ROW_SESSION &&
		    c.old_record.size == 0) {
			sessions[1] = sessions[0];
			sessions[0] = row_of_key(c.key).number;
		}
		if (c.table != TABLE_LOCKS || c.old_record.size > 0)
			continue;
		assert(record_get(c.new_record, &lock) == ERR_OK && lock.create > tokens[c.key.size - 1]);
		tokens[c.key.size - 1] = lock.create;
	}
}

static void apply(struct buf *steps, struct kv_caller caller)
{
	uint64_t index = kv_meta(nodes[0].kv)->applied_index + 1;
	struct buf txn = { 0 }, command = { 0 };

	kv_txn_put(&txn, &(struct kv_txn){ .steps = buf_bytes(steps) });
	kv_command_put(
	    &command, &(struct kv_command){ .principal = caller.principal, .txn = buf_bytes(&txn) });
	for (struct node *n = nodes; n < nodes + 2; n++) {
		buf_clear(&n->result);
		assert(kv_apply_command(n->kv, index, now_ms, buf_bytes(&command), changes, &n->result) ==
		       ERR_OK);
		assert(kv_write_changes(n->kv, term, index, now_ms, changes) == ERR_OK);
	}
	assert(bytes_equal(buf_bytes(&nodes[0].result), buf_bytes(&nodes[1].result)));
	assert(kv_meta(nodes[0].kv)->hash.low == kv_meta(nodes[1].kv)->hash.low);
	follow_changes();
	buf_free(&txn);
	buf_free(&command);
	buf_free(steps);
}

/* While it is on, the steps of the input are those of a stranger. */
static void switch_access(void)
{
	static const uint8_t digest[KV_DIGEST_BYTES];
	const bool is_on = principals_enforced(kv_principals(nodes[0].kv)) != 0;
	struct buf admin = { 0 }, steps = { 0 };

	kv_principal_put(&admin, &(struct kv_principal){ .admin = 1, .digest = { digest, sizeof(digest) } });
	kv_step_put(
	    &steps, &(struct kv_step){
			.kind = STEP_PUT_PRINCIPAL, .key = bytes_text("admin"), .value = buf_bytes(&admin) });
	apply(&steps, CALLER_NODE);
	kv_step_put(
	    &steps, &(struct kv_step){ .kind = STEP_SET_ACCESS, .flags = KV_EXTENDED, .number = !is_on });
	apply(&steps, CALLER_NODE);
	buf_free(&admin);
}

static void let_pass(uint64_t ms)
{
	struct buf steps[SURVEY_LISTS] = { 0 };
	struct kv_survey found;

	kv_set_clock(nodes[0].kv, term, now_ms += ms);
	assert(kv_survey(nodes[0].kv, now_ms, steps, &found) == ERR_OK);
	for (size_t i = 0; i < SURVEY_LISTS; i++)
		apply(&steps[i], CALLER_NODE);
}

static bool check_permanent(void *arg, struct bytes key, struct bytes encoded)
{
	struct record record;

	if (*(enum kv_table *)arg == TABLE_LEASES && row_of_key(key).kind == ROW_SESSIONS_INDEX)
		return true;
	assert(*(enum kv_table *)arg == TABLE_KEYS);
	assert(record_get(encoded, &record) == ERR_OK && record.lease == 0 && !record.expires);
	return true;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	enum kv_table tables[] = { TABLE_KEYS, TABLE_LEASES, TABLE_LOCKS };
	struct bytes input = bytes_of(data, size);

	changes = kv_changes_new();
	now_ms = term = tokens[0] = tokens[1] = tokens[2] = sessions[0] = sessions[1] = 1;
	kv_session_put(&description, &(struct kv_session){ 0 });
	for (struct node *n = nodes; n < nodes + 2; n++) {
		assert(kv_open(&n->kv, n->table = mem_table_new()) == ERR_OK);
		assert(kv_move(n->kv, 1, 1, bytes_text("members"), FEATURE_LEVEL_MOST) == ERR_OK);
	}
	for (int i = 0; i < ENTRIES_MOST && input.size > 0; i++) {
		unsigned what = fuzz_byte(&input);
		struct buf steps = { 0 };

		term += what > 250;
		let_pass(what);
		for (unsigned k = 0; k <= what % 3; k++)
			add_step(&input, &steps);
		apply(&steps, (struct kv_caller){ 0 });
		if (what == SWITCH_ACCESS)
			switch_access();
	}
	/* The end of a lease may begin a delay. */
	let_pass(KV_TTL_MS_MAX);
	let_pass(KV_TTL_MS_MAX);
	for (size_t i = 0; i < countof(tables); i++)
		table_scan(nodes[1].table, tables[i], bytes_text(""), check_permanent, &tables[i]);
	for (struct node *n = nodes; n < nodes + 2; n++) {
		kv_close(n->kv);
		mem_table_free(n->table);
		buf_free(&n->result);
	}
	kv_changes_free(changes);
	buf_free(&description);
	return 0;
}
