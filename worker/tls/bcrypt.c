#include "worker/tls/bcrypt.h"

#include <crypt.h>
#include <stdio.h>
#include <string.h>
#include <sysexits.h>

#include "common/report/log.h"
#include "worker/tls/digest.h"

/* Go writes "$2a$" for what libcrypt calls "$2b$". The two differ for rare passwords that are no text. */
#define VARIANT_AT 2

static bool run_bcrypt(const char *password, const char *setting, char out[BCRYPT_HASH_BYTES + 1])
{
	struct crypt_data data = { 0 };
	bool made;

	snprintf(data.input, sizeof(data.input), "%s", password);
	snprintf(data.setting, sizeof(data.setting), "%s", setting);
	data.setting[VARIANT_AT] = 'b';
	made = crypt_rn(data.input, data.setting, &data, sizeof(data)) != NULL;
	memcpy(out, data.output, BCRYPT_HASH_BYTES + 1);
	out[VARIANT_AT] = setting[VARIANT_AT];
	explicit_bzero(&data, sizeof(data));
	return made;
}

void bcrypt_hash(const char *password, unsigned cost, char out[BCRYPT_HASH_BYTES + 1])
{
	char setting[CRYPT_GENSALT_OUTPUT_SIZE];

	if (crypt_gensalt_rn("$2a$", cost, NULL, 0, setting, sizeof(setting)) == NULL ||
	    !run_bcrypt(password, setting, out))
		fatal(EX_OSERR, "libcrypt cannot compute bcrypt");
}

bool bcrypt_matches(const char *password, const char hash[BCRYPT_HASH_BYTES + 1])
{
	char made[BCRYPT_HASH_BYTES + 1];

	return run_bcrypt(password, hash, made) && digest_equal(made, hash, BCRYPT_HASH_BYTES);
}
