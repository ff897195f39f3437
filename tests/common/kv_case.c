#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/kv_case.h"
#include "tests/common/mem_table.h"
#include "worker/kv/access/identify.h"

struct drive d;
struct buf guards, steps, otherwise;

int case_setup(void **state)
{
	(void)state;
	drive_start(&d, mem_table_new());
	return 0;
}

int case_teardown(void **state)
{
	(void)state;
	drive_check_hash(&d);
	drive_stop(&d);
	mem_table_free(d.table);
	buf_free(&guards);
	buf_free(&steps);
	buf_free(&otherwise);
	return 0;
}

const struct kv_result *write_steps(void)
{
	return drive_write(&d, NONE, &guards, &steps, &otherwise);
}

void put(const char *key, const char *value)
{
	kv_put_step(&steps, T(key), T(value), NONE);
}

void expect_held(const char *key, const char *value)
{
	struct kv_record r;
	bool there = drive_get(&d, T(key), &r);

	assert_int_equal(there, value != NULL);
	if (value != NULL)
		assert_true(bytes_equal(r.value, T(value)));
}

void become_reader_of(const char *const *prefixes)
{
	uint8_t credential[1 + KV_DIGEST_BYTES] = { CREDENTIAL_TOKEN };
	struct buf grants = { 0 }, value = { 0 };

	for (; *prefixes != NULL; prefixes++)
		kv_grant_put(&grants, &(struct kv_grant){ REALM_KEYS, RIGHT_READ, .prefix = T(*prefixes) });
	for (uint8_t admin = 0; admin < 2; admin++) {
		credential[1] = admin;
		buf_clear(&value);
		kv_principal_put(&value, &(struct kv_principal){ .admin = admin,
					     .digest = bytes_of(credential + 1, KV_DIGEST_BYTES),
					     .grants = admin ? NONE : buf_bytes(&grants) });
		kv_step_put(&steps, &(struct kv_step){ .kind = STEP_PUT_PRINCIPAL,
					.key = T(admin ? "root" : "reader"),
					.value = buf_bytes(&value) });
		assert_int_equal(write_steps()->error, ERR_OK);
	}
	kv_step_put(&steps, &(struct kv_step){ .kind = STEP_SET_ACCESS, .flags = KV_EXTENDED, .number = 1 });
	assert_int_equal(write_steps()->error, ERR_OK);
	credential[1] = 0;
	assert_true(
	    principals_identify(kv_principals(d.kv), bytes_of(credential, sizeof(credential)), &d.caller));
	buf_free(&grants);
	buf_free(&value);
}
