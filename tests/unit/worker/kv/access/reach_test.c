/* What a principal's own grants and its roles cover together, and what that costs beside many principals. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/param.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "common/random.h"
#include "worker/kv/access/users.h"
#include "worker/kv/format/feature.h"

#define ROLES 6
#define PRINCIPALS 4
#define KEY_BYTES_MAX 3
#define BOTH (RIGHT_READ | RIGHT_WRITE)

static struct principals *all;
static struct random dice;
static struct buf rows;
static uint64_t last_index;

static int setup(void **state)
{
	(void)state;
	all = principals_new();
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	principals_free(all);
	buf_free(&rows);
	return 0;
}

/* Valid until the next call. */
static struct bytes numbered(const char *prefix, uint64_t number)
{
	static char name[32];

	snprintf(name, sizeof(name), "%s%04u", prefix, (unsigned)number);
	return bytes_text(name);
}

static void take_rows(void)
{
	assert_int_equal(principals_take_rows(all, buf_bytes(&rows)), ERR_OK);
	buf_clear(&rows);
}

static void put_role(struct bytes name, struct bytes grants)
{
	users_put_role(
	    &rows, &(struct kv_principal){ .name = name, .written = ++last_index, .grants = grants });
	take_rows();
}

static void delete_role(struct bytes name)
{
	const struct kv_step step = { .kind = STEP_DELETE_ROLE, .key = name };

	assert_int_equal(users_edit(all, &step, ++last_index, FEATURE_LEVEL_MOST, &rows), ERR_OK);
	take_rows();
}

static void put_principal(uint64_t number, struct kv_principal p)
{
	p.name = numbered("p", number);
	p.number = number;
	p.written = ++last_index;
	users_put_principal(&rows, &p);
	take_rows();
}

/* --- beside one coverage of all its grants --- */

/* So few keys that ranges often touch, nest and overlap. */
static struct bytes draw_key(uint8_t room[KEY_BYTES_MAX])
{
	static const uint8_t letters[] = { 0, 'a', 'b', 'c', 0xff };
	const size_t size = random_below(&dice, KEY_BYTES_MAX + 1);

	for (size_t i = 0; i < size; i++)
		room[i] = letters[random_below(&dice, sizeof(letters))];
	return bytes_of(room, size);
}

static void draw_grants(struct buf *grants)
{
	uint8_t prefix[KEY_BYTES_MAX], end[KEY_BYTES_MAX];

	for (uint64_t left = random_below(&dice, 12); left > 0; left--) {
		struct kv_grant g = { .realm = random_below(&dice, 4) == 0 ? REALM_LOCKS : REALM_KEYS };

		g.rights = (uint8_t)(1 + random_below(&dice, BOTH));
		g.prefix = draw_key(prefix);
		g.has_end = random_below(&dice, 3) == 0;
		g.end = g.has_end ? draw_key(end) : bytes_of(NULL, 0);
		if (users_grant_is_valid(&g) && (g.prefix.size > 0 || random_below(&dice, 20) == 0))
			kv_grant_put(grants, &g);
	}
}

static void change_something(void)
{
	const uint64_t choice = random_below(&dice, 8);
	struct buf grants = { 0 }, roles = { 0 };
	struct bytes role;

	draw_grants(&grants);
	for (uint64_t i = 0; i < ROLES; i++)
		if (random_below(&dice, 3) == 0)
			wire_put_bytes(&roles, numbered("r", i));
	role = numbered("r", random_below(&dice, ROLES));
	if (choice == 0 && role_by_name(all, role) != NULL)
		delete_role(role);
	else if (choice < 5)
		put_role(role, buf_bytes(&grants));
	else
		put_principal(1 + random_below(&dice, PRINCIPALS),
		    (struct kv_principal){ .grants = buf_bytes(&grants), .roles = buf_bytes(&roles) });
	buf_free(&grants);
	buf_free(&roles);
}

