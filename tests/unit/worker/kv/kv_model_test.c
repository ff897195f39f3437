#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/kv_apart.h"
#include "tests/common/kv_random.h"
#include "tests/common/mem_table.h"
#include "worker/kv/history/window.h"

/*
 * The same operations done a second time in the plainest way, on an array of all the keys there are, and the same
 * bytes expected as the answer: random commands against the state machine, then random bytes.
 */
#define LETTERS 4
#define NUMBERS 40
#define KEYS (LETTERS * NUMBERS)

struct model_key {
	char name[8];
	bool there;
	uint64_t create, modify, version;
	size_t value_at, value_size; /* in `values` */
	char content_type[16];
};

static struct model_key model[KEYS];
static struct model_key past[KV_RANDOM_PAST][KEYS]; /* by revision */
static struct model_key *compared; /* the keys that guards see */
static struct buf values;
static bool has_changed;
static bool has_bylines; /* then a write happens at a thousand times its revision */
static bool is_refused; /* a put has found nothing to keep */

static void model_start(void)
{
	memset(model, 0, sizeof(model));
	compared = model;
	has_bylines = false;
	buf_clear(&values);
	buf_extend(&values, 1);
	for (int i = 0; i < KEYS; i++)
		snprintf(model[i].name, sizeof(model[i].name), "%c/%02d", 'a' + i / NUMBERS, i % NUMBERS);
}

static struct bytes name_of(const struct model_key *k)
{
	return bytes_text(k->name);
}

static struct bytes value_of(const struct model_key *k)
{
	return bytes_of(values.data + k->value_at, k->value_size);
}

static struct model_key *model_find(struct bytes key)
{
	for (int i = 0; i < KEYS; i++)
		if (bytes_equal(name_of(&model[i]), key))
			return &model[i];
	fail_msg("no key of the model");
	return NULL;
}

static void model_put(const struct kv_step *s, uint64_t index, struct kv_step_result *said)
{
	struct model_key *k = model_find(s->key);

	said->count = !k->there;
	is_refused |= !k->there && s->options != 0;
	if (!k->there) {
		k->there = true;
		k->create = index;
		k->version = 0;
	}
	k->modify = index;
	k->version++;
	has_changed = true;
	if ((s->options & KV_KEEP_VALUE) != 0)
		return;
	k->value_size = s->value.size;
	k->value_at = values.size;
	buf_append(&values, s->value);
	memset(k->content_type, 0, sizeof(k->content_type));
	if (s->content_type.size > 0)
		memcpy(k->content_type, s->content_type.data, s->content_type.size);
}

static void tell(const struct model_key *k, bool keys_only, struct buf *out)
{
	struct buf byline = { 0 };

	if (has_bylines)
		byline_put(&byline, &(struct byline){ .wall_ms = 1000 * k->modify });
	kv_record_put(out, &(struct kv_record){
			       .key = name_of(k),
			       .create = k->create,
			       .modify = k->modify,
			       .version = k->version,
			       .content_type = bytes_text(k->content_type),
			       .value = keys_only ? bytes_text("") : value_of(k),
			       .byline = buf_bytes(&byline),
			   });
	buf_free(&byline);
}

static bool is_in(const struct model_key *k, enum kv_scope scope, struct bytes key, struct bytes to)
{
	if (!k->there)
		return false;
	if (scope == SCOPE_INTERVAL)
		return bytes_compare(name_of(k), key) >= 0 &&
		       (to.size == 0 || bytes_compare(name_of(k), to) < 0);
	return bytes_begins(
	    name_of(k), key); /* all keys are equally long, so this is right for SCOPE_KEY too */
}

/* Does any step but PUT and TXN. */
static void model_range(const struct kv_step *s, struct kv_step_result *said, struct buf *out)
{
	struct model_key *keys = s->revision == 0 ? model : past[s->revision % KV_RANDOM_PAST];
	int direction = (s->flags & KV_REVERSE) != 0 ? -1 : 1;

	for (int i = 0; i < KEYS; i++) {
		struct model_key *k = &keys[direction > 0 ? i : KEYS - 1 - i];

		if (!is_in(k, (s->flags & KV_INTERVAL) != 0 ? SCOPE_INTERVAL : SCOPE_PREFIX, s->key, s->to) ||
		    (s->after.size > 0 && bytes_compare(name_of(k), s->after) * direction <= 0))
			continue;
		if (s->limit > 0 && said->count == s->limit) {
			said->more = 1;
			break;
		}
		if (s->kind == STEP_GET || s->kind == STEP_RANGE || (s->flags & KV_PREVIOUS) != 0)
			tell(k, (s->flags & KV_KEYS_ONLY) != 0, out);
		if (s->kind == STEP_DELETE || s->kind == STEP_DELETE_RANGE) {
			k->there = false;
			has_changed = true;
		}
		said->count++;
	}
}

