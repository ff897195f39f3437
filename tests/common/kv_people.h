#ifndef TESTS_COMMON_KV_PEOPLE_H
#define TESTS_COMMON_KV_PEOPLE_H

#include "tests/common/kv_leases.h"
#include "worker/kv/access/identify.h"

/* Principals on the state machine of kv_leases.h. A principal's token is made from its name. */

#define BOTH (RIGHT_READ | RIGHT_WRITE)
#define PLAIN(name, ...) ((struct kv_step){ .kind = STEP_##name, __VA_ARGS__ })

/* Returns a list of one grant on keys. It is valid until the next call. */
struct bytes one_grant(uint8_t rights, const char *prefix);
/* The same for the credential with this principal's token. */
struct bytes credential_for(const char *name);
/* Applies a step whose value is `p`, as the present caller. */
enum err write_about(struct kv_step s, struct kv_principal p);
/* Puts a principal with its token, as the present caller. */
enum err enrol(const char *name, struct kv_principal p);
void act_as(const char *name);
/* Makes the admin root, switches access control on, and acts as root. */
void protect(void);
const struct kv_principal *stored(const char *name);

#endif