/* Returns the index of their last change. */
static uint64_t gather_grants(const struct principal *p, struct buf *grants)
{
	uint64_t written = p->is.written;

	buf_append(grants, p->is.grants);
	for (struct reader r = reader_of(p->is.roles); r.left > 0;) {
		const struct kv_principal *role = role_by_name(all, wire_get_bytes(&r));

		if (role != NULL) {
			buf_append(grants, role->grants);
			written = MAX(written, role->written);
		}
	}
	return written;
}

/* A txn pays for each piece, so even their number must not change. */
static size_t put_pieces(const struct coverage *c, struct range range, struct buf *to)
{
	struct range piece;
	size_t count = 0;

	for (size_t i = 0; i < c->count; i++)
		if (range_intersect(c->ranges[i], range, &piece)) {
			wire_put_bytes(to, piece.from);
			wire_put_bytes(to, piece.to);
			count++;
		}
	return count;
}

static bool has_source_with_all(
    const struct principal *p, enum kv_realm realm, unsigned rights, struct range range)
{
	struct reader r = reader_of(p->is.roles);
	struct bytes grants = p->is.grants;

	for (;;) {
		struct coverage c = coverage_of(grants, realm, rights);
		const bool has_all = coverage_has_all(&c, range);
		const struct kv_principal *role;

		coverage_free(&c);
		if (has_all || r.left == 0)
			return has_all;
		role = role_by_name(all, wire_get_bytes(&r));
		grants = role != NULL ? role->grants : bytes_of(NULL, 0);
	}
}

/* Returns true if only several sources together cover the range. That may also be empty, or run backwards. */
static bool compare_one_question(const struct principal *p, struct bytes grants)
{
	const enum kv_realm realm = random_below(&dice, 4) == 0 ? REALM_LOCKS : REALM_KEYS;
	const unsigned rights = 1 + (unsigned)random_below(&dice, BOTH);
	const unsigned counting = realm == REALM_LOCKS && rights == RIGHT_READ ? BOTH : rights;
	struct coverage whole = coverage_of(grants, realm, counting), parts;
	uint8_t from[KEY_BYTES_MAX], to[KEY_BYTES_MAX];
	struct buf expected = { 0 }, got = { 0 };
	struct range range = { .from = draw_key(from) };
	size_t count;
	bool has_all;

	range.to = draw_key(to);
	count = put_pieces(&whole, range, &expected);
	has_all = coverage_has_all(&whole, range);
	/* Each kind must also be the first, which finds no union. */
	switch (random_below(&dice, 4)) {
	case 0:
		assert_int_equal(
		    reach_has_key(p->reach, realm, rights, range.from), coverage_has_key(&whole, range.from));
		break;
	case 1:
		assert_int_equal(reach_has_any(p->reach, realm, rights, range), count > 0);
		assert_int_equal(reach_has_some(p->reach, realm, rights), whole.count > 0);
		break;
	case 2:
		parts = reach_within(p->reach, realm, rights, range);
		assert_int_equal(parts.count, count);
		put_pieces(&parts, range, &got);
		assert_true(bytes_equal(buf_bytes(&got), buf_bytes(&expected)));
		break;
	default:
		break;
	}
	assert_int_equal(reach_has_all(p->reach, realm, rights, range), has_all);
	coverage_free(&whole);
	buf_free(&expected);
	buf_free(&got);
	return has_all && !has_source_with_all(p, realm, counting, range);
}

static void every_answer_is_that_of_all_its_grants_together(void **state)
{
	size_t joint = 0;

	(void)state;
	for (int round = 0; round < 5000; round++) {
		change_something();
		for (const struct principal *p = principals_first(all); p != NULL; p = p->by_name.next) {
			struct buf grants = { 0 }, told = { 0 };

			assert_int_equal(reach_written(p->reach), gather_grants(p, &grants));
			reach_put_grants(p->reach, SIZE_MAX, &told);
			assert_true(bytes_equal(buf_bytes(&told), buf_bytes(&grants)));
			for (uint64_t left = random_below(&dice, 20); left > 0; left--)
				joint += compare_one_question(p, buf_bytes(&grants));
			buf_free(&grants);
			buf_free(&told);
		}
	}
	assert_true(joint > 1000);
}

