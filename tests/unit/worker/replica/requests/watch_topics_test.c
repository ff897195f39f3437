/* A change of the principals finds every watch whose verdict it alters. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "common/random.h"
#include "worker/kv/access/permit.h"
#include "worker/kv/access/users.h"
#include "worker/replica/requests/watches/watch_topics.h"

#define NAMES 8
#define FOLLOWERS 60
#define ROUNDS 20000

static struct principals *all;
static struct watch_topics topics;
static struct random dice;
static struct buf rows;
static uint64_t last_index = 1;

/* All on which the fate of a watch depends. */
struct standing {
	uint64_t error, number, written, hides_authors;
};

static struct watcher {
	struct topic_follower follower;
	struct buf credential;
	struct standing standing;
} watchers[FOLLOWERS];

static bool one_in(uint64_t n)
{
	return random_below(&dice, n) == 0;
}

/* Principals, roles and certificates have the same few names. */
static struct bytes draw_name(void)
{
	return bytes_of(&"abcdefgh"[random_below(&dice, NAMES)], 1);
}

static struct bytes draw_digest(void)
{
	static uint8_t digest[KV_DIGEST_BYTES];

	digest[0] = (uint8_t)random_below(&dice, NAMES);
	return bytes_of(digest, sizeof(digest));
}

static void put_jwt(struct buf *to, uint64_t principal, struct kv_person person)
{
	struct buf encoded = { 0 };

	kv_person_put(&encoded, &person);
	wire_put_u8(to, CREDENTIAL_JWT);
	kv_bearer_put(to, &(struct kv_bearer){ principal, UINT64_MAX, 0, buf_bytes(&encoded) });
	buf_free(&encoded);
}

static void draw_credential(struct buf *to)
{
	const struct principal *p = principal_by_name(all, draw_name());
	const uint64_t kind = random_below(&dice, 6), number = p != NULL ? p->is.number : last_index + 1;

	buf_clear(to);
	if (kind == 0) {
		wire_put_u8(to, CREDENTIAL_TOKEN);
		buf_append(to, draw_digest());
	} else if (kind == 1) {
		wire_put_u8(to, CREDENTIAL_CERTIFICATE);
		wire_put_bytes(to, draw_name());
		wire_put_bytes(to, bytes_of((const uint8_t[]){ 0, draw_name().data[0] }, 2));
		wire_put_bytes(to, draw_name());
	} else if (kind == 2) {
		wire_put_u8(to, CREDENTIAL_LOGIN);
		wire_put_u64(to, number);
		wire_put_u64(to, p != NULL ? p->stamp : 0);
		wire_put_u64(to, principals_login_epoch(all));
	} else if (kind == 3) {
		put_jwt(to, number,
		    (struct kv_person){ bytes_text("corp"), random_below(&dice, 2), draw_name() });
	} else if (kind == 4) {
		put_jwt(to, 0, (struct kv_person){ .stamp = principals_revision(all), .name = draw_name() });
	}
}

static void draw_principal(void)
{
	struct kv_principal p = {
		.name = draw_name(), .written = last_index, .password = bytes_text("hash")
	};
	const struct principal *old = principal_by_name(all, p.name);
	struct buf roles = { 0 };

	wire_put_bytes(&roles, one_in(2) ? bytes_text("a") : draw_name());
	p.roles = buf_bytes(&roles);
	p.number = old != NULL ? old->is.number : last_index;
	p.generation = random_below(&dice, 2);
	p.expires_ms = random_below(&dice, 10);
	p.traits = (uint8_t)((one_in(2) ? TRAIT_ETCD_USER : 0) | (p.expires_ms != 0 ? TRAIT_EXPIRES : 0));
	if (principal_by_digest(all, p.digest = draw_digest()) != NULL)
		p.digest.size = 0;
	if (principal_by_certificate(all, p.certificate = draw_name()) != NULL || one_in(2))
		p.certificate.size = 0;
	if (one_in(10))
		p = (struct kv_principal){ .name = bytes_text(KV_ANONYMOUS), .written = last_index };
	users_put_principal(&rows, &p);
	buf_free(&roles);
}

static void draw_setting(void)
{
	const struct kv_issuer corp = { .name = bytes_text("corp"), .stamp = random_below(&dice, 2) };
	const uint64_t kind = random_below(&dice, 4);

	if (kind == 0)
		users_put_number(&rows, ACCESS_SWITCH_KEY, one_in(5) ? 0 : 1);
	else if (kind == 1)
		users_put_number(
		    &rows, ACCESS_SETTINGS_KEY, one_in(3) ? CLUSTER_SHOW_AUTHORS : CLUSTER_ETCD_JWTS);
	else if (kind == 2)
		users_put_number(&rows, ACCESS_LOGIN_EPOCH_KEY, last_index);
	else
		issuers_put_row(&rows, corp.name, one_in(5) ? NULL : &corp, last_index);
}

static void change_something(void)
{
	const uint64_t kind = random_below(&dice, 20);

	last_index++;
	buf_clear(&rows);
	if (kind == 0)
		draw_setting();
	else if (kind == 1)
		users_put_number(&rows, ACCESS_REVISION_KEY, last_index);
	else if (kind < 4)
		principals_set(all, draw_name(), bytes_of(NULL, 0));
	else if (kind < 7)
		principals_tell_time(all, random_below(&dice, 10));
	else if (kind < 12)
		users_put_role(&rows, &(struct kv_principal){ .name = draw_name(), .written = last_index });
	else
		draw_principal();
	assert_int_equal(principals_take_rows(all, buf_bytes(&rows)), ERR_OK);
}

static struct standing judge(const struct watcher *w)
{
	struct buf needs = { 0 };
	struct permit p;
	const enum err e = permit_for_credential(all, buf_bytes(&w->credential), &needs, &p);

	if (e != ERR_OK || p.limited == NULL)
		return (struct standing){ .error = e };
	return (
	    struct standing){ e, p.limited->is.number + 1, reach_written(p.limited->reach), p.hides_authors };
}

static void recheck(struct watcher *w)
{
	w->follower.owner = w;
	watch_topics_follow(&topics, &w->follower, all, buf_bytes(&w->credential));
	w->standing = judge(w);
}

/* With few watchers, a role has more holders than there are topics. */
static void compare_with_rechecking_all(size_t count)
{
	struct watcher *w;

	all = principals_new();
	for (int round = 0; round < ROUNDS; round++) {
		bool concerns_all;

		w = &watchers[random_below(&dice, count)];
		draw_credential(&w->credential);
		recheck(w);
		change_something();
		concerns_all = watch_topics_spread(&topics, all);
		while ((w = watch_topics_next(&topics)) != NULL)
			recheck(w);
		for (w = watchers; w < watchers + count; w++) {
			const struct standing now = judge(w);

			if (concerns_all)
				recheck(w);
			assert_memory_equal(&now, &w->standing, sizeof(now));
		}
	}
	for (w = watchers; w < watchers + count; w++) {
		watch_topics_leave(&topics, &w->follower);
		buf_free(&w->credential);
	}
	assert_null(topics.by_name);
	buf_free(&topics.scratch);
	buf_free(&rows);
	principals_free(all);
}

static void no_watch_misses_a_change_of_its_verdict(void **state)
{
	(void)state;
	compare_with_rechecking_all(FOLLOWERS);
	compare_with_rechecking_all(2);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(no_watch_misses_a_change_of_its_verdict) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
