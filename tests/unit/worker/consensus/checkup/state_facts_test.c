/*
 * The roll that a node makes of its own principals is the one that doctor would make of their list, and needs no walk of them all.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "common/random.h"
#include "worker/consensus/checkup/state_facts.h"
#include "worker/kv/access/users.h"

#define DAY_MS (EXPIRY_NOTICE_MS / 7)

static struct random dice;

static struct bytes name_of(uint64_t number, char room[KV_DIGEST_BYTES])
{
	snprintf(room, KV_DIGEST_BYTES, "p%u", (unsigned)number);
	return bytes_text(number == 1 ? KV_ROOT : room);
}

static void put_principal(struct principals *all, struct kv_principal p, bool has_token, bool has_certificate)
{
	char name[KV_DIGEST_BYTES] = "";
	struct buf rows = { 0 };

	p.name = name_of(p.number, name);
	p.written = p.number;
	p.traits |= p.expires_ms != 0 ? TRAIT_EXPIRES : 0;
	p.digest = bytes_of(name, has_token ? sizeof(name) : 0);
	p.certificate = has_certificate ? p.name : bytes_of(NULL, 0);
	users_put_principal(&rows, &p);
	assert_int_equal(principals_take_rows(all, buf_bytes(&rows)), ERR_OK);
	buf_free(&rows);
}

static bool draw_one_in(uint64_t n)
{
	return random_below(&dice, n) == 0;
}

static void change_any_principal(struct principals *all)
{
	struct kv_principal p = { .number = 1 + random_below(&dice, 70) };
	const bool has_token = !draw_one_in(4);
	char name[KV_DIGEST_BYTES];

	p.admin = draw_one_in(p.number == 1 ? 2 : 20);
	p.traits = draw_one_in(6) ? TRAIT_ETCD_USER : 0;
	p.password = bytes_text(draw_one_in(6) ? "hash" : "");
	p.expires_ms = random_below(&dice, 20) * DAY_MS;
	if (draw_one_in(5))
		assert_int_equal(principals_set(all, name_of(p.number, name), bytes_of(NULL, 0)), ERR_OK);
	else
		put_principal(all, p, has_token, draw_one_in(3));
}

static void enrol_each(const struct principals *all, struct roll *roll)
{
	for (const struct principal *p = principals_first(all); p != NULL; p = p->by_name.next)
		roll_add(roll, &(struct roll_entry){ .name = p->is.name,
				   .certificate = p->is.certificate,
				   .is_admin = p->is.admin != 0,
				   .has_role_root = p->admin,
				   .is_user = principal_is_etcd_user(p) || p->is.password.size > 0,
				   .has_token = p->is.digest.size > 0,
				   .expires_ms = p->is.digest.size > 0 ? p->is.expires_ms : 0 });
}

static void expect_same_roll(const struct roll *a, const struct roll *b)
{
	assert_int_equal(a->has_root, b->has_root);
	assert_int_equal(a->has_admin_by_certificate, b->has_admin_by_certificate);
	assert_int_equal(a->spare_tokens, b->spare_tokens);
	assert_int_equal(a->expiring_tokens, b->expiring_tokens);
	for (size_t i = 0; i < NAMED_PRINCIPALS_MAX; i++) {
		assert_string_equal(a->spare_names[i], b->spare_names[i]);
		assert_string_equal(a->expiring[i].name, b->expiring[i].name);
		assert_int_equal(a->expiring[i].at_ms, b->expiring[i].at_ms);
	}
}

/* The clock jumps both ways, to an expiry or right beside it. */
static void the_roll_is_that_of_all_principals(void **state)
{
	struct principals *all = principals_new();

	(void)state;
	for (int round = 0; round < 5000; round++) {
		struct roll made, expected = { .now_ms = (1 + random_below(&dice, 21)) * DAY_MS };

		expected.now_ms += random_below(&dice, 3) - 1;
		change_any_principal(all);
		state_facts_roll(all, expected.now_ms, &made);
		enrol_each(all, &expected);
		expect_same_roll(&made, &expected);
	}
	principals_free(all);
}

/* Any walk that comes to the one in the middle would crash. */
static void a_roll_visits_only_those_that_it_names_or_that_have_expired(void **state)
{
	struct principals *all = principals_new();
	struct principal *middle, whole;
	struct roll roll;

	(void)state;
	for (uint64_t i = 1; i <= 1000; i++)
		put_principal(all,
		    (struct kv_principal){ .number = i, .traits = TRAIT_ETCD_USER, .expires_ms = i }, true,
		    false);
	state_facts_roll(all, 0, &roll);
	middle = (struct principal *)principal_by_number(all, 501);
	whole = *middle;
	middle->by_name.next = (void *)1; /* NOLINT(performance-no-int-to-ptr) */
	TAILQ_NEXT(middle, in_token_users) = middle->by_name.next;
	RB_LEFT(middle, by_token_expiry) = middle->by_name.next;
	state_facts_roll(all, 3, &roll);
	*middle = whole;
	assert_int_equal(roll.spare_tokens, 1000);
	assert_int_equal(roll.expiring_tokens, 997);
	assert_string_equal(roll.expiring[0].name, "p4");
	principals_free(all);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_roll_is_that_of_all_principals),
		cmocka_unit_test(a_roll_visits_only_those_that_it_names_or_that_have_expired),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