/* --- many principals --- */

static void put_staff(uint64_t grant_count)
{
	struct buf grants = { 0 };

	for (uint64_t i = 0; i < grant_count; i++)
		kv_grant_put(&grants, &(struct kv_grant){ .rights = BOTH, .prefix = numbered("all", 2 * i) });
	put_role(bytes_text("staff"), buf_bytes(&grants));
	buf_free(&grants);
}

/* The token of each expires at its number. */
static void hire(uint64_t count)
{
	struct buf grant = { 0 }, roles = { 0 };

	wire_put_bytes(&roles, bytes_text("staff"));
	for (uint64_t i = 1; i <= count; i++) {
		buf_clear(&grant);
		kv_grant_put(&grant, &(struct kv_grant){ .rights = BOTH, .prefix = numbered("own", 2 * i) });
		put_principal(i, (struct kv_principal){ .grants = buf_bytes(&grant),
				     .roles = buf_bytes(&roles),
				     .traits = TRAIT_EXPIRES,
				     .expires_ms = i });
	}
	buf_free(&grant);
	buf_free(&roles);
}

static void a_role_is_kept_once_and_unions_stay_within_their_limit(void **state)
{
	(void)state;
	put_staff(1000);
	hire(3000);
	for (uint64_t i = 1; i <= 3000; i++)
		assert_true(reach_has_key(
		    principal_by_number(all, i)->reach, REALM_KEYS, RIGHT_WRITE, numbered("all", 6)));
	assert_in_range(reaches_bytes(principals_reaches(all)), 1, 1024 * 1024);
	for (uint64_t i = 1; i <= 3000; i++)
		assert_int_equal(reach_within(principal_by_number(all, i)->reach, REALM_KEYS, RIGHT_READ,
				     (struct range){ 0 })
				     .count,
		    1001);
	assert_in_range(reaches_bytes(principals_reaches(all)), 1, REACH_UNION_BYTES_MAX + (2 * 1024 * 1024));
}

/* A walk of all principals would crash behind the first. */
static void roles_and_expiries_change_without_a_walk_of_all_principals(void **state)
{
	struct principal *first;
	struct buf news, expected = { 0 };
	void *second;

	(void)state;
	hire(100);
	principals_tell_time(all, 40);
	news = principals_take_news(all);
	buf_free(&news);
	first = (struct principal *)principals_first(all);
	second = first->by_name.next;
	first->by_name.next = (void *)1; /* NOLINT(performance-no-int-to-ptr) */
	assert_true(principals_tell_time(all, 42));
	assert_int_equal(principals_time_left(all), 1);
	assert_true(principals_tell_time(all, 41));
	news = principals_take_news(all);
	put_staff(1);
	put_role(bytes_text("nobody's"), bytes_of(NULL, 0));
	delete_role(bytes_text("nobody's"));
	assert_false(users_have_usable_admin(all, NULL, FEATURE_LEVEL_MOST));
	first->by_name.next = second;
	topic_put_principal(&expected, 41);
	topic_put_principal(&expected, 42);
	topic_put_principal(&expected, 42);
	topic_put(&expected, TOPIC_STRANGERS, bytes_of(NULL, 0));
	assert_true(bytes_equal(buf_bytes(&news), buf_bytes(&expected)));
	buf_free(&news);
	buf_free(&expected);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(
		    every_answer_is_that_of_all_its_grants_together, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_role_is_kept_once_and_unions_stay_within_their_limit, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    roles_and_expiries_change_without_a_walk_of_all_principals, setup, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