static bool is_wanted(const struct kv_selection *w, const struct model_key *k)
{
	return !w->count_only && k->create >= w->create_least && k->modify >= w->modify_least &&
	       (w->create_most == 0 || k->create <= w->create_most) &&
	       (w->modify_most == 0 || k->modify <= w->modify_most);
}

static bool comes_before(const struct kv_selection *w, const struct model_key *a, const struct model_key *b)
{
	const int64_t orders[] = { strcmp(a->name, b->name), (int64_t)(a->version - b->version),
		(int64_t)(a->create - b->create), (int64_t)(a->modify - b->modify),
		bytes_compare(value_of(a), value_of(b)) };

	return w->descending ? orders[w->order] > 0 : orders[w->order] < 0;
}

static void model_select(const struct kv_step *s, struct kv_step_result *said, struct buf *out)
{
	const struct model_key *keys = s->revision == 0 ? model : past[s->revision % KV_RANDOM_PAST],
			       *list[KEYS];
	struct reader r = reader_of(s->value);
	struct kv_selection w;
	size_t count = 0;

	kv_selection_get(&r, &w);
	for (const struct model_key *k = keys; k < keys + KEYS; k++) {
		size_t at = count;

		if (!is_in(k, (s->flags & KV_INTERVAL) != 0 ? SCOPE_INTERVAL : SCOPE_PREFIX, s->key, s->to))
			continue;
		said->count++;
		if (!is_wanted(&w, k))
			continue;
		for (count++; at > 0 && comes_before(&w, k, list[at - 1]); at--)
			list[at] = list[at - 1];
		list[at] = k;
	}
	said->more = s->limit > 0 && count > s->limit;
	for (size_t i = 0; i < (said->more ? s->limit : count); i++)
		tell(list[i], (s->flags & KV_KEYS_ONLY) != 0, out);
}

static void model_txn(struct bytes encoded, uint64_t index, struct buf *out);

static void model_step(const struct kv_step *s, uint64_t index, struct buf *out)
{
	struct kv_step_result said = { .kind = s->kind };
	struct buf records = { 0 };

	if (s->kind == STEP_PUT && (s->flags & KV_PREVIOUS) != 0 && model_find(s->key)->there)
		tell(model_find(s->key), false, &records);
	if (s->kind == STEP_PUT)
		model_put(s, index, &said);
	else if (s->kind == STEP_TXN)
		model_txn(s->value, index, &records);
	else if (s->kind == STEP_SELECT)
		model_select(s, &said, &records);
	else
		model_range(s, &said, &records);
	said.records = buf_bytes(&records);
	kv_step_result_put(out, &said);
	buf_free(&records);
}

static bool model_holds(const struct kv_guard *g, const struct model_key *k)
{
	uint64_t numbers[] = { [TARGET_CREATE] = k->create, k->modify, k->version, 0 };
	int64_t order;

	if (g->kind != GUARD_COMPARE)
		return g->kind == GUARD_MODIFY ? k->modify == g->number
					       : k->there == (g->kind == GUARD_EXISTS);
	if (g->target == TARGET_VALUE && !k->there)
		return false;
	order = g->target == TARGET_VALUE ? bytes_compare(value_of(k), g->value)
					  : (int64_t)(numbers[g->target] - g->number);
	return (bool[]){ [RELATION_EQUAL] = order == 0, order != 0, (order < 0), (order > 0) }[g->relation];
}

static bool model_guard(const struct kv_guard *g, uint64_t *present)
{
	*present = 0;
	for (int i = 0; i < KEYS; i++) {
		if (!is_in(&compared[i], (enum kv_scope)g->scope, g->key, g->to))
			continue;
		*present = compared[i].modify;
		if (!model_holds(g, &compared[i]))
			return false;
	}
	return *present != 0 || model_holds(g, &(struct model_key){ 0 });
}

