#include "worker/http_worker/access/wrong_passwords.h"

#include <string.h>
#include <sys/param.h>

#include "common/wire.h"
#include "worker/tls/digest.h"

#define FREE_FAILURES 3
#define PAUSE_STEP_MS 250
#define PAUSE_MS_MAX 2000

/* Each part is signed with the signature of those before it. So no buffer gets a copy of the password. */
static uint64_t chain_signature(uint8_t signature[DIGEST_BYTES], struct bytes part)
{
	uint8_t key[DIGEST_BYTES];

	memcpy(key, signature, sizeof(key));
	digest_sign(bytes_of(key, sizeof(key)), part, signature);
	return MAX(wire_load_u64(signature), 1);
}

struct login_attempt wrong_passwords_attempt(
    struct bytes secret, uint64_t flow, struct bytes name, const char *hash, const char *password)
{
	uint8_t signature[DIGEST_BYTES];
	struct login_attempt a;

	digest_sign(secret, bytes_of(&flow, sizeof(flow)), signature);
	a.suspect = chain_signature(signature, name);
	chain_signature(signature, bytes_text(hash));
	a.guess = chain_signature(signature, bytes_text(password));
	return a;
}

/* Its value counts the failures, and its last use is the beginning of its pause. */
static struct recent find_suspect(const struct recent_table *t, struct login_attempt a)
{
	struct recent suspect;

	return recent_get(t, a.suspect, &suspect) ? suspect : (struct recent){ .value = 0 };
}

static bool is_known_wrong(const struct recent_table *t, struct login_attempt a)
{
	struct recent guess;

	return recent_get(t, a.guess, &guess);
}

enum attempt_turn wrong_passwords_admit(struct recent_table *t, struct login_attempt a, struct instant now)
{
	const struct recent suspect = find_suspect(t, a);
	const int64_t pause_ms = MIN(((int64_t)suspect.value - FREE_FAILURES) * PAUSE_STEP_MS, PAUSE_MS_MAX);

	if (pause_ms > 0 && !instant_passed(instant_add(suspect.used, span_ms(pause_ms)), now))
		return ATTEMPT_PAUSES;
	if (is_known_wrong(t, a)) {
		recent_put(t, a.guess, (struct recent){ .used = now });
		return ATTEMPT_REPEATS;
	}
	/* The other workers pause during the check, or each would get a guess for one pause. */
	if (pause_ms > 0)
		recent_put(t, a.suspect, (struct recent){ now, suspect.value });
	return ATTEMPT_BEGINS;
}

void wrong_passwords_note(struct recent_table *t, struct login_attempt a, bool matches, struct instant now)
{
	const uint64_t failures = find_suspect(t, a).value;

	if (matches && failures > 0)
		recent_put(t, a.suspect, (struct recent){ .value = 0 });
	/* Another worker may have checked the same password meanwhile. */
	if (matches || is_known_wrong(t, a))
		return;
	recent_put(t, a.guess, (struct recent){ .used = now });
	recent_put(t, a.suspect, (struct recent){ now, failures + 1 });
}
