#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/kv_people.h"

struct bytes one_grant(uint8_t rights, const char *prefix)
{
	static struct buf grant;

	buf_clear(&grant);
	kv_grant_put(&grant, &(struct kv_grant){ REALM_KEYS, rights, .prefix = T(prefix) });
	return buf_bytes(&grant);
}

struct bytes credential_for(const char *name)
{
	static uint8_t credential[1 + KV_DIGEST_BYTES];

	memset(credential, 0, sizeof(credential));
	credential[0] = CREDENTIAL_TOKEN;
	for (size_t i = 0; name[i] != '\0'; i++)
		credential[1 + (i % KV_DIGEST_BYTES)] += (uint8_t)name[i];
	return bytes_of(credential, sizeof(credential));
}

enum err write_about(struct kv_step s, struct kv_principal p)
{
	struct buf value = { 0 };
	enum err e = ERR_OK;

	kv_principal_put(&value, &p);
	s.value = buf_bytes(&value);
	e = write_step(s);
	buf_free(&value);
	return e;
}

enum err enrol(const char *name, struct kv_principal p)
{
	p.digest = bytes_of(credential_for(name).data + 1, KV_DIGEST_BYTES);
	return write_about(STEP(PUT_PRINCIPAL, .key = T(name)), p);
}

void act_as(const char *name)
{
	assert_true(principals_identify(kv_principals(d.kv), credential_for(name), &d.caller));
}

void protect(void)
{
	assert_int_equal(enrol("root", (struct kv_principal){ .admin = 1 }), ERR_OK);
	act_as("root");
	assert_int_equal(write_step(STEP(SET_ACCESS, .number = 1)), ERR_OK);
}

const struct kv_principal *stored(const char *name)
{
	const struct principal *p = principal_by_name(kv_principals(d.kv), T(name));

	assert_non_null(p);
	return &p->is;
}