static void model_txn(struct bytes encoded, uint64_t index, struct buf *out)
{
	struct reader r = reader_of(encoded);
	struct kv_result result = { .revision = index };
	struct buf steps = { 0 };
	struct kv_guard g;
	struct kv_step s;
	struct kv_txn txn;
	bool holds = true;

	kv_txn_get(&r, &txn);
	r = reader_of(txn.guards);
	for (uint32_t i = 0; holds && r.left > 0; i++) {
		kv_guard_get(&r, &g);
		result.failed_guard = i;
		holds = model_guard(&g, &result.present);
	}
	if (holds) {
		result.failed_guard = 0;
		result.present = 0;
	}
	result.otherwise = !holds && txn.otherwise.size > 0;
	result.error = !holds && txn.otherwise.size == 0 ? ERR_CONDITION : ERR_OK;
	r = reader_of(holds ? txn.steps : txn.otherwise);
	while (r.left > 0) {
		kv_step_get(&r, &s);
		model_step(&s, index, &steps);
	}
	result.steps = buf_bytes(&steps);
	kv_result_put(out, &result);
	buf_free(&steps);
}

/* A random command, without its token; false when it is not well formed. */
static bool make_command(struct random *r, unsigned level, struct buf *command, struct kv_command *out)
{
	struct buf made = { 0 };
	struct reader reader;

	buf_clear(command);
	kv_random_command(r, &made);
	reader = reader_of(buf_bytes(&made));
	kv_command_get(&reader, out);
	out->token.size = 0;
	kv_command_put(command, out);
	buf_free(&made);
	reader = reader_of(buf_bytes(command));
	kv_command_get(&reader, out);
	return kv_txn_check(out->txn, true, level) == ERR_OK;
}

static void expect_model(struct drive *d)
{
	struct kv_record got;

	for (int i = 0; i < KEYS; i++) {
		const struct model_key *k = &model[i];

		assert_int_equal(drive_get(d, name_of(k), &got), k->there);
		if (k->there) {
			assert_true(got.create == k->create && got.modify == k->modify);
			assert_true(got.version == k->version);
			assert_true(bytes_equal(got.value, value_of(k)));
		}
	}
}

static void random_commands_do_what_the_plainest_way_does(void **state)
{
	struct random r = { 3 };
	struct buf command = { 0 }, want = { 0 };
	struct kv_command c;
	struct drive d;
	unsigned refused = 0, other = 0;

	(void)state;
	model_start();
	drive_start(&d, mem_table_new());
	for (uint64_t index = 1; index <= 20000; index++) {
		if (index == 10000) {
			drive_raise(&d, 1);
			continue;
		}
		if (!make_command(&r, index > 10000, &command, &c)) {
			assert_int_equal(
			    drive_command(&d, buf_bytes(&command), false)->error, ERR_BAD_REQUEST);
			refused++;
			continue;
		}
		buf_clear(&want);
		model_txn(c.txn, index, &want);
		other += drive_command(&d, buf_bytes(&command), false)->otherwise;
		assert_true(bytes_equal(buf_bytes(&d.out), buf_bytes(&want)));
	}
	assert_true(refused > 100 && other > 100);
	expect_model(&d);
	drive_check_hash(&d);
	drive_stop(&d);
	mem_table_free(d.table);
	buf_free(&command);
	buf_free(&want);
}

/* Returns the revision afterwards. */
static uint64_t write_both(struct drive *d, uint64_t revision, struct bytes txn, struct buf *want)
{
	has_changed = is_refused = false;
	model_txn(txn, revision + 1, want);
	if (is_refused) {
		has_changed = false;
		memcpy(model, compared, sizeof(model));
		buf_clear(want);
		kv_result_put(want, &(struct kv_result){ .error = ERR_NO_KEY, .revision = revision });
	} else if (!has_changed) {
		buf_clear(want);
		model_txn(txn, revision, want);
	}
	buf_clear(&d->command);
	kv_command_put(&d->command,
	    &(struct kv_command){
		.flags = has_bylines ? KV_WALL_TIME : 0, .txn = txn, .wall_ms = 1000 * (revision + 1) });
	drive_command(d, buf_bytes(&d->command), false);
	return revision + has_changed;
}

