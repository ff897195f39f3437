#include "launcher/cipher_suites.h"

#include "common/net/addr.h"
#include "common/report/log.h"

/* Go's names for the suites of common/tls/context.c. */
#define SUITES_1_2                                                                                           \
	"TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,"                     \
	"TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384,TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,"                     \
	"TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256,TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,"         \
	"TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305,TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305,"                       \
	"TLS_ECDHE_ECDSA_WITH_AES_128_GCM,TLS_ECDHE_RSA_WITH_AES_128_GCM"
#define SUITES_1_3 "TLS_AES_128_GCM_SHA256,TLS_AES_256_GCM_SHA384,TLS_CHACHA20_POLY1305_SHA256"

void cipher_suites_judge(const struct settings *s, struct arguments *out)
{
	const char *flag = settings_text(s, FLAG_CIPHER_SUITES);
	SCOPED_BUF unknown = { 0 };
	bool keeps_1_2 = false;

	(void)out;
	for (struct bytes rest = bytes_text(flag), name; addr_next(&rest, &name);)
		if (settings_is_listed(name, SUITES_1_2))
			keeps_1_2 = true;
		else if (name.size > 0 && !settings_is_listed(name, SUITES_1_3))
			buf_printf(&unknown, " %.*s", (int)name.size, (const char *)name.data);
	if (unknown.size > 0)
		log_warnx("--cipher-suites: these are unknown, or Holdfast does not offer them:%s",
		    buf_text(&unknown));
	if (flag[0] != '\0' && !keeps_1_2)
		log_warnx("--cipher-suites leaves no suite for TLS 1.2, so clients need TLS 1.3");
}
