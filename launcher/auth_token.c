#include "launcher/auth_token.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/report/log.h"
#include "common/text/quantity.h"

#define JWT_TTL_DEFAULT_MS ((uint64_t)5 * 60 * 1000)

/* `start` is like ",ttl=". Empty: it is not given. */
static struct bytes find_token_option(const char *flag, const char *start)
{
	const char *found = strstr(flag, start);

	if (found == NULL)
		return bytes_text("");
	found += strlen(start);
	return bytes_of(found, strcspn(found, ","));
}

/* No token needs the key, so a member starts without it. */
static char *find_token_key(const char *flag)
{
	struct bytes named = find_token_option(flag, ",priv-key=");
	struct stat st;
	char *path;

	if (named.size == 0)
		named = find_token_option(flag, ",pub-key=");
	if (named.size == 0)
		return NULL;
	path = bytes_dup_text(named);
	if (stat(path, &st) == 0 && S_ISREG(st.st_mode) && st.st_size > 0 && access(path, R_OK) == 0)
		return path;
	log_warnx("--auth-token: %s is no readable file with a key, so a change of it ends no logins", path);
	free(path);
	return NULL;
}

struct auth_token auth_token_of(const struct settings *s)
{
	const char *flag = settings_text(s, FLAG_AUTH_TOKEN);
	const struct bytes ttl = find_token_option(flag, ",ttl=");
	uint64_t ms = JWT_TTL_DEFAULT_MS;

	if (!bytes_equal(bytes_of(flag, strcspn(flag, ",")), bytes_text("jwt")))
		return (struct auth_token){ 0 };
	if (ttl.size > 0 && !quantity_parse_ms(ttl, &ms))
		fatalx(EXIT_FAILURE, "the ttl of --auth-token must be a duration such as 10m");
	return (struct auth_token){ MAX(ms, 1), find_token_key(flag) };
}
