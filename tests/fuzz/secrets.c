/* The content of [peer] secret_file: it has secrets, or a sentence says what is wrong. */
#include <assert.h>

#include "common/tls/secrets.h"
#include "tests/fuzz/common/fuzz.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct tls_secrets secrets = { .count = 0 };
	struct conf *c = conf_new();
	struct buf why = { 0 };

	buf_append(&c->peer_secret_file.content, bytes_of(data, size));
	if (tls_secrets_parse(c, &secrets, &why) == ERR_OK)
		assert(why.size == 0 && secrets.count > 0 && secrets.count * 2 * TLS_SECRET_BYTES <= size);
	else
		assert(why.size > 0);
	buf_free(&why);
	conf_free(c);
	return 0;
}
