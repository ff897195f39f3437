#include "launcher/auth_token.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/net/addr.h"
#include "common/report/log.h"
#include "common/text/quantity.h"

#define JWT_TTL_DEFAULT_MS ((uint64_t)5 * 60 * 1000)
#define ASYMMETRIC_METHODS "RS256,RS384,RS512,PS256,PS384,PS512,ES256,ES384,ES512,EdDSA"
#define SIGN_METHODS "HS256,HS384,HS512," ASYMMETRIC_METHODS

/* `start` is like ",ttl=". Empty: it is not given. */
static struct bytes find_token_option(const char *flag, const char *start)
{
	const char *found = strstr(flag, start);

	if (found == NULL)
		return bytes_text("");
	found += strlen(start);
	return bytes_of(found, strcspn(found, ","));
}

static bool is_readable_key(const char *path)
{
	struct stat st;

	return stat(path, &st) == 0 && S_ISREG(st.st_mode) && st.st_size > 0 && access(path, R_OK) == 0;
}

/* With a shared secret, etcd ignores pub-key=. */
static void find_public_key(const char *flag, struct auth_token *out)
{
	const struct bytes method = find_token_option(flag, ",sign-method=");
	char *path = bytes_dup_text(find_token_option(flag, ",pub-key="));

	if (settings_is_listed(method, ASYMMETRIC_METHODS) && is_readable_key(path)) {
		out->public_key_file = path;
		out->method = method;
	} else {
		free(path);
	}
}

/* No login needs the key, so a member starts without it. */
static char *find_token_key(const char *flag)
{
	struct bytes named = find_token_option(flag, ",priv-key=");
	char *path;

	if (named.size == 0)
		named = find_token_option(flag, ",pub-key=");
	if (named.size == 0) {
		log_warnx("--auth-token: jwt has no priv-key=, so changing a key will not revoke logins");
		return NULL;
	}
	path = bytes_dup_text(named);
	if (is_readable_key(path))
		return path;
	log_warnx("--auth-token: %s is not a readable key file, so changing it will not revoke logins", path);
	free(path);
	return NULL;
}

/* No value is logged, because it may be a key. */
static void judge_jwt_options(const char *flag)
{
	struct bytes rest = bytes_text(flag + strlen("jwt")), option;

	while (addr_next(&rest, &option)) {
		const struct bytes name = bytes_of(option.data, strcspn((const char *)option.data, "=,"));

		if (option.size > 0 && (name.size >= option.size || option.data[-1] != ',' ||
					   !settings_is_listed(name, "sign-method,priv-key,pub-key,ttl")))
			log_warnx("--auth-token: the option \"%.*s\" is ignored; write sign-method=, "
				  "priv-key=, pub-key= or ttl= right after a comma",
			    (int)name.size, (const char *)name.data);
	}
	if (!settings_is_listed(find_token_option(flag, ",sign-method="), SIGN_METHODS))
		log_warnx(
		    "--auth-token: etcd would not start without one of these in sign-method=: " SIGN_METHODS);
}

struct auth_token auth_token_of(const struct settings *s)
{
	const char *flag = settings_text(s, FLAG_AUTH_TOKEN);
	const struct bytes ttl = find_token_option(flag, ",ttl=");
	const bool only_verifies =
	    find_token_option(flag, ",priv-key=").size == 0 && find_token_option(flag, ",pub-key=").size > 0;
	uint64_t ms = JWT_TTL_DEFAULT_MS;
	struct auth_token token;

	if (!bytes_equal(bytes_of(flag, strcspn(flag, ",")), bytes_text("jwt"))) {
		if (strcmp(flag, "simple") != 0)
			log_warnx("--auth-token is neither simple nor jwt with options, so it is treated as "
				  "simple: any ttl= or key in it is ignored");
		return (struct auth_token){ 0 };
	}
	judge_jwt_options(flag);
	if (ttl.size > 0 && !quantity_parse_ms(ttl, &ms))
		fatalx(EXIT_FAILURE, "the ttl of --auth-token must be a duration such as 10m");
	if (ms < 1000)
		log_warnx("--auth-token: the ttl is raised to 1s, so every login expires after one second");
	token = (struct auth_token){ MAX(ms, 1), find_token_key(flag), .only_verifies = only_verifies };
	find_public_key(flag, &token);
	if (only_verifies && token.public_key_file == NULL)
		log_warnx("--auth-token has a pub-key= but no priv-key=, and this member cannot verify "
			  "tokens with it");
	return token;
}