/* `apart`: NULL, or the owner of `d`, whose collector then works in between. */
static void match_model_with_its_past(struct drive *d, struct apart *apart, int rounds)
{
	struct random r = { 5 };
	struct buf txn = { 0 }, want = { 0 };
	uint64_t revision = 1;

	model_start();
	has_bylines = kv_meta(d->kv)->level >= FEATURE_LEVEL_BYLINES;
	window_set_limit(kv_window(d->kv), UINT64_MAX);
	for (int i = 0; i < rounds; i++) {
		compared = memcpy(past[revision % KV_RANDOM_PAST], model, sizeof(model));
		buf_clear(&txn);
		buf_clear(&want);
		buf_clear(&d->out);
		kv_random_txn(&r, revision, i % 2 == 0, kv_meta(d->kv)->level, &txn);
		if (i % 2 == 0) {
			revision = write_both(d, revision, buf_bytes(&txn), &want);
		} else {
			model_txn(buf_bytes(&txn), revision, &want);
			assert_int_equal(kv_read(d->kv, CALLER_NODE, buf_bytes(&txn), &d->out), ERR_OK);
		}
		assert_true(bytes_equal(buf_bytes(&d->out), buf_bytes(&want)));
		if (revision > KV_RANDOM_PAST)
			window_drop_below(kv_window(d->kv), revision - KV_RANDOM_PAST + 2);
		if (apart != NULL && i % 50 == 0)
			apart_collect(apart, APART_ROOMY);
	}
	assert_in_range(revision, rounds / 8, rounds / 8 * 3);
	expect_model(d);
	drive_check_hash(d);
	buf_free(&txn);
	buf_free(&want);
}

static void random_transactions_and_reads_of_the_past_match_the_model(void **state)
{
	struct drive d;

	(void)state;
	drive_start(&d, mem_table_new());
	drive_raise(&d, FEATURE_LEVEL_REVISIONS);
	match_model_with_its_past(&d, NULL, 40000);
	drive_stop(&d);
	mem_table_free(d.table);
}

static void they_match_it_with_value_files_too(void **state)
{
	struct apart a;

	(void)state;
	apart_start(&a, 1, 5000);
	drive_raise(&a.d, FEATURE_LEVEL_MOST);
	match_model_with_its_past(&a.d, &a, 10000);
	assert_true(kv_values_floor(a.d.kv) > 1000);
	apart_collect(&a, APART_ROOMY);
	apart_check(&a);
	apart_stop(&a);
}

static void apply_anything(struct drive *d, struct bytes bytes)
{
	/* Memory of just this size, so that a sanitizer sees any byte read behind it. */
	uint8_t *exact = malloc(bytes.size == 0 ? 1 : bytes.size);

	assert_non_null(exact);
	if (bytes.size > 0)
		memcpy(exact, bytes.data, bytes.size);
	drive_command(d, bytes_of(exact, bytes.size), false);
	buf_clear(&d->out);
	assert_int_equal(kv_read(d->kv, CALLER_NODE, bytes_of(exact, bytes.size), &d->out), ERR_OK);
	free(exact);
}

static void random_bytes_are_refused_and_harm_nothing(void **state)
{
	struct random r = { 4 };
	struct buf bytes = { 0 };
	struct drive d;

	(void)state;
	drive_start(&d, mem_table_new());
	for (int i = 0; i < 30000; i++) {
		buf_clear(&bytes);
		if (i % 3 == 0) {
			for (uint64_t size = random_below(&r, 200); size > 0; size--)
				wire_put_u8(&bytes, (uint8_t)random_next(&r));
		} else {
			kv_random_command(&r, &bytes);
			for (uint64_t turn = random_below(&r, 4); turn > 0; turn--)
				bytes.data[random_below(&r, bytes.size)] = (uint8_t)random_below(&r, 10);
			if (i % 5 == 0)
				bytes.size = (size_t)random_below(&r, bytes.size + 1);
		}
		apply_anything(&d, buf_bytes(&bytes));
	}
	drive_check_hash(&d);
	drive_stop(&d);
	mem_table_free(d.table);
	buf_free(&bytes);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(random_commands_do_what_the_plainest_way_does),
		cmocka_unit_test(random_transactions_and_reads_of_the_past_match_the_model),
		cmocka_unit_test(they_match_it_with_value_files_too),
		cmocka_unit_test(random_bytes_are_refused_and_harm_nothing),
	};

	return cmocka_run_group_tests_name("kv_model", tests, NULL, NULL);
}
