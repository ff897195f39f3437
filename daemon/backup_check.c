#include "daemon/backup_check.h"

#include "common/conf/s3_profile.h"
#include "common/conf/target_url.h"
#include "common/format/age_keys.h"

static bool is_good_target(const char *url, struct buf *problem)
{
	if (target_url_problem(url) != NULL)
		buf_append_text(problem, target_url_problem(url));
	else if (url[0] != '\0' && url[0] != '/' && !target_url_is_s3(url))
		buf_append_text(problem, "it must be an absolute path, or s3://BUCKET/PREFIX");
	return problem->size == 0;
}

/* Returns the name of the option that is wrong, or NULL. */
static const char *find_wrong_backup_option(const struct conf *c, struct age_keys *keys, struct buf *problem)
{
	if (!is_good_target(c->backup_target, problem))
		return "target";
	if (!is_good_target(c->backup_follow, problem))
		return "follow";
	if (!age_parse_recipients(c->backup_recipients, keys, problem))
		return "recipients";
	if (c->backup_identity_file.path[0] != '\0' &&
	    !age_parse_identities(buf_bytes(&c->backup_identity_file.content), keys, problem))
		return "identity_file";
	if (target_url_is_s3(c->backup_target) || target_url_is_s3(c->backup_follow))
		s3_profile_free(s3_profile_read(buf_bytes(&c->backup_credentials_file.content), problem));
	return problem->size > 0 ? "credentials_file" : NULL;
}

enum err backup_check_options(const struct conf *c, struct buf *why)
{
	struct buf problem = { 0 };
	struct age_keys keys;
	const char *name = find_wrong_backup_option(c, &keys, &problem);
	const enum err e =
	    name == NULL ? ERR_OK : conf_refuse(c, why, "backup", name, "%s", buf_text(&problem));

	explicit_bzero(&keys, sizeof(keys));
	buf_free(&problem);
	return e;
}
